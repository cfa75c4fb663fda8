#include "backup/log_cursor.h"

#include <string>
#include <utility>

namespace metastore::backup {

Status GapError(raft::Index first, raft::Index last) {
  return Status::Corruption("the log archive has a gap: entries " + std::to_string(first) + " to " +
                            std::to_string(last) + " are missing");
}

Result<raft::Entry> LogCursor::Next() {
  const std::vector<Segment>& segments = catalog_->segments;
  Result<raft::Entry> entry = Status::NotFound();
  if (reader_ != nullptr && !reader_->done()) entry = reader_->Next();
  while (!entry.ok() && next_segment_ < segments.size() && segments[next_segment_].first <= next_) {
    const Segment& segment = segments[next_segment_++];
    if (segment.last >= next_) entry = ReadFrom(segment);
  }
  if (entry.ok()) {
    ++next_;
    return entry;
  }
  reader_ = nullptr;
  if (next_segment_ == segments.size()) return entry;
  const raft::Index missing = std::exchange(next_, segments[next_segment_].first);
  return entry.code() == Code::kNotFound ? GapError(missing, next_ - 1) : entry.status();
}

Result<raft::Entry> LogCursor::ReadFrom(const Segment& segment) {
  Result<std::unique_ptr<SegmentReader>> opened = OpenSegment(segment, catalog_->cluster_key);
  if (!opened.ok()) return opened.status();
  reader_ = std::move(*opened);
  for (;;) {
    Result<raft::Entry> entry = reader_->Next();
    if (!entry.ok() || entry->index == next_) return entry;
  }
}

}  // namespace metastore::backup
