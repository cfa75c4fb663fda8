#include "features/sharding/state/shard_recovery/detach.h"

#include <optional>
#include <string>

#include "engine/core/cluster_settings.h"
#include "features/backup/state/records.h"
#include "machine/shards/published.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"

namespace metastore::sharding {
namespace {

void AddTo(engine::KeyCounts* sum, const engine::KeyCounts& more, int sign = 1) {
  sum->keys += sign * more.keys;
  sum->expiring += sign * more.expiring;
  sum->spread += sign * more.spread;
  sum->bytes += sign * more.bytes;
}

engine::KeyCounts CountsOfKey(std::string_view key, std::string stored) {
  const types::Record record(std::move(stored));
  return {1, int64_t{record.header().deadline_ms.has_value()}, int64_t{record.collection_id() != 0},
          types::LogicalBytes(key, record.header(), record.payload())};
}

// The change stream belongs to no slot, and stays visible.
engine::KeyCounts CountsOfServedSlots(const engine::Txn& txn) {
  const uint8_t prefix = types::PrefixOf(txn, 0);
  engine::KeyCounts counts = txn.Counts(prefix);
  AddTo(&counts, engine::SlotStatesOf(txn)->hidden(), -1);
  const std::string& stream = engine::SettingsOf(txn).change_stream;
  std::string stored;
  if (!stream.empty() && txn.Get(engine::Family::kMeta, types::MetaKey(prefix, stream), &stored)) {
    AddTo(&counts, CountsOfKey(stream, std::move(stored)), -1);
  }
  return counts;
}

}  // namespace

void Detach(engine::Txn& txn, raft::Term term) {
  std::optional<shards::ShardMap> map = shards::ReadShardMap(txn);
  if (!map) return;
  map->detached = true;
  // Or a restored copy would redirect its clients to the cluster that it came from.
  for (shards::Shard& shard : map->shards) {
    if (shard.id != map->own) shard.topology = {};
  }
  shards::WriteShardMap(txn, *map);
  backup::RecoveryRecord record = backup::ReadRecovery(txn);
  record.detached_term = term;
  record.staged.clear();
  record.holds.clear();
  if (const engine::SlotStates* const states = engine::SlotStatesOf(txn)) {
    const SlotSet served = states->Readable();
    const engine::KeyCounts counts = CountsOfServedSlots(txn);
    shards::SetSlotStates(txn, served, engine::SlotState::kUnverified);
    shards::AddHiddenCounts(txn, counts);
    AddTo(&record.unverified, counts);
  }
  backup::WriteRecovery(txn, record);
}

bool IsReplaced(const shards::ShardMap& own, const shards::ShardMap& other) {
  const shards::Shard* const ours = own.Find(own.own);
  const shards::Shard* const theirs = other.Find(own.own);
  return ours != nullptr && theirs != nullptr && theirs->incarnation > ours->incarnation;
}

bool Contradicts(const shards::ShardMap& map, const engine::SlotStates& states) {
  SlotSet owned = map.SlotsOf(map.own);
  owned -= states.In(engine::SlotState::kPrepared);
  return owned != states.Readable();
}

bool HasForgottenMove(const shards::ShardMap& before, const shards::ShardMap& merged,
                      const engine::SlotStates& states) {
  return before.owners != merged.owners &&
         std::ranges::any_of(states.Readable().Slots(), [&](int slot) {
           return before.OwnerOf(slot) != merged.OwnerOf(slot);
         });
}

bool Contests(const shards::ShardMap& other, const shards::ShardMap& own) {
  // An announcement has the epoch 0 for the slots that it says nothing about.
  return std::ranges::any_of(other.owners, [&own](const shards::OwnedRange& theirs) {
    if (theirs.owner.epoch == 0 || theirs.owner.shard == own.own) return false;
    auto ours = std::ranges::lower_bound(own.owners, theirs.first, {}, &shards::OwnedRange::last);
    for (; ours != own.owners.end() && ours->first <= theirs.last; ++ours) {
      if (ours->owner == shards::Owner{own.own, theirs.owner.epoch}) return true;
    }
    return false;
  });
}

engine::KeyCounts CountKeys(const engine::View& view, const SlotSet& slots) {
  const uint8_t prefix = types::PrefixOf(view, 0);
  const auto start_of = [prefix](int slot) {
    if (slot == kSlots) return types::PrefixRangeEnd(prefix);
    return types::HashBound(prefix, static_cast<uint64_t>(slot) << (64 - types::kSlotBits));
  };
  const std::string stream = engine::ReadClusterSettings(view).change_stream;
  engine::KeyCounts counts;
  for (const SlotSet::Range& range : slots.Ranges()) {
    const std::string lower = start_of(range.first);
    const auto it = view.NewIterator(engine::Family::kMeta, lower, start_of(range.last + 1));
    for (it->Seek(lower); it->Valid(); it->Next()) {
      const std::string_view key = types::UserKeyOf(it->key());
      if (stream.empty() || key != stream)
        AddTo(&counts, CountsOfKey(key, std::string(it->value())));
    }
  }
  return counts;
}

}  // namespace metastore::sharding
