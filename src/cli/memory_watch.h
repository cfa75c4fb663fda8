// MemoryWatch: returns the allocator's free pages to the system when the node nears its memory
// total. The allocator keeps them for minutes, which is fast, but no option accounts for them.
// It also allows huge pages while the heap is large and memory is not short. They save misses of
// the processor's TLB, but would multiply the resident size of a small node.
#pragma once

#include <chrono>
#include <cstdint>

#include "base/memory.h"
#include "base/ticker.h"
#include "config/config.h"
#include "config/memory_total.h"

namespace metastore {

class MemoryWatch {
 public:
  // The configuration outlives the object.
  explicit MemoryWatch(const server::Config* config)
      : ticker_("memory", kInterval, [config] { Check(*config->settings()); }) {}

 private:
  static constexpr std::chrono::milliseconds kInterval{100};
  static constexpr uint64_t kLargeHeapBytes = 96 << 20;

  static void Check(const server::Settings& settings) {
    uint64_t limit = server::MemoryTotal(settings);
    if (limit == 0 || limit > server::MemoryLimit()) limit = server::MemoryLimit();
    const server::MemoryInfo memory = server::ReadMemoryInfo(/*mapped_bytes=*/0);
    const bool has_much_free = memory.resident_bytes > memory.active_bytes + limit / 8;
    const bool purges = memory.resident_bytes > limit / 2 && has_much_free;
    // The kernel would otherwise fill the purged parts of huge pages again.
    const bool has_room = !purges && memory.resident_bytes < limit - limit / 4;
    server::AllowHugePages(memory.active_bytes >= kLargeHeapBytes && has_room);
    if (purges) server::PurgeMemory();
  }

  Ticker ticker_;
};

}  // namespace metastore
