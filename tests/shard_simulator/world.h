// World: several Raft groups of real replicas in one thread, from one seed, with the real duties of
// their leaders. It owns the time, the network and the disks, and checks after every commit that no
// slot is served by two shards and that the members of a shard agree.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"
#include "engine/core/slot_states.h"
#include "machine/shards/shard_map.h"
#include "tests/shard_simulator/tasks.h"
#include "tests/support/simulated_replica.h"

namespace metastore::sharding {

class ShardNode;

struct Address {
  shards::ShardId shard = 0;
  raft::NodeId node = 1;
  auto operator<=>(const Address&) const = default;
};

struct WorldOptions {
  uint64_t seed = 1;
  shards::ShardId shards = 3;
  raft::NodeId members = 3;
  uint64_t move_batch_bytes = 1 << 30;
  int64_t clock_skew_ms = 0;  // each node's wall clock is up to this far ahead
  // A planted fault: the target is told of Release together with Prepare.
  bool announces_release_early = false;
};

// Messages between shards, with their replies.
struct Traffic {
  uint64_t messages = 0;
  uint64_t bytes = 0;
};

// The disks of a shard's members at one instant.
struct ShardImage {
  struct Disk {
    raft::HardState hard_state;
    raft::Position start;
    raft::Membership membership;
    std::vector<raft::Entry> entries;
    std::map<std::string, std::string> records;
    testing_support::Tables tables;
  };
  std::vector<Disk> disks;
};

class World {
 public:
  explicit World(const WorldOptions& options);
  ~World();

  const WorldOptions& options() const { return options_; }
  const int64_t& now_ms() const { return now_ms_; }
  Random& random() { return random_; }
  // Those of clients and operators. They outlive crashes.
  Tasks& tasks() { return tasks_; }
  Traffic& traffic() { return traffic_; }

  // False if the condition does not hold within `ms`, or a check has failed.
  bool RunUntil(int64_t ms, const std::function<bool()>& condition);
  void RunFor(int64_t ms);
  // Runs a task to its end.
  bool Complete(int64_t ms, const std::function<void()>& task);

  // Null while the node is down. The pointer is valid until the caller waits.
  ShardNode* Find(Address address) { return machines_.at(address).node.get(); }
  // Null unless the node is running and not paused.
  ShardNode* FindAwake(Address address);
  // The running member that has applied the most.
  ShardNode* Freshest(shards::ShardId shard);
  Address AnyMember(shards::ShardId shard);
  replica::SimulatedDisk& DiskOf(Address address) { return machines_.at(address).disk; }
  // The shards that are not stopped.
  std::vector<shards::ShardId> RunningShards() const;
  // As of the highest index that any member has applied.
  engine::SlotStates::Pointer StatesOf(shards::ShardId shard);

  // While faults are on, a packet may be lost or delayed and, if it `repeats`, arrive twice.
  void Send(Address from, Address to, const std::function<void(ShardNode&)>& act, bool repeats);
  void set_lossy(bool lossy) { lossy_ = lossy; }
  // Each of these ends by itself after `ms`.
  void Crash(Address address, int64_t ms);
  void Pause(Address address, int64_t ms);
  void Isolate(Address address, int64_t ms);
  uint64_t crashes() const { return crashes_; }

  // Crashes all members, which stay down until Resume.
  void Stop(shards::ShardId shard);
  void Resume(shards::ShardId shard);
  ShardImage TakeImage(shards::ShardId shard);
  // The shard must be stopped. Its messages to other shards stay in the network.
  void PutBack(shards::ShardId shard, const ShardImage& image);
  // A shard that was rolled back may be a second owner until it has heard from the others.
  void TolerateSecondOwner(shards::ShardId shard, bool tolerated);

  void OnShown(Address address, raft::Index index, engine::Txn& txn);
  void Fail(const std::string& why);
  const std::string& failure() const { return failure_; }

 private:
  struct Machine {
    replica::SimulatedDisk disk;
    std::unique_ptr<ShardNode> node;
    int64_t skew_ms = 0;
    int64_t paused_until_ms = 0;
    int64_t isolated_until_ms = 0;
  };
  struct Group {
    std::map<raft::Index, uint64_t> digests;
    engine::SlotStates::Pointer states;  // at the highest index
    SlotSet served;
    bool stopped = false;
    bool may_be_second_owner = false;
    uint64_t rollbacks = 0;
  };

  void Start(Address address);
  void Connect(Address address);
  void Arrive(Address to, const std::function<void(ShardNode&)>& act);
  void CheckOwners();
  void Step();

  const WorldOptions options_;
  Random random_;
  int64_t now_ms_ = 1000;
  bool lossy_ = false;
  uint64_t crashes_ = 0;
  Traffic traffic_;
  std::string failure_;
  std::multimap<int64_t, std::function<void()>> events_;
  std::vector<Group> groups_;
  std::map<Address, Machine> machines_;
  Tasks tasks_{&now_ms_};
};

}  // namespace metastore::sharding
