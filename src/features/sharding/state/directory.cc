#include "features/sharding/state/directory.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "engine/core/uncharged.h"
#include "features/backup/state/records.h"
#include "features/coordination/state/lock.h"
#include "features/sharding/state/cluster_name.h"
#include "features/sharding/state/directory_edits.h"
#include "features/sharding/state/link_secret.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "features/sharding/state/shared_state/relay.h"
#include "machine/cluster_options.h"
#include "machine/cluster_topology.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"
#include "machine/shards/move_records.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"
#include "machine/shards/removed_shard.h"
#include "types/core/keyspace.h"

namespace metastore::sharding {
namespace {

// A constant of the state machine.
constexpr size_t kMaxTopologyBytes = 64 << 10;

std::optional<shards::ShardMap> TakeMap(std::string_view in) {
  std::string_view encoded;
  return TakeFields(&in, encoded) ? shards::ShardMap::Decode(encoded) : std::nullopt;
}

// A malformed request may lead to a map that could not be read again, such as one that is too
// large.
Status Store(engine::Txn& txn, const shards::ShardMap& map) {
  if (!shards::ShardMap::Decode(map.Encode())) return shards::Malformed();
  shards::WriteShardMap(txn, map);
  return Status::Ok();
}

bool IsPlausible(const replica::Topology& topology) {
  return !topology.nodes.empty() &&
         std::ranges::all_of(topology.nodes, [](const replica::TopologyNode& node) {
           return replica::IsClientHost(node.host) && node.name.size() == replica::kNodeNameSize;
         });
}

// These features work only with one shard, or only with the shards that they started with.
Status CheckFeaturesInUse(const engine::View& view, std::string_view group) {
  // The reply names the last one.
  std::string_view obstacle;
  for (const shards::Participant* participant : shards::ParticipantsOf(replica::Features())) {
    if (const auto own = participant->ObstacleToSharding(view); !own.empty()) obstacle = own;
  }
  if (!obstacle.empty()) return shards::Refusal(fmt::format("{} {}", group, obstacle));
  return Status::Ok();
}

bool HasKeys(const engine::View& view) {
  const std::string stream = engine::ReadClusterSettings(view).change_stream;
  int64_t keys = !stream.empty() && types::Exists(view, 0, stream) ? -1 : 0;
  for (int db = 0; db < engine::kDatabases; ++db) keys += types::DatabaseCounts(view, db).keys;
  return keys > 0;
}

// A member's name stands for one disk, so no two groups have one in common.
bool IsSameGroup(const replica::Topology& a, const replica::Topology& b) {
  return std::ranges::any_of(a.nodes, [&b](const replica::TopologyNode& node) {
    return std::ranges::count(b.nodes, node.name, &replica::TopologyNode::name) > 0;
  });
}

// A leaving shard accepts no move, so this stays true until the directory changes.
Status CheckEmpty(const engine::View& view, const shards::ShardMap& map) {
  const shards::Shard* const own = map.Find(map.own);
  if (own == nullptr || own->status < shards::ShardStatus::kLeaving) {
    return shards::Refusal(fmt::format("shard {} is not leaving", map.own));
  }
  SlotSet slots = map.SlotsOf(map.own);
  if (const engine::SlotStates* states = engine::SlotStatesOf(view)) slots |= states->Readable();
  if (!slots.empty()) {
    return shards::Refusal(
        fmt::format("shard {} still has {} slots; move them with metaStore shard remove", map.own,
                    slots.size()));
  }
  if (shards::ReadOutgoing(view) || shards::ReadIncoming(view) ||
      !shards::ReadParked(view).empty()) {
    return shards::NotYet(fmt::format("shard {} has an open move", map.own));
  }
  return Status::Ok();
}

// The requests that only the first shard takes, other than kRegister.
Status EditDirectory(DirectoryRequest request, std::string_view in, shards::ShardMap* map) {
  if (map->own != shards::kFirstShard)
    return shards::Refusal("only shard 0 changes the list of shards");
  shards::ShardId shard = 0;
  uint64_t order = 0;
  std::string_view slots;
  switch (request) {
    case DirectoryRequest::kActivate:
      return TakeFields(&in, shard) ? ActivateShard(shard, map) : shards::Malformed();
    case DirectoryRequest::kLeave:
      return TakeFields(&in, shard) ? LetShardLeave(shard, map) : shards::Malformed();
    case DirectoryRequest::kAbandon:
      return TakeFields(&in, shard) ? AbandonShard(shard, map) : shards::Malformed();
    case DirectoryRequest::kGiveUp:
      return TakeFields(&in, shard) ? GiveUpShard(shard, map) : shards::Malformed();
    case DirectoryRequest::kCancel:
      return TakeFields(&in, order) ? CancelOrders(order, map) : shards::Malformed();
    case DirectoryRequest::kOrder: {
      if (!TakeFields(&in, shard, slots)) return shards::Malformed();
      const std::optional<SlotSet> decoded = SlotSet::Decode(slots);
      return decoded ? AdmitOrder(*decoded, shard, map) : shards::Malformed();
    }
    case DirectoryRequest::kRemove: {
      const std::optional<shards::ShardMap> confirmed = TakeMap(in);
      if (!confirmed || confirmed->cluster != map->cluster) return shards::Malformed();
      MergeOther(*confirmed, map);
      return RemoveShard(confirmed->own, confirmed->directory_version, map);
    }
    default:
      return shards::Malformed();
  }
}

}  // namespace

Status CheckMayJoin(const engine::View& view) {
  if (shards::ReadShardMap(view))
    return shards::Refusal("the new group is already a shard of another cluster");
  RETURN_IF_ERROR(CheckFeaturesInUse(view, "the new group"));
  if (HasKeys(view)) return shards::Refusal("the new group has keys; a shard must start empty");
  if (coordination::CountClaims(view) > 0) {
    return shards::Refusal("the new group has locks; release them, or wait until they expire");
  }
  return Status::Ok();
}

void MergeOther(const shards::ShardMap& other, shards::ShardMap* map) {
  const shards::Shard* const found = map->Find(map->own);
  const shards::Shard own = found != nullptr ? *found : shards::Shard();
  map->Merge(other);
  if (found == nullptr) return;
  shards::Shard& merged = *map->Find(map->own);
  merged.incarnation = own.incarnation;
  merged.topology = own.topology;
}

std::vector<replica::ItemType> Directory::ItemTypes() const {
  return {{shards::kDirectoryItem, replica::Touches::kNoKeys, shards::CheckOneArgument}};
}

std::vector<replica::RecordType> Directory::RecordTypes() const { return {{kWasShardedKey}}; }

void Directory::Apply(const replica::Item& item, bool /*own*/, std::string* reply) {
  shards::WriteItemReply(Run(item.args[0]), reply);
}

// `cluster-strict` can be turned off only when no other shard is left (strict_setting.h). Shards
// that are added afterwards get the same numbers, so nothing of the old ones may remain.
void Directory::OnSettingsChanged() {
  const engine::UnpaidWork unpaid(txn());
  if (txn().machine_version() < engine::kShardRepairs || engine::SlotStatesOf(txn()) != nullptr ||
      !shards::ReadShardMap(txn())) {
    return;
  }
  std::vector<std::string> keys;
  for (const std::string_view prefix :
       {shards::kShardMapKey, shards::kMovePrefix, shards::kSharedStateKey, kRelayPrefix,
        backup::kRecoveryKey}) {
    const auto it = txn().NewIterator(engine::Family::kSystem, prefix, engine::PrefixEnd(prefix));
    for (it->Seek(prefix); it->Valid(); it->Next()) keys.emplace_back(it->key());
  }
  for (const std::string& key : keys) txn().Delete(engine::Family::kSystem, key);
  if (txn().machine_version() >= engine::kWayBack) {
    txn().Put(engine::Family::kSystem, kWasShardedKey, "");
  }
  if (const engine::Interest* interest = txn().events().listeners()) {
    interest->Shared<shards::Published>().SetMap(nullptr);
  }
}

const replica::Topology& Directory::OwnTopology() const {
  return host().features.Get<replica::ClusterTopology>().topology();
}

std::optional<shards::ShardMap> Directory::ReadMap() const {
  std::optional<shards::ShardMap> map = shards::ReadShardMap(txn());
  if (shards::Shard* const own = map ? map->Find(map->own) : nullptr) own->topology = OwnTopology();
  return map;
}

Result<std::string> Directory::Run(std::string_view in) {
  DirectoryRequest request = DirectoryRequest::kMerge;
  if (!TakeFields(&in, request) || txn().machine_version() < engine::kSharding)
    return shards::Malformed();
  if (request == DirectoryRequest::kRegister) return Register(in);
  if (request == DirectoryRequest::kJoin) return Join(in);
  if (request == DirectoryRequest::kRecall) return Recall(in);

  const std::optional<shards::ShardMap> before = ReadMap();
  if (!before) return NotSharded();
  if (before->detached) return Detached();
  shards::ShardMap map = *before;
  if (request == DirectoryRequest::kMerge || request == DirectoryRequest::kConfirmEmpty) {
    const std::optional<shards::ShardMap> other = TakeMap(in);
    if (!other || other->cluster != map.cluster) return shards::Malformed();
    MergeOther(*other, &map);
    const engine::SlotStates* const states = engine::SlotStatesOf(txn());
    const bool was_rolled_back = txn().machine_version() >= engine::kShardRepairs &&
                                 states != nullptr &&
                                 (Contradicts(map, *states) ||
                                  HasForgottenMove(*before, map, *states) || Contests(*other, map));
    // The old map stays, because it tells `shard attach` how old the data is.
    if (was_rolled_back || IsReplaced(*before, *other)) {
      Detach(txn(), /*term=*/0);
      return Detached();
    }
    // Its subscribers must be closed.
    if (shards::IsRemoved(map, map.own)) txn().events().SlotStatesChanged();
  } else if (request == DirectoryRequest::kGiveUp &&
             txn().machine_version() < engine::kShardRepairs) {
    return shards::Refusal("giving up a shard needs state machine 11; upgrade all members first");
  } else {
    RETURN_IF_ERROR(EditDirectory(request, in, &map));
  }
  if (map.own == shards::kFirstShard) PruneOrders(&map);
  if (map != *before) RETURN_IF_ERROR(Store(txn(), map));
  if (request == DirectoryRequest::kConfirmEmpty) RETURN_IF_ERROR(CheckEmpty(txn(), map));
  return request == DirectoryRequest::kMerge ? std::string() : EncodeWithoutSecret(std::move(map));
}

Result<std::string> Directory::Register(std::string_view in) {
  shards::ShardMap founded;
  shards::Shard first;
  shards::Shard added;
  std::string_view encoded;
  if (!TakeFields(&in, founded.cluster, founded.secret, first.name, added.name, encoded)) {
    return shards::Malformed();
  }
  const std::optional<replica::Topology> topology = replica::DecodeTopology(encoded);
  if (encoded.size() > kMaxTopologyBytes || !topology || !IsPlausible(*topology) ||
      founded.cluster.empty())
    return shards::Malformed();
  first.topology = OwnTopology();
  founded.shards = {first};
  shards::ShardMap map = ReadMap().value_or(founded);
  if (map.detached) return Detached();
  if (map.own != shards::kFirstShard) return shards::Refusal("only shard 0 registers shards");
  if (txn().machine_version() >= engine::kRevocations && LinkSecrets(map.secret).is_rotating()) {
    return shards::Refusal(
        "the link secret is being rotated; let metaStore rotate link-secret finish");
  }

  const auto known = std::ranges::find_if(map.shards, [&](const shards::Shard& shard) {
    return shard.status != shards::ShardStatus::kRemoved && IsSameGroup(shard.topology, *topology);
  });
  if (known != map.shards.end()) {
    if (known->id == shards::kFirstShard)
      return shards::Refusal("the new group is the cluster itself");
    // An active shard that has no map has lost its state, and cannot start again empty.
    if (known->status != shards::ShardStatus::kJoining) {
      return shards::Refusal(fmt::format("the new group is already shard {}", known->id));
    }
    map.own = known->id;
    return map.Encode();
  }
  if (engine::SlotStatesOf(txn()) == nullptr) {
    return shards::Refusal(
        "cluster-strict is off; switch the applications to cluster clients, and then run "
        "CONFIG SET cluster-strict yes");
  }
  RETURN_IF_ERROR(CheckFeaturesInUse(txn(), "the cluster"));
  added.topology = *topology;
  const Result<shards::ShardId> id = AddShard(std::move(added), &map);
  RETURN_IF_ERROR(id.status());
  RETURN_IF_ERROR(Store(txn(), map));
  map.own = *id;
  return map.Encode();
}

Result<std::string> Directory::Join(std::string_view in) {
  std::optional<shards::ShardMap> map = TakeMap(in);
  shards::Shard* const own = map ? map->Find(map->own) : nullptr;
  if (own == nullptr || own->id == shards::kFirstShard || map->secret.empty())
    return shards::Malformed();
  if (const std::optional<shards::ShardMap> current = ReadMap();
      current && current->cluster == map->cluster && current->own == map->own) {
    return EncodeWithoutSecret(*current);
  }
  RETURN_IF_ERROR(CheckMayJoin(txn()));
  if (own->status != shards::ShardStatus::kJoining || !IsSameGroup(own->topology, OwnTopology())) {
    return shards::Refusal("another group was registered as this shard");
  }
  RETURN_IF_ERROR(RequireStrictMode());
  own->topology = OwnTopology();
  shards::WriteShardMap(txn(), *map);
  shards::SetSlotStates(txn(), SlotSet::All(), engine::SlotState::kElsewhere);
  return EncodeWithoutSecret(*map);
}

// The map is the one from the moment before the first shard was added, so `shard attach` treats the
// group like any restored shard.
Result<std::string> Directory::Recall(std::string_view in) {
  shards::ShardMap map;
  if (txn().machine_version() < engine::kWayBack || !TakeFields(&in, map.cluster) ||
      !HasForgottenCluster(txn(), map.cluster)) {
    return shards::Malformed();
  }
  map.shards = {{.name = map.cluster, .topology = OwnTopology()}};
  // Keys outside database 0 prevent that. The group then at least stops taking writes.
  if (Status strict = RequireStrictMode(); !strict.ok()) {
    TurnOn("read-only");
    return strict;
  }
  shards::WriteShardMap(txn(), map);
  Detach(txn(), /*term=*/0);
  return std::string();
}

// Has the effect of CONFIG SET, and returns its reply.
std::string Directory::TurnOn(const char* option) {
  const std::string batch =
      replica::SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, {{option, "yes"}});
  std::string_view items = batch;
  replica::Item item;
  CHECK_OK(replica::TakeItem(&items, &item));
  std::string reply;
  host().features.Get<replica::ClusterOptions>().Apply(item, /*own=*/false, &reply);
  return reply;
}

Status Directory::RequireStrictMode() {
  const std::string reply = TurnOn("cluster-strict");
  return engine::SlotStatesOf(txn()) != nullptr ? Status::Ok()
                                                : shards::ParseItemReply(reply).status();
}

}  // namespace metastore::sharding
