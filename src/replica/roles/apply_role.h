// ApplyRole: runs the state machine over what is committed and answers this node's clients from it.
//
// An answer does not wait for the commit to the engine: it is settled by the log. Who reads does,
// so nobody can miss what anybody was told. While nobody reads, several turns share a commit.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/os/thread.h"
#include "base/strand.h"
#include "base/thread_role.h"
#include "engine/engine.h"
#include "machine/state_machine.h"
#include "raft/types.h"
#include "replica/prefetch/prefetcher.h"
#include "replica/replica.h"
#include "replica/roles/apply_backlog.h"
#include "replica/scripts/supervisor.h"

namespace metastore::replica {

// Another thread than the role's own commits when this much is applied and not committed.
inline constexpr size_t kMaxHiddenBytes = 128 << 10;
// A commit takes less, unless the disk hangs. Who waits for one is an io loop, and does nothing
// else.
inline constexpr std::chrono::milliseconds kMaxShowWait(100);

// Called by whoever plays the role: must only hand the value over.
class ApplyOutputs {
 public:
  virtual ~ApplyOutputs() = default;
  virtual void Deliver(Lane lane, BatchReply reply) = 0;
  virtual void Deliver(Lane lane, ReadPermission permission) = 0;
  virtual void Deliver(const std::shared_ptr<const engine::CommitEvents>& events) = 0;
  // `own_seq`: of this node's session.
  virtual void OnApplied(raft::Position position, uint64_t own_seq) = 0;
  virtual void OnInstalled(const raft::SnapshotMetadata& snapshot, uint64_t own_seq) = 0;
  virtual void OnAppliedMembership(const AppliedMembership& membership) = 0;
  virtual void OnAppliedTopology(std::shared_ptr<const ClusterState> state) = 0;
  virtual void OnDigests(std::vector<DigestPoint> points) = 0;
};

struct ApplyRoleOptions {
  raft::NodeId node = 0;
  uint64_t incarnation = 0;
  std::string snapshot_directory;  // where a complete copy lies when Install is called
  bool master_by_tls = false;
  OwnClientSettings own_clients;
  CommandFinder find_command = nullptr;
  ScriptSupervisor* scripts = nullptr;  // null: scripts cannot be interrupted
  // Called by the role's thread after each turn.
  std::function<void()> after_turn;
};

class ApplyRole {
 public:
  ApplyRole(const ApplyRoleOptions& options, engine::Engine* engine, const Clock* clock,
            const engine::Interest* interest, ApplyOutputs* outputs);

  // --- main thread -----------------------------------------------------------------------------
  void Start(const std::vector<LaneSink*>& lanes);
  void Stop();  // when everything that waits is done and committed
  // Before Start. See StateMachine::AdoptMembership.
  void AdoptMembership(const raft::Membership& membership);
  AppliedMembership membership() const { return state_machine_.membership(); }
  std::shared_ptr<const ClusterState> MakeClusterState() const;

  // --- any thread ------------------------------------------------------------------------------
  const PresenceStatus& presence() const { return state_machine_.presence(); }
  Prefetcher& prefetcher() { return prefetcher_; }
  // How many batches this run has made: what is applied next holds none of its beyond them.
  void SetMade(uint64_t seq) { made_seq_.store(seq, std::memory_order_release); }
  // Entries, grants and answers are done after the next TryApply or Call.
  void Apply(std::vector<raft::Entry> entries);
  void PublishEarly(std::vector<raft::Entry> entries);  // see StateMachine::AddHeldMessages
  void GrantRead(raft::Index index, Lane lane, uint64_t ticket);
  void Abandon(uint64_t seq, Lane lane, BatchReply reply);
  void Install(const raft::SnapshotMetadata& snapshot);
  void SetOwnClientSettings(const OwnClientSettings& settings);

  // Commits what clients were answered and nobody can see yet. If another thread is at work or an
  // entry waits, it is done after that, and not yet on return. It never reads from the disk.
  void Show();
  // The same after the next TryApply or Call.
  void ShowSoon();
  // The same, and waits for who is at it, though not for long: the disk may hang. Then nobody waits
  // again before that commit.
  void AwaitShown(std::chrono::milliseconds at_most = kMaxShowWait);

  // Whether the role has been at its present work for so long that reads should not wait for it.
  bool IsSlow() const;
  // If so, lets the waiting reads of unrelated keys run. `sole_term` is the current term if no
  // other node can have any of the entries that are not shown, and otherwise 0.
  void ReleaseReads(raft::Term sole_term);

  // Applies what waits in this thread, if that is brief, reads have not been slow and nobody else
  // is at it. True: it did. An entry may still read from the disk, under the caller's DiskWait.
  bool TryApply() { return TryTurn(/*with_entries=*/true); }
  // The same, unless a committed entry waits. It never reads from the disk.
  bool TryPublish() { return TryTurn(/*with_entries=*/false); }
  // See StateMachine::answered_index. Any thread.
  raft::Index answered() const { return std::max(applied(), published_.load()); }
  // Has the role's thread do what waits.
  void Call() { strand_.CallIfWaiting(); }

  // The CPU time of the role's thread, which stands still while it waits for the disk. Between
  // Start and Stop.
  int64_t CpuNs();

  // Whoever has been answered finds that counted.
  raft::Index applied() const { return applied_.load(std::memory_order_acquire); }
  // What a View that is taken now shows.
  raft::Index shown() const { return shown_.load(std::memory_order_acquire); }
  // The loops have been given the events of the entries up to this one.
  raft::Index told() const { return told_.load(std::memory_order_acquire); }
  // A View that is taken now serves the reads whose read index is at most this.
  raft::Index readable() const {
    return options_.scripts == nullptr
               ? shown()
               : std::max(shown(), options_.scripts->log().readable_through());
  }
  // Time spent applying so far, which a replay would take again.
  int64_t busy_ns() const { return busy_ns_.load(std::memory_order_relaxed); }
  uint64_t changes() const { return changes_.load(std::memory_order_relaxed); }
  uint64_t expired_keys() const { return expired_keys_.load(std::memory_order_relaxed); }
  uint64_t expired_fields() const { return expired_fields_.load(std::memory_order_relaxed); }

 private:
  struct GrantTask {
    raft::Index index;
    Lane lane;
    uint64_t ticket;
  };
  struct AbandonTask {
    uint64_t seq;
    Lane lane;
    BatchReply reply;
  };
  struct ShowTask {};
  struct PublishTask {
    std::vector<raft::Entry> entries;
  };
  using Task = std::variant<std::vector<raft::Entry>, GrantTask, AbandonTask, ShowTask, PublishTask,
                            raft::SnapshotMetadata, std::function<void()>>;

  void Main();
  void AwaitRoomForEvents();
  bool TryTurn(bool with_entries);
  bool IsBrief(const Task& task) const;
  void Do(std::vector<Task>& tasks);
  void Do(std::vector<raft::Entry>& entries);
  void Do(GrantTask& grant) { grants_.push_back(grant); }
  void Do(AbandonTask& task);
  void Do(ShowTask&) { must_show_ = true; }
  void Do(PublishTask& task) { state_machine_.AddHeldMessages(std::move(task.entries)); }
  void Do(raft::SnapshotMetadata& snapshot);
  void Do(std::function<void()>& work);
  bool MustShowBefore(const raft::Entry& entry) const;
  void StageIfLarge();
  void FinishTurn();
  void PublishHeldMessages();
  void CheckOwnSession() const;
  void SetShown(raft::Index index);
  bool HasNews() const;
  void DeliverEvents(const std::shared_ptr<const engine::CommitEvents>& events);
  void DeliverReplies();
  void PublishUsers();
  void TellMembership();
  void TellTopology();

  const ApplyRoleOptions options_;
  engine::Engine* const engine_;
  const Clock* const clock_;
  ApplyOutputs* const outputs_;
  std::vector<LaneSink*> lanes_;
  Strand<Task> strand_;
  ApplyBacklog backlog_{options_.find_command};
  Prefetcher prefetcher_{engine_, options_.node, options_.find_command};
  os::Thread thread_;
  ThreadRole own_thread_;

  // The rest, but for the atomics, belongs to whoever plays the role.
  std::optional<ReadScripts::Watch> read_watch_;
  std::optional<ReadScripts::Watch> read_command_watch_;
  StateMachine state_machine_;
  std::vector<LaneReply> replies_;
  std::vector<GrantTask> grants_;
  bool must_show_ = false;  // the turn ends with a commit
  // An entry was left unfinished. Nothing is applied or committed until a snapshot is installed.
  bool abandoned_ = false;
  raft::Index told_membership_ = 0;
  uint64_t told_epoch_ = 0;
  size_t unawaited_event_bytes_ = 0;  // delivered since AwaitRoomForEvents
  std::atomic<raft::Index> published_{0};
  bool was_quick_ = true;  // the last turn

  std::atomic<uint64_t> made_seq_{UINT64_MAX};  // until it is told
  std::atomic<raft::Index> applied_{0};
  std::atomic<raft::Index> shown_{0};
  std::atomic<raft::Index> told_{0};
  Mutex shown_mutex_;  // held when shown_ changes
  CondVar shown_changed_;
  raft::Index hangs_at_ GUARDED_BY(shown_mutex_) = UINT64_MAX;  // shown_ when a wait was in vain
  std::atomic<bool> hides_{false};  // something was answered, and nobody was asked to show it
  std::atomic<uint64_t> changes_{0};
  std::atomic<uint64_t> expired_keys_{0};
  std::atomic<uint64_t> expired_fields_{0};
  std::atomic<int64_t> busy_ns_{0};
  std::atomic<int64_t> working_since_ns_{INT64_MAX};
  std::atomic<bool> stopping_{false};
};

}  // namespace metastore::replica
