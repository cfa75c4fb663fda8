#include "replica/recovery.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "base/log.h"
#include "disk/damage.h"
#include "disk/layout.h"
#include "engine/checkpoint_record.h"
#include "engine/core/system_keys.h"
#include "engine/live_state.h"
#include "machine/state_machine.h"
#include "replica/peers/known_peers.h"

namespace metastore::replica {
namespace {

void DescribeLog(const engine::LogStore& log, raft::Config* config) {
  config->membership = log.start_membership();
  config->hard_state = log.hard_state();
  config->log_start = log.start();
  config->last_index = log.last_index();
}

}  // namespace

Result<raft::SnapshotMetadata> DescribeCheckpoint(const std::string& directory) {
  Status failure(Code::kUnavailable, directory + " lacks an applied index or a membership");
  const auto record = engine::ReadCheckpointRecord(directory, engine::kAppliedKey, &failure);
  const auto members = engine::ReadCheckpointRecord(directory, engine::kMembershipKey, &failure);
  if (!record || !members) return failure;
  const raft::Position applied = StateMachine::DecodeApplied(*record);
  return raft::SnapshotMetadata{applied.index, applied.term,
                                StateMachine::DecodeMembership(*members).membership};
}

Result<std::unique_ptr<engine::LogStore>> OpenLog(engine::LogStoreOptions options) {
  Result<std::unique_ptr<engine::LogStore>> opened = Status::NotFound();
  const auto open = [&] { return (opened = engine::LogStore::Open(options)).status(); };
  const Status damage =
      engine::ConfirmDamage(engine::PathOf(options.directory, engine::Part::kLog), open);
  if (damage.code() != Code::kCorruption) return opened;
  const Result<std::string> live = engine::FindLiveState(options.directory);
  const Result<raft::SnapshotMetadata> flushed = live.ok() ? DescribeCheckpoint(*live) : damage;
  if (!flushed.ok()) return damage;
  log::warn("{}; trying the log after index {}, where the state ends", damage.message(),
            flushed->index);
  options.flushed = *flushed;
  if (open().code() != Code::kCorruption) return opened;
  return Status::Corruption(damage.message() +
                            ". The lost part may hold a vote, or entries that the state lacks");
}

Status RecoverLog(const engine::Engine& engine, engine::LogStore* log, raft::Config* config) {
  raft::Position applied;
  std::optional<std::string> record = engine.ReadFlushed(engine::kAppliedKey);
  if (record) applied = StateMachine::DecodeApplied(*record);
  if (applied.index > 0 && log->hard_state().term == 0) {
    return Status::Corruption("the state machine ends at index " + std::to_string(applied.index) +
                              " and the Raft log has no term: it is lost, and this node's votes "
                              "with it; restore this node from its peers");
  }
  bool in_log = applied.index <= log->last_index();
  if (in_log && applied.index > log->start().index) {
    Result<raft::Term> term = log->TermAt(applied.index);
    RETURN_IF_ERROR(term.status());
    // Entries that another leader left uncommitted, and the snapshot was to replace.
    in_log = *term == applied.term;
  }
  if (!in_log) {
    log::info("the snapshot at index {} was installed but not yet in the log", applied.index);
    engine::LogWrite write;
    raft::HardState hard_state = log->hard_state();
    hard_state.term = std::max(hard_state.term, applied.term);
    hard_state.commit_index = std::max(hard_state.commit_index, applied.index);
    if (hard_state.term != log->hard_state().term) hard_state.voted_for = raft::kNoNode;
    write.hard_state = hard_state;
    std::optional<std::string> membership = engine.ReadFlushed(engine::kMembershipKey);
    if (!membership) {
      return Status::Corruption("the state machine at index " + std::to_string(applied.index) +
                                " has no membership record");
    }
    write.snapshot = raft::SnapshotMetadata{applied.index, applied.term,
                                            StateMachine::DecodeMembership(*membership).membership};
    RETURN_IF_ERROR(log->Append(write));
  }
  if (applied.index < log->start().index) {
    return Status::Corruption("the state machine ends at index " + std::to_string(applied.index) +
                              " and the log begins after index " +
                              std::to_string(log->start().index) +
                              ": entries between them are lost; restore this node from its peers");
  }
  DescribeLog(*log, config);
  config->applied_index = applied.index;
  return Status::Ok();
}

void RecoverWithoutState(const engine::LogStore& log, raft::Config* config) {
  DescribeLog(log, config);
  config->applied_index = log.start().index;
  config->lacks_state = true;
}

raft::Membership KnownMembership(const engine::Engine& engine, const engine::LogStore& log) {
  raft::Position flushed;
  std::optional<std::string> applied = engine.ReadFlushed(engine::kAppliedKey);
  if (applied) flushed = StateMachine::DecodeApplied(*applied);
  Result<raft::Membership> later = log.LastMembershipAfter(flushed.index);
  if (later.ok()) return std::move(*later);
  std::optional<std::string> record = engine.ReadFlushed(engine::kMembershipKey);
  if (record) return StateMachine::DecodeMembership(*record).membership;
  return log.start_membership();
}

Status RecordAddition(raft::Position added, bool has_entered, engine::LogStore* log) {
  Status recorded;
  KnownPeersOptions options;
  options.put_record = [&](const std::string& name, const std::string& value) {
    recorded = log->PutRecord(name, value);
  };
  KnownPeers(std::move(options)).RecordAddition(added, has_entered);
  return recorded;
}

}  // namespace metastore::replica
