// LogCursor: reads the archived entries of a cluster in order. Where one node's segment is missing
// or damaged, it continues in another node's.
#pragma once

#include <memory>
#include <optional>

#include "backup/catalog.h"
#include "backup/segment.h"

namespace metastore::backup {

Status GapError(raft::Index first, raft::Index last);

class LogCursor {
 public:
  // The catalog outlives the cursor.
  LogCursor(const Catalog* catalog, raft::Index first) : catalog_(catalog), next_(first) {}

  // kNotFound: the archive ends. Any other error: no node has an intact copy of the entry. A
  // further call then continues with the next segment.
  Result<raft::Entry> Next();
  // The effect digest after the entry that Next returned, where the archive has it.
  std::optional<uint64_t> digest() const { return reader_->digest(); }

 private:
  Result<raft::Entry> ReadFrom(const Segment& segment);

  const Catalog* const catalog_;
  raft::Index next_;
  size_t next_segment_ = 0;  // the earlier ones are used up or damaged
  std::unique_ptr<SegmentReader> reader_;
};

}  // namespace metastore::backup
