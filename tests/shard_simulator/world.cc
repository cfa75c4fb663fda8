#include "tests/shard_simulator/world.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/log.h"
#include "tests/shard_simulator/shard_node.h"

namespace metastore::sharding {
namespace {

constexpr int64_t kLatencyMs = 1;
constexpr uint64_t kMaxDelayMs = 3000;
constexpr int64_t kReconnectMs = 500;

}  // namespace

World::World(const WorldOptions& options)
    : options_(options), random_(options.seed), groups_(options.shards) {
  CHECK_OK(log::SetLevel("critical"));
  for (shards::ShardId shard = 0; shard < options.shards; ++shard) {
    for (raft::NodeId id = 1; id <= options.members; ++id) {
      Machine& machine = machines_[{shard, id}];
      machine.disk.number = machines_.size();
      machine.skew_ms = static_cast<int64_t>(random_.Uniform(options.clock_skew_ms + 1));
      for (raft::NodeId voter = 1; voter <= options.members; ++voter) {
        machine.disk.membership.voters.push_back(voter);
        machine.disk.membership.peers.push_back({voter, ShardNode::PeerUrl(voter), false, {}});
      }
    }
  }
  for (const auto& [address, machine] : machines_) Start(address);
}

World::~World() {
  tasks_.Stop();
  for (auto& [address, machine] : machines_) machine.node.reset();
  CHECK_OK(log::SetLevel("info"));
}

void World::Start(Address address) {
  Machine& machine = machines_.at(address);
  if (machine.node != nullptr || groups_[address.shard].stopped) return;
  ++machine.disk.runs;
  int64_t keys = 0;
  const std::string problem = machine.disk.runs > 1 ? machine.disk.Check(&keys) : "";
  if (!problem.empty()) Fail(fmt::format("shard {}: {}", address.shard, problem));
  machine.node = std::make_unique<ShardNode>(this, address, &machine.disk, machine.skew_ms);
  events_.emplace(now_ms_ + kLatencyMs, [this, address] { Connect(address); });
}

void World::Connect(Address address) {
  for (raft::NodeId peer = 1; peer <= options_.members; ++peer) {
    ShardNode* const own = FindAwake(address);
    ShardNode* const other = FindAwake({address.shard, peer});
    if (own == nullptr || other == nullptr || own == other) continue;
    own->Greet(*other);
    other->Greet(*own);
  }
}

ShardNode* World::FindAwake(Address address) {
  const Machine& machine = machines_.at(address);
  return now_ms_ < machine.paused_until_ms ? nullptr : machine.node.get();
}

ShardNode* World::Freshest(shards::ShardId shard) {
  ShardNode* best = nullptr;
  for (raft::NodeId id = 1; id <= options_.members; ++id) {
    ShardNode* const node = Find({shard, id});
    if (node != nullptr && (best == nullptr || node->applied() > best->applied())) best = node;
  }
  return best;
}

Address World::AnyMember(shards::ShardId shard) {
  return {shard, 1 + random_.Uniform(options_.members)};
}

std::vector<shards::ShardId> World::RunningShards() const {
  std::vector<shards::ShardId> running;
  for (shards::ShardId shard = 0; shard < options_.shards; ++shard) {
    if (!groups_[shard].stopped) running.push_back(shard);
  }
  return running;
}

engine::SlotStates::Pointer World::StatesOf(shards::ShardId shard) {
  // Replies leave before their effects are shown.
  for (raft::NodeId id = 1; id <= options_.members; ++id) {
    if (ShardNode* const node = Find({shard, id})) {
      node->Rouse();
      node->Show();
    }
  }
  return groups_[shard].states;
}

void World::Send(Address from, Address to, const std::function<void(ShardNode&)>& act,
                 bool repeats) {
  if (from != to && now_ms_ < std::max(machines_.at(from).isolated_until_ms,
                                       machines_.at(to).isolated_until_ms)) {
    return;
  }
  if (lossy_ && random_.OneIn(100)) return;
  // The connections within a shard do not outlive its rollback.
  const auto receive = [this, from, to, act, sent = groups_[to.shard].rollbacks](ShardNode& node) {
    if (from.shard != to.shard || groups_[to.shard].rollbacks == sent) act(node);
  };
  const auto deliver = [this, to, &receive](bool late) {
    const auto delay_ms = static_cast<int64_t>(late ? random_.Uniform(kMaxDelayMs) : 0);
    events_.emplace(now_ms_ + kLatencyMs + delay_ms, [this, to, receive] { Arrive(to, receive); });
  };
  deliver(lossy_ && random_.OneIn(100));
  if (lossy_ && repeats && random_.OneIn(10)) deliver(true);
}

void World::Arrive(Address to, const std::function<void(ShardNode&)>& act) {
  const Machine& machine = machines_.at(to);
  if (now_ms_ < machine.paused_until_ms) {
    events_.emplace(machine.paused_until_ms, [this, to, act] { Arrive(to, act); });
  } else if (machine.node != nullptr) {
    machine.node->Rouse();
    act(*machine.node);
  }
}

void World::Crash(Address address, int64_t ms) {
  Machine& machine = machines_.at(address);
  if (machine.node == nullptr) return;
  machine.node->LosePower(random_);
  machine.node.reset();
  machine.disk.engine.Crash();
  machine.paused_until_ms = 0;
  ++crashes_;
  events_.emplace(now_ms_ + ms, [this, address] { Start(address); });
}

void World::Pause(Address address, int64_t ms) {
  machines_.at(address).paused_until_ms = now_ms_ + ms;
  events_.emplace(now_ms_ + ms + kReconnectMs, [this, address] { Connect(address); });
}

void World::Isolate(Address address, int64_t ms) {
  machines_.at(address).isolated_until_ms = now_ms_ + ms;
  events_.emplace(now_ms_ + ms, [this, address] { Connect(address); });
}

void World::Stop(shards::ShardId shard) {
  groups_[shard].stopped = true;
  for (raft::NodeId id = 1; id <= options_.members; ++id) Crash({shard, id}, 0);
}

void World::Resume(shards::ShardId shard) {
  groups_[shard].stopped = false;
  for (raft::NodeId id = 1; id <= options_.members; ++id) Start({shard, id});
}

ShardImage World::TakeImage(shards::ShardId shard) {
  ShardImage image;
  for (raft::NodeId id = 1; id <= options_.members; ++id) {
    const replica::SimulatedDisk& disk = DiskOf({shard, id});
    image.disks.push_back({disk.hard_state, disk.start, disk.membership, disk.entries, disk.records,
                           disk.engine.tables()});
  }
  return image;
}

void World::PutBack(shards::ShardId shard, const ShardImage& image) {
  Group& group = groups_[shard];
  CHECK(group.stopped);
  group.digests.clear();
  group.states = nullptr;
  group.served = {};
  ++group.rollbacks;
  for (raft::NodeId id = 1; id <= options_.members; ++id) {
    const ShardImage::Disk& earlier = image.disks[id - 1];
    replica::SimulatedDisk& disk = DiskOf({shard, id});
    disk.hard_state = earlier.hard_state;
    disk.start = earlier.start;
    disk.membership = earlier.membership;
    disk.entries = earlier.entries;
    disk.records = earlier.records;
    disk.engine.Replace(earlier.tables);
  }
}

void World::TolerateSecondOwner(shards::ShardId shard, bool tolerated) {
  groups_[shard].may_be_second_owner = tolerated;
  CheckOwners();
}

void World::OnShown(Address address, raft::Index index, engine::Txn& txn) {
  Group& group = groups_.at(address.shard);
  const uint64_t digest = txn.digest().value();
  if (group.digests.emplace(index, digest).first->second != digest) {
    Fail(fmt::format("the members of shard {} differ at index {}", address.shard, index));
  }
  const engine::SlotStates::Pointer& states = txn.databases().slots;
  if (index < group.digests.rbegin()->first || states == nullptr) return;
  if (group.states != nullptr && group.states->encoded() == states->encoded()) return;
  group.states = states;
  group.served = states->Readable();
  CheckOwners();
}

void World::CheckOwners() {
  SlotSet served;
  for (const Group& group : groups_) {
    if (group.may_be_second_owner) continue;
    if (served.Overlaps(group.served)) Fail("a slot has two owners");
    served |= group.served;
  }
}

void World::Fail(const std::string& why) {
  if (failure_.empty()) failure_ = fmt::format("at {} ms: {}", now_ms_, why);
}

void World::Step() {
  ++now_ms_;
  while (!events_.empty() && events_.begin()->first <= now_ms_) {
    events_.extract(events_.begin()).mapped()();
  }
  tasks_.Run();
  for (auto& [address, machine] : machines_) {
    if (machine.node != nullptr && now_ms_ >= machine.paused_until_ms) machine.node->Advance();
  }
}

bool World::RunUntil(int64_t ms, const std::function<bool()>& condition) {
  for (const int64_t end_ms = now_ms_ + ms; failure_.empty() && now_ms_ < end_ms; Step()) {
    if (condition()) return true;
  }
  return false;
}

void World::RunFor(int64_t ms) {
  RunUntil(ms, [] { return false; });
}

bool World::Complete(int64_t ms, const std::function<void()>& task) {
  const auto done = std::make_shared<bool>(false);
  tasks_.Spawn([task, done] {
    task();
    *done = true;
  });
  return RunUntil(ms, [&done] { return *done; });
}

}  // namespace metastore::sharding
