#include "types/stream_references.h"

#include <algorithm>
#include <memory>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "types/stream_rows.h"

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

// A merge, because every XADD with ACKED passes over the entries that consumers still hold.
std::optional<StreamId> StreamReferences::FirstAcknowledged(StreamId first, StreamId last) const {
  std::vector<std::unique_ptr<engine::Iterator>> cursors;
  for (const Group& each : groups_) {
    std::string begin = RowKey(kPending, PendingNumber(each.group.state()));
    PutBigId(&begin, first);
    cursors.push_back(stream_->Stream::groups().NewIterator(
        begin, RowKey(kPending, PendingNumber(each.group.state()) + 1)));
    cursors.back()->Seek(begin);
  }
  std::optional<StreamId> found;
  const auto skip_pending = [&](StreamId id, StreamFields) {
    for (const auto& cursor : cursors) {
      while (cursor->Valid() && IdOf(cursor->key()) < id) cursor->Next();
      if (cursor->Valid() && IdOf(cursor->key()) == id) return true;
    }
    found = id;
    return false;
  };
  stream_->ForEach(first, last, skip_pending, Stream::Needs::kIds);
  return found;
}

// The entries between two pending ones are removed as a range, whatever their number.
uint64_t StreamReferences::TrimUnreferenced(StreamId last, uint64_t limit) {
  last = std::min(last, delivered_id_);
  uint64_t removed = 0;
  for (std::optional<StreamId> next = stream_->info().first_id; next && removed < limit;) {
    const std::optional<StreamId> first = FirstAcknowledged(*next, last);
    if (!first) break;
    next = FirstPending(*first, last);
    StreamId end = next.value_or(last);
    if (next) end.Decrement();
    removed += stream_->TrimRange(*first, end, limit - removed);
  }
  return removed;
}

// As in Redis, an ID whose entry was deleted earlier stays pending.
uint64_t StreamReferences::TrimWithPending(StreamId last, uint64_t limit) {
  uint64_t removed = 0;
  while (removed < limit && stream_->size() > 0) {
    const std::optional<StreamId> pending = FirstPending(stream_->info().first_id, last);
    const bool existed = pending && stream_->Contains(*pending);
    removed += stream_->TrimRange(kMinStreamId, pending.value_or(last), limit - removed);
    if (!pending) break;
    if (existed && !stream_->Contains(*pending)) ErasePending(*pending);
  }
  return removed;
}

void StreamReferences::Save() {
  for (Group& each : groups_) {
    if (each.changed) each.group.Save();
  }
}

}  // namespace metastore::types
