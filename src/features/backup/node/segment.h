// A segment of the log archive: consecutive committed entries in one immutable file.
//
//   header := first:varint cluster_key
//   data   := term:varint type:u8 entry_bytes
//   end    := [digest:be64]      the node's effect digest after the last entry, if it was known
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "features/backup/node/frames.h"
#include "raft/types.h"

namespace metastore::backup {

// What a segment's file name tells.
struct Segment {
  // FIRST-LAST-MS.log. The indexes are padded, so names sort in log order.
  std::string FileName() const;
  static std::optional<Segment> FromFileName(const std::string& directory, std::string_view name);

  raft::Index first = 0;
  raft::Index last = 0;
  int64_t end_ms = 0;  // the time of the last entry, or of a later one
  std::string path = {};
};

class SegmentWriter {
 public:
  SegmentWriter(std::string_view cluster_key, raft::Index first);
  void Add(const raft::Entry& entry);
  void End(std::optional<uint64_t> digest);
  std::string Take() { return frames_.Take(); }
  raft::Index next() const { return next_; }

 private:
  FrameWriter frames_;
  raft::Index next_;
};

class SegmentReader {
 public:
  SegmentReader(const Segment& segment, ByteSource source)
      : frames_(segment.path, std::move(source)), next_(segment.first), last_(segment.last) {}

  // Returns the cluster key.
  Result<std::string> ReadHeader();
  bool done() const { return next_ > last_; }
  Result<raft::Entry> Next();
  // Can be set once done().
  std::optional<uint64_t> digest() const { return digest_; }

 private:
  Status Expect(FrameType expected);

  FrameReader frames_;
  raft::Index next_;
  const raft::Index last_;
  std::optional<uint64_t> digest_;
};

// Opens the file and checks that it belongs to that cluster.
Result<std::unique_ptr<SegmentReader>> OpenSegment(const Segment& segment,
                                                   std::string_view cluster_key);
// Verifies the whole segment and returns its last entry.
Result<raft::Entry> VerifySegment(const Segment& segment, std::string_view cluster_key);

}  // namespace metastore::backup
