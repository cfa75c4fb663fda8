#include "features/sharding/state/directory_edits.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "features/sharding/state/directory_requests.h"
#include "machine/shards/items.h"

namespace metastore::shards {
namespace {

Result<Shard*> FindListed(ShardId id, ShardMap* map) {
  Shard* const shard = map->Find(id);
  if (shard == nullptr) return Refusal(fmt::format("there is no shard {}", id));
  if (shard->status == ShardStatus::kRemoved) {
    return Refusal(fmt::format("shard {} was removed", id));
  }
  return shard;
}

bool IsRemoved(ShardId id, const ShardMap& map) {
  const Shard* const shard = map.Find(id);
  return shard != nullptr && shard->status == ShardStatus::kRemoved;
}

void SetStatus(Shard* shard, ShardStatus status, ShardMap* map) {
  if (std::exchange(shard->status, status) != status) ++map->directory_version;
}

template <class Predicate>
void EraseOrders(ShardMap* map, Predicate predicate) {
  if (std::erase_if(map->orders, predicate) > 0) ++map->directory_version;
}

Status StillJoining(ShardId id) {
  return Refusal(fmt::format("shard {} is still joining; run metaStore shard add again", id));
}

}  // namespace

Status NotSharded() {
  return Refusal("the cluster has only one shard; add another with metaStore shard add");
}

Status Detached() {
  return Refusal("this shard was restored and is detached; run metaStore shard attach");
}

Result<ShardId> AddShard(Shard shard, ShardMap* map) {
  if (map->shards.size() >= kMaxShards) {
    return Refusal(fmt::format("a cluster has at most {} shards, with removed ones", kMaxShards));
  }
  shard.id = map->shards.back().id + 1;
  shard.status = ShardStatus::kJoining;
  map->shards.push_back(std::move(shard));
  ++map->directory_version;
  return map->shards.back().id;
}

Status ActivateShard(ShardId id, ShardMap* map) {
  const Result<Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status == ShardStatus::kJoining) SetStatus(*shard, ShardStatus::kActive, map);
  return Status::Ok();
}

Status AbandonShard(ShardId id, ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  const Result<Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status != ShardStatus::kJoining) {
    return Refusal(fmt::format("shard {} has become active", id));
  }
  SetStatus(*shard, ShardStatus::kRemoved, map);
  return Status::Ok();
}

Status GiveUpShard(ShardId id, ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  if (id == kFirstShard) return Refusal("shard 0 cannot be given up; restore it");
  const Result<Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  ++(*shard)->incarnation;
  SetStatus(*shard, ShardStatus::kRemoved, map);
  EraseOrders(map, [id](const MoveOrder& order) { return order.to == id; });
  return Status::Ok();
}

Status LetShardLeave(ShardId id, ShardMap* map) {
  const Result<Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status == ShardStatus::kJoining) return StillJoining(id);
  const bool has_successor = std::ranges::any_of(map->shards, [id](const Shard& other) {
    return other.id != id && other.status == ShardStatus::kActive;
  });
  if (!has_successor) {
    return Refusal(fmt::format("no other active shard can take the slots of shard {}", id));
  }
  SetStatus(*shard, ShardStatus::kLeaving, map);
  EraseOrders(map, [id](const MoveOrder& order) { return order.to == id; });
  return Status::Ok();
}

Status RemoveShard(ShardId id, uint64_t confirmed_version, ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  if (id == kFirstShard) {
    return Refusal("shard 0 keeps the users and the list of shards, and cannot be removed");
  }
  const Result<Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  // A version in between may have made it active, and it may then have accepted slots.
  if (confirmed_version != map->directory_version || (*shard)->status != ShardStatus::kLeaving) {
    return NotYet("the list of shards has changed meanwhile");
  }
  SetStatus(*shard, ShardStatus::kRemoved, map);
  return Status::Ok();
}

Status AdmitOrder(const SlotSet& slots, ShardId to, ShardMap* map) {
  const Result<Shard*> target = FindListed(to, map);
  RETURN_IF_ERROR(target.status());
  if ((*target)->status == ShardStatus::kJoining) return StillJoining(to);
  if ((*target)->status == ShardStatus::kLeaving) {
    return Refusal(fmt::format("shard {} is leaving; keep it with metaStore shard cancel", to));
  }
  if (map->orders.size() >= kMaxOrders) {
    return Refusal(fmt::format("{} orders are waiting; let them finish first", kMaxOrders));
  }
  for (MoveOrder& earlier : map->orders) earlier.slots -= slots;
  std::erase_if(map->orders, [](const MoveOrder& order) { return order.slots.empty(); });
  MoveOrder order = {++map->directory_version, slots, to, map->HighestEpoch()};
  order.slots = map->Pending(order);
  if (!order.slots.empty()) map->orders.push_back(order);
  return Status::Ok();
}

Status CancelOrders(uint64_t id, ShardMap* map) {
  EraseOrders(map, [id](const MoveOrder& order) { return id == kAllOrders || order.id == id; });
  if (id != kAllOrders) return Status::Ok();
  for (Shard& shard : map->shards) {
    if (shard.status == ShardStatus::kLeaving) SetStatus(&shard, ShardStatus::kActive, map);
  }
  return Status::Ok();
}

void PruneOrders(ShardMap* map) {
  EraseOrders(map, [map](const MoveOrder& order) { return map->Pending(order).empty(); });
}

}  // namespace metastore::shards
