// ShardNode: one running member of a shard, gone at a crash. It runs the shard's duties while it
// leads, and answers the messages of other shards.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "features/sharding/node/port.h"
#include "tests/shard_simulator/tasks.h"
#include "tests/shard_simulator/world.h"
#include "tests/support/simulated_replica.h"

namespace metastore::sharding {

// Is filled when the answer comes, which may be never. The asker and the network share it.
template <class T>
using Awaited = std::shared_ptr<std::optional<T>>;

class ShardNode final : public replica::SimulatedReplica {
 public:
  ShardNode(World* world, Address address, replica::SimulatedDisk* disk, int64_t skew_ms);
  ~ShardNode() override { tasks_.Stop(); }

  static std::string PeerUrl(raft::NodeId id) { return "http://node:" + std::to_string(id); }
  // Without a node's skew.
  static int64_t WallMsAt(int64_t now_ms) { return 1'700'000'000'000 + now_ms; }
  Address address() const { return address_; }
  const engine::Interest& interest() const { return interest_; }

  bool detached() const;

  // A millisecond has passed.
  void Advance();
  // Something has arrived, so the next Advance must not be skipped.
  void Rouse();
  // The links from the peer are up.
  void Greet(ShardNode& peer);

  Awaited<replica::BatchReply> Submit(replica::BatchBuilder batch);
  // The View is null if no quorum has answered.
  Awaited<std::unique_ptr<engine::View>> Read();
  std::unique_ptr<engine::View> Peek();
  // Runs the function as a task of this node.
  void Spawn(std::function<void(Port&)> function);

 private:
  class TaskPort;

  int64_t WallMs() const override;
  int64_t BootNs() const override { return world_.now_ms() * 1'000'000; }
  bool HasCapacity(raft::NodeId, replica::wire::Channel, size_t) const override { return true; }
  bool HasListeners() const override { return false; }
  void Deliver(replica::BatchReply reply) override;
  void Deliver(replica::ReadPermission permission) override;
  void SendFrame(raft::NodeId to, std::string frame) override;
  void SendState(raft::NodeId to, const raft::SnapshotMetadata& snapshot) override;
  void OnShown() override { world_.OnShown(address_, applied(), disk_->engine.txn()); }
  void StartDuties();

  World& world_;
  const Address address_;
  const int64_t skew_ms_;
  bool roused_ = true;
  std::set<raft::NodeId> greeted_;
  std::set<std::string> running_duties_;
  uint64_t next_ticket_ = 1;
  std::map<uint64_t, Awaited<replica::BatchReply>> writes_;
  std::map<uint64_t, Awaited<std::unique_ptr<engine::View>>> reads_;
  Tasks tasks_;
};

}  // namespace metastore::sharding
