#include "features/sharding/state/directory_edits.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "features/sharding/state/directory_requests.h"
#include "machine/shards/items.h"

namespace metastore::sharding {
namespace {

Result<shards::Shard*> FindListed(shards::ShardId id, shards::ShardMap* map) {
  shards::Shard* const shard = map->Find(id);
  if (shard == nullptr) return shards::Refusal(fmt::format("there is no shard {}", id));
  if (shard->status == shards::ShardStatus::kRemoved) {
    return shards::Refusal(fmt::format("shard {} was removed", id));
  }
  return shard;
}

bool IsRemoved(shards::ShardId id, const shards::ShardMap& map) {
  const shards::Shard* const shard = map.Find(id);
  return shard != nullptr && shard->status == shards::ShardStatus::kRemoved;
}

void SetStatus(shards::Shard* shard, shards::ShardStatus status, shards::ShardMap* map) {
  if (std::exchange(shard->status, status) != status) ++map->directory_version;
}

template <class Predicate>
void EraseOrders(shards::ShardMap* map, Predicate predicate) {
  if (std::erase_if(map->orders, predicate) > 0) ++map->directory_version;
}

Status StillJoining(shards::ShardId id) {
  return shards::Refusal(
      fmt::format("shard {} is still joining; run metaStore shard add again", id));
}

}  // namespace

Status NotSharded() {
  return shards::Refusal("the cluster has only one shard; add another with metaStore shard add");
}

Status Detached() {
  return shards::Refusal("this shard was restored and is detached; run metaStore shard attach");
}

Result<shards::ShardId> AddShard(shards::Shard shard, shards::ShardMap* map) {
  if (map->shards.size() >= shards::kMaxShards) {
    return shards::Refusal(
        fmt::format("a cluster has at most {} shards, with removed ones", shards::kMaxShards));
  }
  shard.id = map->shards.back().id + 1;
  shard.status = shards::ShardStatus::kJoining;
  map->shards.push_back(std::move(shard));
  ++map->directory_version;
  return map->shards.back().id;
}

Status ActivateShard(shards::ShardId id, shards::ShardMap* map) {
  const Result<shards::Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status == shards::ShardStatus::kJoining)
    SetStatus(*shard, shards::ShardStatus::kActive, map);
  return Status::Ok();
}

Status AbandonShard(shards::ShardId id, shards::ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  const Result<shards::Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status != shards::ShardStatus::kJoining) {
    return shards::Refusal(fmt::format("shard {} has become active", id));
  }
  SetStatus(*shard, shards::ShardStatus::kRemoved, map);
  return Status::Ok();
}

Status GiveUpShard(shards::ShardId id, shards::ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  if (id == shards::kFirstShard) return shards::Refusal("shard 0 cannot be given up; restore it");
  const Result<shards::Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  ++(*shard)->incarnation;
  SetStatus(*shard, shards::ShardStatus::kRemoved, map);
  EraseOrders(map, [id](const shards::MoveOrder& order) { return order.to == id; });
  return Status::Ok();
}

Status LetShardLeave(shards::ShardId id, shards::ShardMap* map) {
  const Result<shards::Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  if ((*shard)->status == shards::ShardStatus::kJoining) return StillJoining(id);
  const bool has_successor = std::ranges::any_of(map->shards, [id](const shards::Shard& other) {
    return other.id != id && other.status == shards::ShardStatus::kActive;
  });
  if (!has_successor) {
    return shards::Refusal(fmt::format("no other active shard can take the slots of shard {}", id));
  }
  SetStatus(*shard, shards::ShardStatus::kLeaving, map);
  EraseOrders(map, [id](const shards::MoveOrder& order) { return order.to == id; });
  return Status::Ok();
}

Status RemoveShard(shards::ShardId id, uint64_t confirmed_version, shards::ShardMap* map) {
  if (IsRemoved(id, *map)) return Status::Ok();
  if (id == shards::kFirstShard) {
    return shards::Refusal("shard 0 keeps the users and the list of shards, and cannot be removed");
  }
  const Result<shards::Shard*> shard = FindListed(id, map);
  RETURN_IF_ERROR(shard.status());
  // A version in between may have made it active, and it may then have accepted slots.
  if (confirmed_version != map->directory_version ||
      (*shard)->status != shards::ShardStatus::kLeaving) {
    return shards::NotYet("the list of shards has changed meanwhile");
  }
  SetStatus(*shard, shards::ShardStatus::kRemoved, map);
  return Status::Ok();
}

Status AdmitOrder(const SlotSet& slots, shards::ShardId to, shards::ShardMap* map) {
  const Result<shards::Shard*> target = FindListed(to, map);
  RETURN_IF_ERROR(target.status());
  if ((*target)->status == shards::ShardStatus::kJoining) return StillJoining(to);
  if ((*target)->status == shards::ShardStatus::kLeaving) {
    return shards::Refusal(
        fmt::format("shard {} is leaving; keep it with metaStore shard cancel", to));
  }
  if (map->orders.size() >= shards::kMaxOrders) {
    return shards::Refusal(
        fmt::format("{} orders are waiting; let them finish first", shards::kMaxOrders));
  }
  for (shards::MoveOrder& earlier : map->orders) earlier.slots -= slots;
  std::erase_if(map->orders, [](const shards::MoveOrder& order) { return order.slots.empty(); });
  shards::MoveOrder order = {++map->directory_version, slots, to, map->HighestEpoch()};
  order.slots = map->Pending(order);
  if (!order.slots.empty()) map->orders.push_back(order);
  return Status::Ok();
}

Status CancelOrders(uint64_t id, shards::ShardMap* map) {
  EraseOrders(map,
              [id](const shards::MoveOrder& order) { return id == kAllOrders || order.id == id; });
  if (id != kAllOrders) return Status::Ok();
  for (shards::Shard& shard : map->shards) {
    if (shard.status == shards::ShardStatus::kLeaving)
      SetStatus(&shard, shards::ShardStatus::kActive, map);
  }
  return Status::Ok();
}

void PruneOrders(shards::ShardMap* map) {
  EraseOrders(map, [map](const shards::MoveOrder& order) { return map->Pending(order).empty(); });
}

}  // namespace metastore::sharding
