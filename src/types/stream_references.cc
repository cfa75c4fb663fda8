#include "types/stream_references.h"

#include <algorithm>

#include "base/memory_budget.h"

namespace metastore::types {

StreamReferences::StreamReferences(WritableStream* stream) : stream_(stream) {
  stream->ForEachGroup([&](std::string_view name, const StreamGroup& group) {
    delivered_id_ = std::min(delivered_id_, group.last_id);
    if (group.pending == 0) return true;
    MemoryBudget::HoldElement(2 * MemoryBudget::kElementBytes + name.size());
    groups_.push_back({*WritableGroup::Open(*stream, name)});
    return true;
  });
}

bool StreamReferences::IsReferenced(StreamId id) const {
  return id > delivered_id_ || FirstPending(id, id).has_value();
}

void StreamReferences::ErasePending(StreamId id) {
  for (Group& each : groups_) each.changed |= each.group.ErasePending(id);
}

std::optional<StreamId> StreamReferences::FirstPending(StreamId first, StreamId last) const {
  std::optional<StreamId> lowest;
  for (const Group& each : groups_) {
    stream_->ForEachPending(each.group.state(), first, lowest.value_or(last),
                            [&](StreamId id, const PendingEntry&) {
                              lowest = id;
                              return false;
                            });
    if (lowest == first) break;
  }
  return lowest;
}

// The entries between two pending ones are removed as a range, whatever their number.
uint64_t StreamReferences::Trim(StreamId last, uint64_t limit, bool keep_pending) {
  uint64_t removed = 0;
  for (StreamId from = stream_->info().first_id; removed < limit && stream_->size() > 0;) {
    const std::optional<StreamId> pending = FirstPending(from, last);
    if (!pending) return removed + stream_->TrimRange(from, last, limit - removed);
    if (StreamId before = *pending; before.Decrement()) {
      removed += stream_->TrimRange(from, before, limit - removed);
    }
    if (!keep_pending && stream_->TrimRange(*pending, *pending, limit - removed) > 0) {
      ErasePending(*pending);
      ++removed;
    }
    from = *pending;
    if (!from.Increment()) break;
  }
  return removed;
}

uint64_t StreamReferences::TrimUnreferenced(StreamId last, uint64_t limit) {
  return Trim(std::min(last, delivered_id_), limit, true);
}

uint64_t StreamReferences::TrimWithPending(StreamId last, uint64_t limit) {
  return Trim(last, limit, false);
}

void StreamReferences::Save() {
  for (Group& each : groups_) {
    if (each.changed) each.group.Save();
  }
}

}  // namespace metastore::types
