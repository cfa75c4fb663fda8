// Removals from unpaged streams. Each row is deleted singly and leaves a tombstone, so the entries
// and the pending entries are rewritten under a new prefix once most of them have been erased.
#include <utility>

#include "base/memory_budget.h"
#include "engine/core/system_keys.h"
#include "types/legacy/unpaged.h"
#include "types/stream_rows.h"

namespace metastore::types {
namespace {

// Ids that a trim gathers before it removes their rows: a Txn is not written during a walk.
constexpr size_t kTrimStep = 4096;

bool ShouldRenew(uint64_t entries, uint64_t erased) {
  constexpr uint64_t kRowsPerEntry = 5;  // at most two deleted and two written, and a margin
  // Renewal is optional, so it must not push a small removal over the budget.
  return erased >= kMinErased && IsMostlyErased(entries, erased) &&
         MemoryBudget::Fits(MemoryBudget::RewriteBytes(kRowsPerEntry * entries, 0) +
                            MemoryBudget::kWriteCopies * kMaxRenewedBytes);
}

}  // namespace

uint64_t WritableStream::TrimUnpaged(uint64_t most, const std::function<bool(StreamId id)>& take) {
  uint64_t removed = 0;
  for (bool more = true; more;) {
    std::vector<StreamId> ids;
    StreamId next;
    more = false;
    ForEach(kMinStreamId, kMaxStreamId, [&](StreamId id, StreamFields) {
      next = id;
      if (removed + ids.size() >= most || !take(id)) return false;
      more = ids.size() == kTrimStep;
      if (more) return false;
      ids.push_back(id);
      return true;
    });
    for (StreamId id : ids) entries().Delete(EntryKey(id));
    removed += ids.size();
    header_.count -= ids.size();
    info_.first_id = header_.count == 0 ? kMinStreamId : next;
  }
  return removed;
}

void WritableStream::DeleteUnpagedGroup(std::string_view name,
                                        std::span<const std::string> prefixes) {
  std::vector<std::string> rows = {GroupKey(name)};
  for (const std::string& begin : prefixes) {
    auto it = groups().NewIterator(begin, engine::PrefixEnd(begin));
    for (it->Seek(begin); it->Valid(); it->Next()) {
      MemoryBudget::HoldElement(sizeof header_.id + it->key().size());
      rows.emplace_back(it->key());
    }
  }
  for (const std::string& row : rows) groups().Delete(row);
}

void WritableStream::TidyUnpaged() {
  info_.erased += std::exchange(erased_, 0);
  if (ShouldRenew(header_.count, info_.erased)) Renew();
}

// Rewrites the entries of a spread stream, unless they are too long for that.
void WritableStream::Renew() {
  info_.erased = 0;
  const std::string old = EntryPrefix(info_.renewed);
  std::vector<std::pair<std::string, std::string>> rows;
  uint64_t bytes = 0;
  {
    const std::string begin = EntryKey(info_.first_id);
    auto it = entries().NewIterator(begin, EntryKey(info_.top_id).append(1, '\0'));
    for (it->Seek(begin); it->Valid(); it->Next()) {
      bytes += it->value().size();
      if (bytes > kMaxRenewedBytes) return;
      rows.emplace_back(it->key().substr(old.size()), it->value());
    }
  }
  const std::string renewed = EntryPrefix(++info_.renewed);
  for (auto& [id, fields] : rows) {
    entries().Delete(old + id);
    entries().Put(renewed + id, fields);
  }
}

void WritableGroup::TidyUnpaged() {
  const uint64_t before = state_.erased;
  state_.erased += std::exchange(erased_, 0);
  if (ShouldRenew(state_.pending, state_.erased)) {
    Renew();
  } else if (state_.erased / kMinErased != before / kMinErased) {
    // The lowest pending entry is looked for once in a while, not whenever one is acknowledged.
    StreamId low;
    stream_.ForEachPending(state_, kMinStreamId, kMaxStreamId,
                           [&](StreamId id, const PendingEntry&) {
                             low = id;
                             return false;
                           });
    state_.low_id = low;
  }
}

// Rewrites the pending entries.
void WritableGroup::Renew() {
  std::vector<std::pair<StreamId, PendingEntry>> all;
  stream_.ForEachPending(state_, kMinStreamId, kMaxStreamId,
                         [&](StreamId id, const PendingEntry& pending) {
                           all.emplace_back(id, pending);
                           return true;
                         });
  StreamGroup renewed = state_;
  renewed.erased = 0;
  renewed.low_id = kMinStreamId;
  ++renewed.renewed;
  for (const auto& [id, pending] : all) {
    stream_.groups().Delete(stream_.PendingKey(state_, id));
    stream_.groups().Delete(stream_.PendingOfKey(state_, pending.consumer, id));
    stream_.groups().Put(stream_.PendingKey(renewed, id), EncodePending(pending));
    stream_.groups().Put(stream_.PendingOfKey(renewed, pending.consumer, id), {});
  }
  state_ = renewed;
}

}  // namespace metastore::types
