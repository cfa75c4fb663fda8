// The size record of the Raft log, in a file beside the log's directory. A log file that has lost
// its end looks like one whose last write was torn; the record tells them apart.
//
//   raft.size := segment:be32 bytes:be64 crc32c:be32
//
// It is overwritten after the newest log file has grown durably, and is not synced itself: after a
// power loss it may be older or invalid, but it never claims too much.
#pragma once

#include <string>

#include "base/status.h"
#include "wal/log_files.h"

namespace metastore::engine {

// The first write to a file extends it to this size, unless segments are configured smaller.
inline constexpr uint64_t kFirstSegmentBytes = 1 << 20;

std::string EncodeLogSize(SegmentFile newest);

// kCorruption if `log` ends before what was once durable.
Status CheckLogSize(const std::string& data_directory, const LogFiles& log,
                    uint64_t least_file_bytes = kFirstSegmentBytes);

}  // namespace metastore::engine
