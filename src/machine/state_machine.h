// StateMachine: applies committed entries to the engine, in log order, each batch once. From the
// same log every replica computes the same bytes: time and chance come from the entry, and
// nothing that changes it looks at the node's own configuration or clock. apply role.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "base/unwind.h"
#include "commands/core/command_spec.h"
#include "commands/run/route.h"
#include "commands/scripting.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "machine/batch.h"
#include "machine/command_totals.h"
#include "machine/contention.h"
#include "machine/divergence.h"
#include "machine/early_messages.h"
#include "machine/feature.h"
#include "machine/item_check.h"
#include "machine/logged_reads.h"
#include "machine/proposal.h"
#include "machine/reply_keeper.h"
#include "machine/topology.h"
#include "machine/verdicts/script_gate.h"
#include "raft/types.h"
#include "resp/refusal.h"

namespace metastore::replica {

// The place of a node's session in the replicated state.
struct SessionState {
  uint64_t incarnation = 0;
  uint64_t seq = 0;  // the last one applied
  // The node was removed. Added again it has another disk as a rule, whose numbers say nothing
  // about this one's, so any other incarnation may follow. The same one may go on, though: a node
  // that was cut off can be removed and added again without hearing of it, and then hands over
  // anew what was applied before.
  bool ended = false;
  friend bool operator==(const SessionState&, const SessionState&) = default;
};

// Who belonged to the cluster when an entry was applied: part of the state, so that a snapshot
// carries the membership of its own index.
struct AppliedMembership {
  raft::Index index = 0;  // the entry that brought it; 0: the cluster was founded with it
  raft::Membership membership;

  // Whether the member that the entry `added` brought has left. Another one of the same id may have
  // been there before, whose end a new node meets in its log, and another may be there now.
  bool IsWithout(raft::NodeId id, raft::Position added) const;
};

class PresenceStatus;
class TrialTxn;

struct LaneReply {
  Lane lane = 0;
  BatchReply reply;
};

struct DryEntries {
  raft::NodeId node = 0;
  CommandFinder find_command = nullptr;
  std::vector<raft::Entry> entries;
  size_t unread_bytes = SIZE_MAX;  // of the first entry; the items before them are left out
  bool is_ahead = false;           // apply has not reached them
};

class StateMachine {
 public:
  // `node` and `incarnation` name this node's own session: its batches get replies. The clock only
  // tells how long their commands ran.
  StateMachine(engine::Engine* engine, raft::NodeId node, uint64_t incarnation,
               CommandFinder find_command, const Clock* clock = SystemClock());
  ~StateMachine();

  void set_lanes(ReplyKeeper::FindLane find_lane) { reply_keeper_.set_lanes(std::move(find_lane)); }
  void set_own_client_settings(const OwnClientSettings& settings) { own_clients_ = settings; }

  // Whether Sentinel's clients are told the ports for TLS.
  void set_master_by_tls(bool by_tls);
  // What this node's clients listen for.
  void set_interest(const engine::Interest* interest) {
    engine_->txn().events().set_interest(interest);
    engine_->txn().events().PublishMachineVersion(settings_.machine_version);
    contention_ = interest == nullptr ? nullptr : &interest->Shared<Contention>();
    if (interest == nullptr) return;
    for (Feature* feature : features_) feature->ShareWith(*interest);
  }

  // Without a referee, every script runs to its end, as if its verdict were a commit. With one,
  // Apply may throw unwind::Abandoned, after which only Reload on a new state may follow. `reads`
  // watches the read-only scripts of this node's transactions, and `read_commands` its other reads
  // in the log. Both may be null.
  void set_referee(Referee* referee, commands::ScriptWatcher* reads = nullptr,
                   commands::ScriptWatcher* read_commands = nullptr) {
    gate_.set_referee(referee, read_commands);
    scripting_.set_write_watcher(&gate_);
    scripting_.set_read_watcher(reads);
  }

  // `pace` is called before each batch and each group of its commands, with the number of bytes of
  // the entry that are still unread. It may wait.
  void set_pace(std::function<void(size_t unread_bytes)> pace) { pace_ = std::move(pace); }

  template <class F>
  F& feature() {
    return features_.Get<F>();
  }

  // Applies one entry into the engine's Txn; the effects are visible after Commit. The replies,
  // added to *replies, may leave before it if whoever reads behind them waits for it. CHECKs that
  // entries come in order and that every byte of them makes sense: a replica that skipped one would
  // differ from the others.
  void Apply(const raft::Entry& entry, std::vector<LaneReply>* replies);
  bool has_held_messages() const { return !early_.waiting.empty(); }
  // The last entry that is applied, or whose messages are published.
  raft::Index answered_index() const {
    return std::max(applied_.index,
                    early_.published.term == applied_.term ? early_.published.index : 0);
  }
  // These entries of one term hold only messages, and all voters have them (early_messages.h).
  void AddHeldMessages(std::vector<raft::Entry> entries);
  // Runs the next of those, if every entry before it is applied or published. Returns its messages,
  // which may be none, or null if it ran nothing. Earlier replies must have been delivered.
  std::shared_ptr<const engine::CommitEvents> PublishNext(std::vector<LaneReply>* replies);
  // The replies so far are their lanes' business now.
  void OnRepliesDelivered() { reply_keeper_.OnDelivered(); }
  // False only when it `may_wait` for no disk, and then nothing is visible yet (Engine::Commit).
  bool Commit(bool may_wait = true);
  // Has the effects so far written in the background (Engine::Stage). Commit makes them visible.
  void Stage();
  // What the last Commit tells beside the replies; null if nothing.
  std::shared_ptr<const engine::CommitEvents> TakeEvents() {
    return engine_->txn().events().Take(applied_.index);
  }
  // True: Commit before the next Apply. A database that gets a new physical prefix, or whose old
  // one is reclaimed, may not share a WriteBatch with other entries (types::FlushDatabase).
  bool must_commit() const { return host_.must_commit; }
  // Gathered since the last Commit.
  size_t uncommitted_bytes() const { return engine_->txn().bytes() + engine_->staged_bytes(); }
  size_t event_bytes() const { return engine_->txn().events().bytes(); }

  // The caller wants to answer this node's batch `seq` itself. True: it must, and Apply will give
  // no reply for it. False: the batch has been answered.
  bool Abandon(uint64_t seq);

  // Reads its own state anew, after the engine installed a snapshot.
  void Reload();
  // The events of such an installation: all keys may be others, and messages are missing.
  std::shared_ptr<const engine::CommitEvents> TakeReplacement() {
    engine_->txn().events().Replaced();
    return TakeEvents();
  }

  // The digests at multiples of kDigestInterval since the last call.
  std::vector<DigestPoint> TakeDigestPoints() { return std::exchange(digest_points_, {}); }

  raft::Position applied() const { return applied_; }
  const AppliedMembership& membership() const { return membership_; }
  const Topology& topology() const;
  const PresenceStatus& presence() const;  // any thread
  // The membership that the cluster was founded with, where none is known.
  void AdoptMembership(const raft::Membership& membership);
  // What is applied of this node's own session.
  uint64_t own_seq() const { return own_seq_; }
  // A later run of this node than the present one has written to the log.
  bool outlived() const { return outlived_; }
  uint64_t expired_keys() const { return statistics_.expired_keys; }
  uint64_t changes() const { return totals_.changes; }  // write commands that had an effect
  uint64_t expired_fields() const { return statistics_.expired_fields; }

  // An engine::DryRunner::Work.
  static void RunDry(const DryEntries& work, const engine::View& view,
                     const std::function<void()>& poll);

  // The position that an engine::kAppliedKey record holds (also of a checkpoint).
  static raft::Position DecodeApplied(std::string_view record);
  // What an engine::kMembershipKey record holds.
  static AppliedMembership DecodeMembership(std::string_view record);

 private:
  // Puts the applied index and the other records that each write batch needs into the Txn.
  void CompleteBatch();
  void ApplyEntry(const raft::Entry& entry, std::vector<LaneReply>* replies);
  void ApplySettings(const EntryReader& reader);
  void ApplyBatches(EntryReader* reader, std::vector<LaneReply>* replies);
  // `reply`: to this node's own session; to others null.
  void ApplyBatch(const BatchHeader& header, EntryReader* reader, BatchReply* reply);
  void RunItemsDry(EntryReader* reader, size_t unread_bytes, const std::function<void()>& poll);
  void Touch(raft::NodeId node);
  void EndSessionsOfStrangers();
  bool IsPast(const Drop& drop) const;
  // `own`: its client is connected to this node. A read changes nothing and runs there only.
  void RunItem(const Item& item, bool own, std::string* out);
  // `earlier_bytes`: the size of the replies before it in its transaction.
  void ApplyCommand(const Item& item, const commands::CommandSpec& spec, bool own,
                    size_t earlier_bytes, std::string* out);
  // The route of a command of the current entry. It can only read, unless the caller adds the Txn.
  commands::Route RouteOf(commands::Route::Kind kind, bool own, const commands::User* user);
  // The same for a read that only this node runs.
  commands::Route OwnReadRoute(const commands::User* user);
  void RunRead(const Item& item, const commands::CommandSpec& spec, const commands::User* user,
               size_t earlier_bytes, std::string* out);
  void RunWrite(const Item& item, const commands::CommandSpec& spec, bool own,
                const commands::User* user, std::string* out);

  // Replaces the reply that begins at `start` by the error.
  void Fail(const Status& status, size_t start, std::string* out);

  // This is in early_messages.cc. False: only Apply can run the batch.
  bool PublishBatch(const BatchHeader& header, bool own, EntryReader* reader, TrialTxn* txn,
                    BatchReply* reply);

  // These are in logged_reads.cc. The first sets deferred_ if it does not answer the read.
  void RunOrDefer(const Item& item, const commands::CommandSpec& spec, std::string* out);
  bool RunIfBrief(const Item& item, const commands::CommandSpec& spec, std::string* out);

  // These are in transactions.cc.
  uint32_t DatabasesOfCommandsWith(uint32_t flag, const Item& transaction) const;  // as bits
  void RunTransaction(const Item& item, bool own, std::string* out);
  bool WatchesHold(std::string_view keys);
  // After an error, all commands are rolled back.
  Status RunQueuedCommands(std::string_view items, bool own, resp::Writer& reply);
  // Whether all replicas run this read of the current transaction.
  bool IsSharedRead(const commands::CommandSpec& spec) const;
  void RunSharedRead(const Item& item, const commands::CommandSpec& spec, bool own,
                     const commands::User* user, std::string* out);

  // These are in prefixed_commands.cc.
  void RunPrefixed(const Item& item, const commands::CommandSpec& spec, bool own,
                   size_t earlier_bytes, std::string* out);
  // RunTransaction, after the transaction's guards if it has any.
  void RunGuardedTransaction(const Item& transaction, bool own, std::string* out);
  // If not, the error is appended to *out.
  bool ConditionHolds(const Item& item, const commands::CommandSpec& spec, std::string* out);
  // For a new token, `run` appends the reply to *out and returns whether to store it.
  template <class Run>
  void RunOnce(const Item& once, uint64_t fingerprint, std::string* out, Run run);
  void RunStoredRead(const Item& item, const commands::CommandSpec& spec, bool own,
                     size_t earlier_bytes, std::string* out);

  engine::Engine* const engine_;
  const raft::NodeId node_;
  const uint64_t incarnation_;
  const CommandFinder find_command_;
  const Clock* const clock_;
  commands::Scripting scripting_;
  ScriptGate gate_;
  // Of this node's own reads in the log. They must not draw from the entry's chance: other replicas
  // skip them, and the writes behind them would draw something else there.
  Random read_seeds_;
  raft::NodeId batch_node_ = 0;
  Contention* contention_ = nullptr;
  BriefRead brief_read_;
  size_t logged_reply_bytes_ = 0;  // of the batch
  ReadTimeShare read_time_;
  std::unique_ptr<engine::View> deferred_;

  raft::Position applied_;
  int64_t entry_time_ms_ = 0;
  engine::EntrySettings settings_;
  CommandTotals totals_;
  bool storing_reply_ = false;                // the running command is under ONCE
  Status write_status_;                       // of the last write under ONCE
  bool shares_reads_ = false;                 // a transaction of state machine 12 is running
  Status reached_limit_;                      // by one of its commands
  types::Lookups lookups_;                    // of the current item
  resp::Cause refusal_ = resp::Cause::kNone;  // the last one of the current item
  AppliedMembership membership_;
  bool membership_dirty_ = false;
  std::map<raft::NodeId, SessionState> sessions_;
  std::vector<raft::NodeId> touched_sessions_;
  uint64_t own_seq_ = 0;
  bool outlived_ = false;
  std::set<uint64_t> abandoned_;  // of this node's session, not applied
  EarlyMessages early_;
  bool was_published_ = false;  // the current batch
  bool dirty_ = false;
  std::vector<DigestPoint> digest_points_;
  Item item_;                // reused
  uint64_t idle_polls_ = 0;  // the changes that only say when a consumer was seen
  std::function<void(size_t)> pace_;
  std::function<void(EntryReader*)> dry_run_;  // replaces ApplyBatches
  ReplyKeeper reply_keeper_;
  OwnClientSettings own_clients_;
  std::string unsent_;  // replies of other nodes' commands go here and are forgotten
  NodeStatistics statistics_;
  const FeatureSet features_ = MakeFeatures();
  Host host_;
};

}  // namespace metastore::replica
