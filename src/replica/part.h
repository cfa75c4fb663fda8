// Part: what a feature adds to a ThreadedReplica when it needs the node's files, log or peers.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "base/clock.h"
#include "engine/engine.h"
#include "raft/node.h"
#include "wal/log_store.h"

namespace metastore::replica {

class PeerRouter;  // replica/peers/peer_router.h
class Transport;   // replica/peers/transport.h
class Worker;      // replica/roles/worker.h

// What the replica lends to a part. All of it outlives the part's Stop.
struct PartHost {
  engine::Engine* engine = nullptr;
  const engine::LogStore* log = nullptr;
  Worker* worker = nullptr;
  raft::NodeId id = raft::kNoNode;
  uint64_t seed = 0;  // differs between runs
  // Raft role. Register the handlers of frames before the replica starts.
  Transport* transport = nullptr;
  PeerRouter* peers = nullptr;
  // Any thread. The first counts the applied writes that changed data.
  std::function<uint64_t()> changes;
  std::function<void(std::function<void(bool granted)>)> read_barrier;
  // Raft role: the size of the log after that entry.
  std::function<uint64_t(raft::Index)> log_bytes_after;
};

class Part {
 public:
  virtual ~Part() = default;
  // Main thread. Stop comes after the roles have stopped and the engine is flushed.
  virtual void Start() {}
  virtual void Stop() {}
  // Raft role.
  virtual void OnTurn(const raft::Node& /*node*/, int64_t /*now_ns*/) {}
  // Raft role. The log could be truncated up to `flushed`, but keeps the entries after the result.
  virtual raft::Index HoldLog(raft::Position /*flushed*/) { return UINT64_MAX; }
  // Raft role, every turn. Returns a position that was held back, when truncation is to be retried.
  virtual std::optional<raft::Position> PollLogHold(int64_t /*now_ns*/) { return std::nullopt; }
  // The worker's thread, after it has measured the free space.
  virtual void WatchDisk() {}
};

}  // namespace metastore::replica
