// ThreadedReplica: a Replica on real threads.
//
//   io ──Submit, RequestRead──▶ raft ──Write──▶ log ──OnPersisted──▶ raft ──Apply──▶ apply
//   io ◀───────────────── replies, read permissions ────────────────────────────────── apply
//
// raft is a RaftRole in the transport's loop; log_role.h appends and syncs, apply_role.h runs the
// state machine; a worker makes, sends and receives checkpoints, flushes, and looks at the disk.
// Each role is a strand (base/strand.h): it has a thread, but whoever brings it something brief may
// play it. The atomics of the read gate are all that roles share.
#pragma once

#include <memory>
#include <string>

#include "base/clock.h"
#include "engine/engine.h"
#include "machine/state_machine.h"
#include "replica/part.h"
#include "replica/replica.h"
#include "replica/roles/raft_role.h"
#include "wal/log_store.h"

namespace metastore::replica {

struct ThreadedReplicaOptions : RaftRoleOptions {
  std::string directory;                   // the node's data directory
  uint64_t snapshot_bytes_per_second = 0;  // 0: no limit
  uint64_t disk_reserve_bytes = 256 << 20;
  // The engine is flushed when the log above its flushed index grows past this.
  uint64_t log_flush_bytes = 256 << 20;
  size_t block_cache_bytes = 128 << 20;  // the engine's, which limits prefetching
  bool active_expire = true;
  OwnClientSettings own_clients;
  bool master_by_tls = false;  // whether subscribers of +switch-master are told the ports for TLS
};

// What the owner of a replica does with it, on the main thread.
class OwnedReplica : public Replica {
 public:
  // Before Start. The part must live until Stop has returned.
  virtual void AddPart(Part* part) = 0;
  virtual PartHost MakePartHost() = 0;
  virtual Status Start() = 0;
  // Hands leadership to the most caught-up peer; returns when this node no longer leads, or after
  // a second, or at once when there is nobody else.
  virtual void HandOver() = 0;
  // Flushes and stops the threads. Waiting batches are answered kUnknown or kNotApplied.
  virtual void Stop() = 0;
};

// All pointers must outlive the replica. The engine and log must be consistent with each other:
// call RecoverLog first.
std::unique_ptr<OwnedReplica> MakeThreadedReplica(const ThreadedReplicaOptions& options,
                                                  const Clock* clock, engine::Engine* engine,
                                                  engine::LogStore* log, Transport* transport);

}  // namespace metastore::replica
