#include "types/stream_claims.h"

#include <iterator>
#include <map>
#include <string>

#include "base/check.h"
#include "base/memory_budget.h"
#include "types/stream_rows.h"

namespace metastore::types {
namespace {

void ForEachQueued(const Stream& stream, const StreamGroup& group, const VisitPending& visit) {
  const std::string begin = RowKey(kClaimQueue, group.number);
  const auto it = stream.groups().NewIterator(begin, RowKey(kClaimQueue, group.number + 1));
  for (it->Seek(begin); it->Valid(); it->Next()) {
    const StreamId id = IdOf(it->key());
    const std::optional<PendingEntry> pending = stream.FindPending(group, id);
    CHECK_MSG(pending.has_value(), "a stream's claim queue has an entry that is not pending");
    if (!visit(id, *pending)) return;
  }
}

void ForEachUnqueued(const Stream& stream, const StreamGroup& group, const VisitPending& visit) {
  stream.ForEachPending(group, group.unqueued_id, kMaxStreamId,
                        [&](StreamId id, const PendingEntry& pending) {
                          return pending.order != 0 || visit(id, pending);
                        });
}

void ExtendQueue(const Stream& stream, WritableGroup* group) {
  group->StartQueue();
  PendingEntries found;
  ForEachUnqueued(stream, group->state(), [&](StreamId id, const PendingEntry& pending) {
    found.emplace_back(id, pending);
    return found.size() < kClaimQueueStep;
  });
  group->state().unqueued_id = found.size() < kClaimQueueStep ? kMaxStreamId : found.back().first;
  for (const auto& [id, pending] : found) group->PutPending(id, pending, pending);
}

}  // namespace

PendingEntries FindClaimable(const Stream& stream, WritableGroup* group, int64_t latest_ms,
                             uint64_t limit) {
  ExtendQueue(stream, group);
  std::map<std::string, PendingEntry> best;  // by queue key
  const auto offer = [&](StreamId id, const PendingEntry& pending) {
    PendingEntry place = pending;
    if (place.order == 0) place.order = UINT64_MAX;  // ExtendQueue will put it last
    best.emplace(ClaimQueueKey(group->state().number, id, place), pending);
    if (best.size() > limit) {
      best.erase(std::prev(best.end()));
    } else {
      MemoryBudget::HoldElement(MemoryBudget::kElementBytes);
    }
  };
  PendingEntries deleted;
  ForEachQueued(stream, group->state(), [&](StreamId id, const PendingEntry& pending) {
    if (pending.delivered_ms > latest_ms) return false;
    if (stream.Contains(id)) {
      offer(id, pending);
    } else if (deleted.size() < kClaimQueueStep) {
      deleted.emplace_back(id, pending);
    }
    return best.size() < limit;
  });
  ForEachUnqueued(stream, group->state(), [&](StreamId id, const PendingEntry& pending) {
    if (pending.delivered_ms <= latest_ms && stream.Contains(id)) offer(id, pending);
    return true;
  });
  for (const auto& [id, pending] : deleted) group->Dequeue(id, pending);
  PendingEntries found;
  found.reserve(best.size());
  for (const auto& [key, pending] : best) found.emplace_back(IdOf(key), pending);
  return found;
}

std::optional<int64_t> EarliestDeliveryMs(const Stream& stream, const StreamGroup& group) {
  if (group.pending == 0) return std::nullopt;
  if (group.unqueued_id != kMaxStreamId) return 0;
  std::optional<int64_t> earliest_ms;
  ForEachQueued(stream, group, [&](StreamId, const PendingEntry& pending) {
    earliest_ms = pending.delivered_ms;
    return false;
  });
  return earliest_ms;
}

size_t CountDeliveredBy(const Stream& stream, const StreamGroup& group, int64_t latest_ms,
                        size_t limit) {
  if (group.unqueued_id != kMaxStreamId) return limit;
  size_t count = 0;
  ForEachQueued(stream, group, [&](StreamId, const PendingEntry& pending) {
    return pending.delivered_ms <= latest_ms && ++count < limit;
  });
  return count;
}

}  // namespace metastore::types
