// A Replica without Raft: the real StateMachine on an engine in maps, and answers that come when
// the test says so, or at once. Each batch is one entry, and time stands still.
#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <initializer_list>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "commands/core/command_table.h"
#include "features/backup/node/control.h"
#include "machine/proposal.h"
#include "replica/failover.h"
#include "replica/jobs/board.h"
#include "replica/replica.h"

namespace metastore::test {

class FakeReplica : public replica::Replica, public backup::BackupControl {
 public:
  // `commands` is CommandTable::All() or TestCommands().
  explicit FakeReplica(const server::CommandTable* commands);
  ~FakeReplica() override;

  // --- what the test steers --------------------------------------------------------------------
  // Answer within Submit and RequestRead. The sinks then only hand over, as the real ones.
  bool at_once = false;
  bool syncs_are_quick = false;
  // Loops that are made from now on use the replicated wait queues and subscriber counts.
  bool has_presence = false;
  std::atomic<bool> may_read_now{true};
  backup::BackupInfo backup;  // what Summary returns
  std::atomic<bool> disk_nearly_full{false};
  // Of at_once: what the answers say.
  std::atomic<replica::BatchOutcome> outcome{replica::BatchOutcome::kApplied};

  // Moves the state machine's clock, as a slow command does.
  void SpendInApply(int64_t ms);

  // Of ReplicaInfo.
  raft::Index applied = 0;
  std::vector<raft::Index> copies;
  std::vector<replica::PeerInfo> peers;
  std::vector<replica::MembershipChange> changes;
  replica::ChangeResult change_result;

  size_t submitted() const { return batches_.size(); }  // and not answered
  uint64_t total_submitted() const { return total_submitted_; }
  size_t asked() const { return asked_.size(); }
  size_t views() const { return views_; }
  // Items of the batches that wait, in order, as "kind:NAME arg arg".
  std::vector<std::string> Waiting() const;
  // Applies the oldest batch, and answers it or not.
  void Apply();
  // A write of another node's client: no reply, but its events.
  void ApplyElsewhere(std::initializer_list<std::string_view> args, int db = 0);
  // Without a command, which TestCommands() lacks.
  void StoreUser(const commands::User& user);
  // Changes `copies`, and tells the loops.
  void SetCopies(std::vector<raft::Index> synced);
  // As after a commit of other nodes' commands, or of a snapshot.
  void Tell(const std::shared_ptr<const engine::CommitEvents>& events) override;
  replica::LaneSink* sink(replica::Lane lane) { return sinks_[lane]; }
  void ApplyAll();
  // Answers a batch without having applied it.
  void Refuse(size_t at, replica::BatchOutcome why);
  void Permit(bool granted);

  // --- Replica ---------------------------------------------------------------------------------
  void SetLane(replica::Lane lane, replica::LaneSink* sink) override;
  void Submit(replica::Lane lane, uint64_t ticket, std::string body, uint32_t count) override;
  void ChangeMembership(replica::MembershipChange change,
                        std::function<void(const replica::ChangeResult&)> done) override;
  void Reply(replica::Lane lane, uint64_t ticket, std::string_view encoded) override;
  bool MayReadNow() override { return may_read_now; }
  void RequestRead(replica::Lane lane, uint64_t ticket) override;
  void LogTime(replica::Lane lane, uint64_t ticket) override {
    sinks_[lane]->Deliver(replica::ReadPermission{ticket, true, /*logs_time=*/true});
  }
  std::unique_ptr<engine::View> NewView() const override;

  replica::ReplicaInfo Info() const override;
  engine::EngineStats EngineStats() const override { return {}; }
  bool DiskNearlyFull() const override { return disk_nearly_full; }
  bool SyncsAreQuick() const override { return syncs_are_quick; }
  void CancelRead(replica::Lane, uint64_t) override {}
  void SubmitWhenCurrent(replica::Lane, uint64_t, std::function<std::string()>) override {}
  void SubmitReload(replica::Lane, uint64_t) override {}
  void EndTurn(bool) override {}
  void AwaitShown() override {}
  bool ShowAnsweredWrites() override { return true; }
  void ChangeOptions(const replica::OptionChanges&) override {}
  replica::Failover& failover() override { return failover_; }
  const replica::PresenceStatus* presence() const override;
  replica::ScriptSupervisor* scripts() override { return nullptr; }
  replica::PeerCalls* peer_calls() override { return nullptr; }
  const replica::jobs::Board& job_board() const override { return job_board_; }

 private:
  struct Batch {
    replica::Lane lane = 0;
    uint64_t ticket = 0;
    std::string body = {};
    uint32_t count = 0;
    bool own = true;
  };
  struct State;

  replica::BatchReply RunAndTell(const Batch& batch);

  bool StartSave() override { return backup.started_ms == 0; }
  void SubmitSave(replica::Lane lane, uint64_t ticket) override { Reply(lane, ticket, "+OK\r\n"); }
  bool CancelSave() override { return false; }
  void BeginDownload(replica::Lane, uint64_t, std::weak_ptr<const void>) override {}
  void ContinueDownload(replica::Lane, uint64_t, std::weak_ptr<const void>) override {}
  backup::BackupInfo Summary() const override { return backup; }

  replica::Failover failover_;
  replica::jobs::Board job_board_;
  std::vector<replica::LaneSink*> sinks_;
  mutable std::mutex mutex_;
  mutable size_t views_ = 0;
  const std::unique_ptr<State> state_;  // under mutex_
  std::atomic<uint64_t> total_submitted_ = 0;
  std::deque<Batch> batches_;
  std::deque<std::pair<replica::Lane, uint64_t>> asked_;
};

}  // namespace metastore::test
