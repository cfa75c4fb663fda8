// Counts the pages of one collection that the page cache lacked, on whichever thread reads them.
#pragma once

#include <atomic>
#include <cstdint>

namespace metastore::engine {

struct PageReadMeter {
  std::atomic<uint64_t> collection = 0;  // 0: none
  std::atomic<uint64_t> reads = 0;
  std::atomic<int64_t> disk_ns = 0;  // of SlowReads
};
inline constinit PageReadMeter page_read_meter;

}  // namespace metastore::engine
