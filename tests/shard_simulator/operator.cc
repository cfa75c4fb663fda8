#include "tests/shard_simulator/operator.h"

#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>

#include "features/sharding/state/directory_requests.h"
#include "machine/settings_item.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "tests/shard_simulator/shard_node.h"
#include "types/core/keyspace.h"

namespace metastore::sharding {
namespace {

using engine::SlotState;
using shards::EncodeFields;

constexpr int64_t kPatienceMs = 5000;
constexpr int64_t kSettledPollMs = 100;  // the check reads the state of every node
constexpr uint64_t kMaxFaultMs = 1500;

replica::Topology TopologyOf(World* world, ShardId shard) {
  std::string value;
  if (!world->Freshest(shard)->Peek()->Get(engine::Family::kSystem, engine::kTopologyKey, &value)) {
    return {};
  }
  return replica::DecodeTopology(value).value_or(replica::Topology());
}

Status Join(World* world, ShardId shard) {
  world->tasks().Wait(kPatienceMs, [&] {
    return TopologyOf(world, shard).nodes.size() == world->options().members &&
           world->Freshest(shard)->interest().machine_version() >= engine::kSharding;
  });
  const Result<std::string> map = Request(
      world, shards::kFirstShard,
      EncodeFields(DirectoryRequest::kRegister, std::string("simulated"), std::string("secret"),
                   fmt::format("{:040x}", 0), fmt::format("{:040x}", shard),
                   replica::EncodeTopology(TopologyOf(world, shard))));
  RETURN_IF_ERROR(map.status());
  RETURN_IF_ERROR(Request(world, shard, EncodeFields(DirectoryRequest::kJoin, *map)).status());
  return Request(world, shards::kFirstShard, EncodeFields(DirectoryRequest::kActivate, shard))
      .status();
}

bool HasSlotsIn(World* world, ShardId shard, SlotState state) {
  const ShardNode* const node = world->Freshest(shard);
  if (node == nullptr) return false;
  // A restarted node has no slot states until it has replayed its log.
  const engine::SlotStates::Pointer states = shards::PublishedOf(node->interest()).states();
  return states != nullptr && states->Any(state);
}

Address LeaderOf(World* world, ShardId shard) {
  for (raft::NodeId id = 1; id <= world->options().members; ++id) {
    const ShardNode* const node = world->Find({shard, id});
    if (node != nullptr && node->leads()) return {shard, id};
  }
  return world->AnyMember(shard);
}

void Strike(World* world, Address address, uint64_t how) {
  const auto ms = static_cast<int64_t>(1 + world->random().Uniform(kMaxFaultMs));
  if (how == 0) world->Crash(address, ms);
  if (how == 1) world->Pause(address, ms);
  if (how == 2) world->Isolate(address, ms);
}

}  // namespace

Result<std::string> RunOn(World* world, ShardId shard, const PortWork& work) {
  const Status no_answer(Code::kUnavailable, "no answer");
  ShardNode* const node = world->FindAwake(world->AnyMember(shard));
  if (node == nullptr || world->tasks().stopped()) return no_answer;
  const auto reply = std::make_shared<std::optional<Result<std::string>>>();
  node->Spawn([reply, work](Port& port) { *reply = work(port); });
  if (!world->tasks().Wait(kPatienceMs, [&reply] { return reply->has_value(); })) return no_answer;
  return **reply;
}

Result<std::string> Request(World* world, ShardId shard, const std::string& request) {
  return RunOn(world, shard,
               [request](Port& port) { return port.Propose(shards::kDirectoryItem, request); });
}

bool JoinShards(World* world) {
  const auto task = [world] {
    const auto first = [world] { return world->Freshest(shards::kFirstShard); };
    world->tasks().Wait(kPatienceMs, [&] {
      return engine::ReadEntrySettings(*first()->Peek()).machine_version >= engine::kSharding;
    });
    first()->role().Submit(
        replica::kNoLane, 0,
        replica::SettingsBatch(replica::SettingsAction::kSet, first()->address().node,
                               {{"cluster-strict", "yes"}}),
        1);
    world->tasks().Wait(kPatienceMs, [&] { return engine::SlotStatesOf(*first()->Peek()); });
    for (ShardId shard = 1; shard < world->options().shards; ++shard) {
      const Status joined = Join(world, shard);
      if (!joined.ok()) return world->Fail("a shard did not join: " + joined.message());
    }
  };
  return world->Complete(kPatienceMs * world->options().shards, task) &&
         world->RunUntil(kPatienceMs, [world] { return IsSettled(world); });
}

void Order(World* world, const SlotSet& slots, ShardId to) {
  Request(world, shards::kFirstShard, EncodeFields(DirectoryRequest::kOrder, to, slots.Encode()))
      .ok();
}

void OrderSomeMove(World* world) {
  Random& random = world->random();
  const auto first = static_cast<int>(random.Uniform(kSlots));
  const int last = std::min(kSlots - 1, first + static_cast<int>(random.Uniform(kSlots / 2)));
  Order(world, {first, last}, static_cast<ShardId>(random.Uniform(world->options().shards)));
}

ShardId AwaitStep(World* world) {
  static constexpr SlotState kSteps[] = {SlotState::kCopying, SlotState::kImporting,
                                         SlotState::kFrozen, SlotState::kPrepared,
                                         SlotState::kDropping};
  Random& random = world->random();
  const auto watched = static_cast<ShardId>(random.Uniform(world->options().shards));
  const SlotState step = kSteps[random.Uniform(std::size(kSteps))];
  world->tasks().Wait(1000, [&] { return HasSlotsIn(world, watched, step); });
  world->tasks().Wait(static_cast<int64_t>(random.Uniform(20)));
  return watched;
}

void InjectFault(World* world) {
  Random& random = world->random();
  const ShardId shards = world->options().shards;
  const ShardId watched = AwaitStep(world);
  if (world->tasks().stopped()) return;

  const auto victim = random.OneIn(2) ? watched : static_cast<ShardId>(random.Uniform(shards));
  const uint64_t how = random.Uniform(3);
  if (!random.OneIn(3)) return Strike(world, LeaderOf(world, victim), how);
  const bool everything = random.OneIn(4);
  for (ShardId shard = 0; shard < shards; ++shard) {
    for (raft::NodeId id = 1; id <= world->options().members; ++id) {
      if (everything || shard == victim) Strike(world, {shard, id}, how);
    }
  }
}

bool IsSettled(World* world) {
  if (world->now_ms() % kSettledPollMs != 0) return false;
  std::shared_ptr<const shards::ShardMap> first;
  for (const ShardId shard : world->RunningShards()) {
    for (raft::NodeId id = 1; id <= world->options().members; ++id) {
      ShardNode* const node = world->FindAwake({shard, id});
      if (node == nullptr) return false;
      const std::shared_ptr<const shards::ShardMap> map =
          shards::PublishedOf(node->interest()).map();
      if (first == nullptr) first = map;
      if (map == nullptr || map->detached || !map->orders.empty() || map->owners != first->owners ||
          map->directory_version != first->directory_version) {
        return false;
      }
      const std::unique_ptr<engine::View> view = node->Peek();
      const engine::SlotStates::Pointer states = shards::PublishedOf(node->interest()).states();
      if (shards::ReadOutgoing(*view) || shards::ReadIncoming(*view) || states == nullptr ||
          states->Any(SlotState::kDropping) || !shards::ReadParked(*view).empty()) {
        return false;
      }
    }
  }
  return true;
}

void CheckShards(World* world) {
  size_t slots = 0;
  for (const ShardId shard : world->RunningShards()) {
    ShardNode& node = *world->Freshest(shard);
    const shards::Published& published = shards::PublishedOf(node.interest());
    const SlotSet served = published.states()->Readable();
    slots += served.size();
    if (served != published.map()->SlotsOf(shard)) world->Fail("the map names another owner");
    if (published.states()->hidden() != engine::KeyCounts()) world->Fail("keys are still hidden");
    int64_t stored = 0;
    const std::string problem = world->DiskOf(node.address()).Check(&stored);
    if (!problem.empty()) world->Fail(problem);
    int64_t visible = 0;
    const std::unique_ptr<engine::View> view = node.Peek();
    for (const int slot : served.Slots()) {
      visible += static_cast<int64_t>(types::CountKeysInSlot(*view, 0, slot));
    }
    if (visible != stored) world->Fail("a shard has kept keys of other shards");
  }
  if (slots != kSlots) world->Fail("a slot has no owner");
}

shards::MoveHistory CountMoves(World* world) {
  shards::MoveHistory sum;
  for (ShardId shard = 0; shard < world->options().shards; ++shard) {
    ShardNode* const node = world->Freshest(shard);
    if (node == nullptr) continue;
    const shards::MoveHistory history = shards::ReadMoveHistory(*node->Peek());
    sum.released += history.released;
    sum.aborted += history.aborted;
    if (!history.last_error.empty()) sum.last_error = history.last_error;
  }
  return sum;
}

}  // namespace metastore::sharding
