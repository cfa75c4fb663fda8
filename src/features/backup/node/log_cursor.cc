#include "features/backup/node/log_cursor.h"

#include <algorithm>
#include <string>
#include <utility>

#include "disk/stream_files.h"

namespace metastore::backup {

Status GapError(raft::Index first, raft::Index last) {
  return Status::Corruption("the log archive has a gap: entries " + std::to_string(first) + " to " +
                            std::to_string(last) + " are missing");
}

Result<raft::Entry> LogCursor::Next() {
  const std::vector<Segment>& segments = catalog_->segments;
  Result<raft::Entry> entry = Status::NotFound();
  if (reader_ != nullptr && !reader_->done()) entry = NoteDamage(reader_->Next());
  while (!entry.ok() && next_segment_ < segments.size() && segments[next_segment_].first <= next_) {
    const Segment& segment = segments[next_segment_++];
    if (segment.last >= next_) entry = NoteDamage(ReadFrom(segment));
  }
  if (entry.ok()) {
    ++next_;
    return entry;
  }
  // A signal makes every read fail, which says nothing about the files.
  if (WasInterrupted()) return Status(Code::kUnavailable, "interrupted");
  reader_ = nullptr;
  const bool has_more = next_segment_ < segments.size();
  const raft::Index missing = next_;
  if (damaged_last_ >= missing) {
    next_ = std::min(damaged_last_ + 1, has_more ? segments[next_segment_].first : UINT64_MAX);
    return Status(damage_.code(), damage_.message() + "; entries " + std::to_string(missing) +
                                      " to " + std::to_string(next_ - 1) + " have no intact copy");
  }
  if (!has_more) return Status::NotFound();
  next_ = segments[next_segment_].first;
  return GapError(missing, next_ - 1);
}

Result<raft::Entry> LogCursor::NoteDamage(Result<raft::Entry> entry) {
  if (!entry.ok() && reader_last_ >= damaged_last_) {
    damage_ = entry.status();
    damaged_last_ = reader_last_;
  }
  return entry;
}

Result<raft::Entry> LogCursor::ReadFrom(const Segment& segment) {
  reader_last_ = segment.last;
  Result<std::unique_ptr<SegmentReader>> opened = OpenSegment(segment, catalog_->cluster_key);
  if (!opened.ok()) return opened.status();
  reader_ = std::move(*opened);
  for (;;) {
    Result<raft::Entry> entry = reader_->Next();
    if (!entry.ok() || entry->index == next_) return entry;
  }
}

}  // namespace metastore::backup
