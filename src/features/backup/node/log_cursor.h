// LogCursor: reads the archived entries of a cluster in order. Where one node's segment is missing
// or damaged, it continues in another node's.
#pragma once

#include <memory>
#include <optional>

#include "features/backup/node/catalog.h"
#include "features/backup/node/segment.h"

namespace metastore::backup {

Status GapError(raft::Index first, raft::Index last);

class LogCursor {
 public:
  // The catalog outlives the cursor.
  LogCursor(const Catalog* catalog, raft::Index first) : catalog_(catalog), next_(first) {}

  // kNotFound: no file name claims this entry or a later one. Any other error: no node has an
  // intact copy of the entry. A further call then continues with the next segment.
  Result<raft::Entry> Next();
  // The effect digest after the entry that Next returned, where the archive has it.
  std::optional<uint64_t> digest() const { return reader_->digest(); }

 private:
  Result<raft::Entry> ReadFrom(const Segment& segment);
  // Remembers a failure of the segment that was opened last.
  Result<raft::Entry> NoteDamage(Result<raft::Entry> entry);

  const Catalog* const catalog_;
  raft::Index next_;
  size_t next_segment_ = 0;  // the earlier ones are used up or damaged
  std::unique_ptr<SegmentReader> reader_;
  raft::Index reader_last_ = 0;
  // Of the damaged segment that reaches furthest. A shorter copy can bridge only a part of it.
  Status damage_;
  raft::Index damaged_last_ = 0;
};

}  // namespace metastore::backup
