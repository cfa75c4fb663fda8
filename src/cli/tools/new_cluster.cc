#include "cli/tools/new_cluster.h"

#include <memory>

#include "base/clock.h"
#include "cli/tools/detaching_entry.h"
#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/volumes.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "machine/state_machine.h"
#include "raft/membership.h"
#include "replica/peers/known_peers.h"
#include "replica/recovery.h"
#include "replica/roles/disk_room.h"
#include "wal/log_store.h"

namespace metastore::replica {
namespace {

constexpr char kClockWarning[] =
    "Warning: this machine's clock is behind the last entry, so that holds only for the numbers "
    "that were issued within a day of it.\n";

// A backup has no log, and nothing to have promised: it begins behind its state.
Status BeginLogOfBackup(const engine::Engine& engine, engine::LogStore* log) {
  const std::optional<std::string> applied = engine.ReadFlushed(engine::kAppliedKey);
  if (!applied || log->hard_state().term != 0) return Status::Ok();
  engine::LogWrite write;
  write.hard_state = raft::HardState{.term = StateMachine::DecodeApplied(*applied).term};
  return log->Append(write);
}

}  // namespace

Result<std::string> MakeNewCluster(const NewClusterOptions& options) {
  Result<std::unique_ptr<engine::DataDirectory>> directory =
      engine::DataDirectory::OpenStopped(options.data_dir);
  if (directory.code() == Code::kNotFound) {
    return Status::InvalidArgument(options.data_dir +
                                   " is neither a node's directory nor a backup");
  }
  if (!directory.ok()) return directory.status();
  if (const uint64_t free = FreeDiskBytes(engine::FullestVolume(options.data_dir));
      free < kMinLogFloorBytes) {
    return Status(Code::kNoSpace, "the disk of " + options.data_dir + " is full (" +
                                      std::to_string(free) + " bytes free): free at least " +
                                      std::to_string(kMinLogFloorBytes) + " bytes");
  }
  const engine::Identity& identity = (*directory)->identity();
  constexpr int kMaxOpenTables = 64;  // whatever the shell allows
  Result<std::unique_ptr<engine::Engine>> engine =
      engine::Engine::Open({.directory = options.data_dir, .max_open_files = kMaxOpenTables});
  if (!engine.ok()) return engine.status();
  Result<std::unique_ptr<engine::LogStore>> log = replica::OpenLog({.directory = options.data_dir});
  if (!log.ok()) return log.status();
  if ((*directory)->is_backup()) RETURN_IF_ERROR(BeginLogOfBackup(**engine, log->get()));
  raft::Config recovered;
  RETURN_IF_ERROR(RecoverLog(**engine, log->get(), &recovered));

  const raft::Membership before = KnownMembership(**engine, **log);
  const raft::Peer* own = raft::FindPeer(before, identity.node_id);
  raft::Peer peer = own != nullptr ? *own : raft::Peer();
  peer.id = identity.node_id;
  peer.promote = false;
  if (!options.peer_url.empty()) peer.url = options.peer_url;
  if (peer.url.empty()) {
    return Status::InvalidArgument("nothing in " + options.data_dir + " says where node " +
                                   std::to_string(identity.node_id) +
                                   " is reached: give --peer-url");
  }
  const Result<DetachingEntry> detaching =
      DetachingEntry::Plan(**engine, **log, SystemClock()->WallMs());
  if (!detaching.ok()) return detaching.status();
  const raft::Position at = {recovered.hard_state.term + 1, recovered.last_index + 2};
  // Or the node would take itself for one that this entry, or one before it, has removed.
  peer.added = at;
  raft::Membership alone;
  alone.voters = {identity.node_id};
  alone.peers = {peer};

  // From here until the entry is in the log, the node refuses to start.
  RETURN_IF_ERROR((*log)->PutRecord(kSeparatedRecord, std::to_string(at.index)));
  RETURN_IF_ERROR(engine::WriteOwn(options.data_dir, engine::Part::kNewCluster, ""));
  // Before it can lead: the members that it had must not follow it.
  RETURN_IF_ERROR((*directory)->EnterNewCluster());
  RETURN_IF_ERROR(RecordAddition(at, /*has_entered=*/true, log->get()));
  engine::LogWrite write;
  write.hard_state = raft::HardState{.term = at.term,
                                     .voted_for = identity.node_id,
                                     .commit_index = recovered.hard_state.commit_index};
  write.entries.push_back(detaching->Make({at.term, at.index - 1}, identity));
  // A node is loading, and contacts no shard, until it has applied what it knows to be committed.
  if (detaching->is_shard) write.hard_state->commit_index = at.index - 1;
  write.entries.push_back(
      {.term = at.term,
       .index = at.index,
       .type = raft::EntryType::kConfChange,
       .data = std::make_shared<const std::string>(raft::EncodeMembership(alone))});
  RETURN_IF_ERROR((*log)->Append(write));
  RETURN_IF_ERROR((*directory)->EndBackup());
  return options.data_dir + " is now a separate cluster: node " + std::to_string(identity.node_id) +
         " at " + peer.url + ", with the log up to entry " + std::to_string(recovered.last_index) +
         ".\nIts revisions and fencing tokens continue above all earlier ones.\n" +
         (detaching->wall_ms < detaching->last_wall_ms() ? kClockWarning : "") +
         "Start it, and let other nodes join it with empty directories. Stop the remaining nodes "
         "of its old cluster, or clients will see two histories." +
         (detaching->is_shard ? kDetachedAdvice : "");
}

}  // namespace metastore::replica
