#include "types/core/queue_length.h"

#include <algorithm>

#include "engine/core/system_keys.h"

namespace metastore::types {
namespace {

// Queue order is decided well within this many bytes, and user keys may be huge.
constexpr size_t kPositionBytes = 32;

}  // namespace

uint64_t QueueLength::Count(engine::Iterator& it) {
  std::string front;
  if (it.Valid()) front = it.key().substr(0, kPositionBytes);
  uint64_t rows = 0;
  for (; it.Valid() && rows <= kSegmentRows; it.Next()) ++rows;
  if (rows <= kSegmentRows) {
    *this = {};
    return rows;
  }
  for (; !segments_.empty() && segments_.front().last < front; segments_.pop_front()) {
    rows_ -= segments_.front().rows;
  }
  it.Seek(segments_.empty() ? front : engine::PrefixEnd(segments_.back().last));
  for (uint64_t read = 0; it.Valid() && read < kMaxRowsPerCall; it.Next(), ++read) {
    if (segments_.empty() || segments_.back().rows == kSegmentRows) segments_.emplace_back();
    segments_.back().last = it.key().substr(0, kPositionBytes);
    ++segments_.back().rows;
    ++rows_;
  }
  return std::max(rows, rows_);
}

}  // namespace metastore::types
