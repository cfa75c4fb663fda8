#include "replica/roles/apply_role.h"

#include <pthread.h>

#include <algorithm>
#include <ctime>
#include <utility>

#include "base/check.h"
#include "base/last_words.h"
#include "base/log.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "base/unwind.h"
#include "engine/core/system_keys.h"
#include "machine/prefix.h"
#include "machine/presence/items.h"
#include "machine/shards/items.h"
#include "raft/mixed_copies.h"
#include "replica/roles/worker.h"

namespace metastore::replica {
namespace {

// One turn is committed at the latest when it has gathered this much.
constexpr size_t kMaxTurnBytes = 4 << 20;
// The role's own thread has a batch of this size written in the background.
constexpr size_t kStagedBytes = 64 << 10;
// All edits of a page in one batch become one row, so they are gathered for longer.
constexpr size_t kStagedEditBytes = 1 << 20;
// What another thread than the role's applies.
constexpr size_t kBriefBytes = 8 << 10;
constexpr size_t kBriefEventBytes = 64 << 10;  // until the role's thread waits for room again
constexpr size_t kBriefTransactionCommands = 8;
constexpr int64_t kBriefElements = 128;
constexpr int64_t kBriefNs = 1'000'000;
constexpr size_t kLoneCommandBytes = 2 << 10;
constexpr int64_t kSlowNs = 5'000'000;

// The I/O threads read the users as soon as a change is published, and must find them in memory.
void LoadUsers(const engine::Engine& engine, const engine::ChangedUsers& changed) {
  const std::string prefix(engine::kUserPrefix);
  const std::unique_ptr<engine::View> view = engine.NewView(0);
  std::string record;
  for (const auto& name : changed.names) view->Get(engine::Family::kSystem, prefix + name, &record);
  if (!changed.are_all) return;
  const auto it = view->NewIterator(engine::Family::kSystem, prefix, engine::PrefixEnd(prefix));
  it->Seek(prefix);
  while (it->Valid()) it->Next();
}

// A brief command may still meet a huge value, which only its running time reveals. SWAPDB is fast
// but excluded as dangerous: no entry may follow it before the commit.
bool IsBrief(const Item& item, CommandFinder find_command) {
  if (item.kind == shards::kResumeItem) return true;
  if (item.kind == ItemKind::kPresence) {
    const std::optional<PresenceReport> report = DecodeReport(item.args);
    return report && (report->op <= PresenceOp::kConfirm || report->op == PresenceOp::kRenew);
  }
  if (item.kind == ItemKind::kTransaction && item.args.size() == 2) {
    std::string_view items = item.args[1];
    Item inner;
    for (size_t i = 0; i < kBriefTransactionCommands && TakeItem(&items, &inner).ok(); ++i) {
      if (!IsBrief(inner, find_command)) return false;
    }
    return items.empty();
  }
  commands::Args args = item.args;
  if (item.kind == ItemKind::kWait) {
    const std::optional<WaitRequest> request = DecodeWaitRequest(item.args);
    if (!request || request->command.empty()) return false;
    args = request->command;
  } else if (item.kind != ItemKind::kWrite && item.kind != ItemKind::kRead) {
    return false;
  }
  const commands::CommandSpec* spec = SkipPrefixes(&args, find_command);
  const auto is_many = [](std::string_view arg) {
    int64_t count = 0;
    return ParseInt64(arg, &count) && count > kBriefElements;
  };
  if (spec != nullptr && spec->Has(commands::Trait::kTakesCount) && args.size() > 2 &&
      std::ranges::any_of(args.subspan(2), is_many)) {
    return false;
  }
  return spec != nullptr && (spec->categories & commands::kAclDangerous) == 0 &&
         ((spec->flags & commands::kFast) != 0 || spec->Has(commands::Trait::kBrief));
}

bool IsBrief(const raft::Entry& entry, CommandFinder find_command) {
  if (entry.type != raft::EntryType::kNormal) return false;
  if (entry.Data().empty()) return true;
  EntryReader reader(entry.Data());
  reader.ReadHeaderOrEnd();
  Item item;
  for (BatchHeader header; reader.NextBatch(&header).ok();) {
    while (reader.NextItem(&item).ok()) {
      if (!IsBrief(item, find_command)) return false;
    }
  }
  return true;
}

}  // namespace

ApplyRole::ApplyRole(const ApplyRoleOptions& options, engine::Engine* engine, const Clock* clock,
                     const engine::Interest* interest, ApplyOutputs* outputs)
    : options_(options),
      engine_(engine),
      clock_(clock),
      outputs_(outputs),
      state_machine_(engine, options.node, options.incarnation, options.find_command, clock) {
  state_machine_.set_lanes(
      [this](Lane lane) { return lane < lanes_.size() ? lanes_[lane] : nullptr; });
  state_machine_.set_interest(interest);
  state_machine_.set_pace([this](size_t unread_bytes) { prefetcher_.Reach(unread_bytes); });
  if (options.scripts != nullptr) {
    ReadScripts* const reads = &options.scripts->reads();
    state_machine_.set_referee(&options.scripts->log(),
                               &read_watch_.emplace(reads, RunKind::kScript),
                               &read_command_watch_.emplace(reads, RunKind::kCommand));
  }
  state_machine_.set_own_client_settings(options.own_clients);
  state_machine_.set_master_by_tls(options.master_by_tls);
  applied_.store(state_machine_.applied().index);
  shown_.store(state_machine_.applied().index);
  backlog_.OnShown(shown());
}

void ApplyRole::AdoptMembership(const raft::Membership& membership) {
  state_machine_.AdoptMembership(membership);
  told_membership_ = state_machine_.membership().index;
  told_epoch_ = state_machine_.topology().epoch;
}

void ApplyRole::Start(const std::vector<LaneSink*>& lanes) {
  lanes_ = lanes;
  thread_ = os::Thread([this] { Main(); });
}

void ApplyRole::Stop() {
  stopping_ = true;
  if (options_.scripts != nullptr) {
    options_.scripts->log().Abandon();
    read_watch_->Cancel();
    read_command_watch_->Cancel();
  }
  strand_.Close();
  thread_.Join();
}

int64_t ApplyRole::CpuNs() { return thread_.CpuNs(); }

void ApplyRole::Apply(std::vector<raft::Entry> entries) {
  if (options_.scripts != nullptr) options_.scripts->log().OnCommitted(entries, shown());
  backlog_.OnCommitted(entries);
  strand_.Add(std::move(entries));
}
void ApplyRole::PublishEarly(std::vector<raft::Entry> entries) {
  if (entries.back().index > applied() + kMaxEarlyEntries) return;
  strand_.Add(PublishTask{std::move(entries)});
}
void ApplyRole::GrantRead(raft::Index index, Lane lane, uint64_t ticket) {
  const bool overtakes_script = index > shown() && index <= readable();
  if (overtakes_script || (lane < lanes_.size() && !backlog_.OnGrant(index, lane, ticket))) {
    return outputs_->Deliver(lane, ReadPermission{ticket, true});
  }
  strand_.Add(GrantTask{index, lane, ticket});
}
void ApplyRole::Abandon(uint64_t seq, Lane lane, BatchReply reply) {
  strand_.Add(AbandonTask{seq, lane, std::move(reply)});
}
void ApplyRole::Install(const raft::SnapshotMetadata& snapshot) {
  // A script may be waiting for a verdict that the snapshot has replaced.
  if (options_.scripts != nullptr) options_.scripts->log().Abandon();
  strand_.Put(snapshot);
}
void ApplyRole::SetOwnClientSettings(const OwnClientSettings& settings) {
  strand_.Put([this, settings] { state_machine_.set_own_client_settings(settings); });
}

void ApplyRole::Main() {
  os::NameThread("apply");
  own_thread_.Bind();
  while (strand_.Await()) {
    strand_.Enter();
    AwaitRoomForEvents();  // of a turn that another thread had
    Do(strand_.TakeAll());
    AwaitRoomForEvents();
    strand_.Leave();
    options_.after_turn();
  }
  strand_.Enter();
  must_show_ = true;
  FinishTurn();
  strand_.Leave();
}

void ApplyRole::Show() {
  if (!hides_.load(std::memory_order_acquire)) return;
  ShowSoon();
  if (!TryTurn(/*with_entries=*/false)) Call();
}
void ApplyRole::ShowSoon() {
  if (hides_.exchange(false)) strand_.Add(ShowTask{});
}
void ApplyRole::AwaitShown(std::chrono::milliseconds at_most) {
  const raft::Index answered = applied();
  if (shown() >= answered) return;
  Show();
  const auto deadline = std::chrono::steady_clock::now() + at_most;
  MutexLock lock(shown_mutex_);
  while (shown() < answered && shown() != hangs_at_) {
    const raft::Index before = shown();
    if (!shown_changed_.WaitUntil(shown_mutex_, deadline)) hangs_at_ = before;
  }
}

bool ApplyRole::IsSlow() const {
  return clock_->BootNs() - kSlowNs >= working_since_ns_.load(std::memory_order_relaxed);
}

void ApplyRole::ReleaseReads(raft::Term sole_term) {
  if (const raft::Index through = readable(); through > shown()) {
    for (auto& [lane, permission] : backlog_.ReleaseThrough(through)) {
      outputs_->Deliver(lane, std::move(permission));
    }
  }
  if (!IsSlow()) return;
  // Asked after the grants are known: a reply sent before one of those reads must be visible.
  const auto observable = [&](raft::Term term) {
    return term == sole_term ? applied() : UINT64_MAX;
  };
  for (auto& [lane, permission] : backlog_.Release(observable))
    lanes_[lane]->Deliver(std::move(permission));
}

void ApplyRole::SetShown(raft::Index index) {
  {
    MutexLock lock(shown_mutex_);
    shown_.store(index, std::memory_order_release);
  }
  backlog_.OnShown(index);
  shown_changed_.NotifyAll();
}

// What loops make of events may be much more than they are: nothing more is applied until they have
// taken them. Another thread, which might be theirs, leaves the wait and all else to the role's.
void ApplyRole::AwaitRoomForEvents() {
  if (!own_thread_.IsHere()) return;
  if (std::exchange(unawaited_event_bytes_, 0) == 0) return;
  for (LaneSink* lane : lanes_) lane->AwaitRoomForEvents();
}

bool ApplyRole::TryTurn(bool with_entries) {
  size_t bytes = 0;
  return strand_.TryDo(
      [this, with_entries, &bytes](const Task& task) {
        if (const auto* entries = std::get_if<std::vector<raft::Entry>>(&task)) {
          if (!with_entries || prefetcher_.active()) return false;
          for (const raft::Entry& entry : *entries) bytes += entry.Size();
        }
        if (const auto* held = std::get_if<PublishTask>(&task)) {
          for (const raft::Entry& entry : held->entries) bytes += entry.Size();
        }
        return bytes <= kBriefBytes && unawaited_event_bytes_ < kBriefEventBytes && was_quick_ &&
               IsBrief(task);
      },
      [this](std::vector<Task>& tasks) { Do(tasks); });
}

bool ApplyRole::IsBrief(const Task& task) const {
  if (engine_->staged_bytes() > 0) return false;  // writing them may wait for the disk
  if (engine_->edit_bytes() > kMaxHiddenBytes) return false;
  if (const auto* entries = std::get_if<std::vector<raft::Entry>>(&task)) {
    return std::all_of(entries->begin(), entries->end(), [this](const raft::Entry& entry) {
      return replica::IsBrief(entry, options_.find_command);
    });
  }
  return std::holds_alternative<GrantTask>(task) || std::holds_alternative<AbandonTask>(task) ||
         std::holds_alternative<ShowTask>(task) || std::holds_alternative<PublishTask>(task);
}

void ApplyRole::Do(std::vector<Task>& tasks) {
  const int64_t began_ns = clock_->BootNs();
  working_since_ns_.store(began_ns, std::memory_order_relaxed);
  for (Task& task : tasks) {
    std::visit([this](auto& t) { Do(t); }, task);
  }
  FinishTurn();
  PublishHeldMessages();
  working_since_ns_.store(INT64_MAX, std::memory_order_relaxed);
  const int64_t took_ns = clock_->BootNs() - began_ns;
  was_quick_ = took_ns < kBriefNs;
  busy_ns_.store(busy_ns() + took_ns, std::memory_order_relaxed);
}

// Reads of keys that were just written would otherwise wait for a long entry. Under load, when
// entries and their effects are large, a commit for each would cost throughput. An entry that may
// write any key would delay all reads, so it always gets one.
bool ApplyRole::MustShowBefore(const raft::Entry& entry) const {
  if (state_machine_.applied().index == shown() || !own_thread_.IsHere()) return false;
  const bool is_quiet =
      std::min(entry.Size(), state_machine_.uncommitted_bytes()) <= kLoneCommandBytes;
  return is_quiet ? !replica::IsBrief(entry, options_.find_command)
                  : MayWriteAnyKey(entry, options_.find_command);
}

void ApplyRole::Do(std::vector<raft::Entry>& entries) {
  for (const raft::Entry& entry : entries) {
    if (abandoned_) return;
    if (MustShowBefore(entry)) {
      must_show_ = true;
      FinishTurn();
    }
    // Earlier entries are answered and shown before this one waits for the disk.
    if (prefetcher_.BeginEntry({&entry, std::to_address(entries.cend())})) {
      FinishTurn();
      AwaitRoomForEvents();
    }
    try {
      const engine::SlowReadListener::Scope listening(&prefetcher_);
      state_machine_.Apply(entry, &replies_);
    } catch (const unwind::Abandoned&) {
      log::info("leaving entry {} unfinished", entry.index);
      replies_.clear();
      abandoned_ = true;
      return;
    }
    CheckOwnSession();
    if (state_machine_.must_commit() || state_machine_.uncommitted_bytes() >= kMaxTurnBytes ||
        state_machine_.event_bytes() >= kMaxTurnBytes) {
      FinishTurn();
      AwaitRoomForEvents();
    } else if (entry.Size() > kLoneCommandBytes && !replies_.empty() && !HasNews()) {
      // These clients send their next commands while the following entries are applied.
      FinishTurn();
      AwaitRoomForEvents();
    } else if (&entry != &entries.back()) {
      StageIfLarge();
    } else if (own_thread_.IsHere() && entry.Size() <= kLoneCommandBytes) {
      // The next script would need this commit. After the replies, nobody waits for it.
      must_show_ |= MayWriteAnyKey(entry, options_.find_command);
    }
  }
}

// Before anybody is answered: the replies would be those to other commands.
void ApplyRole::CheckOwnSession() const {
  if (state_machine_.outlived()) {
    raft::StopForOldCopy("the log holds entries from a later run of this node");
  }
  if (state_machine_.own_seq() > made_seq_.load(std::memory_order_acquire)) {
    raft::StopForOldCopy("the log holds commands of this run of the node that it never accepted");
  }
}

void ApplyRole::Do(AbandonTask& task) {
  if (state_machine_.Abandon(task.seq)) outputs_->Deliver(task.lane, std::move(task.reply));
}

void ApplyRole::Do(std::function<void()>& work) {
  must_show_ = true;
  FinishTurn();
  work();
}

void ApplyRole::Do(raft::SnapshotMetadata& snapshot) {
  must_show_ = true;
  FinishTurn();
  log::info("installing the snapshot at index {}", snapshot.index);
  abandoned_ = false;
  if (options_.scripts != nullptr) options_.scripts->log().Resume();
  RetryWhileFull([this] { return engine_->Install(options_.snapshot_directory); }, stopping_);
  state_machine_.Reload();
  CheckOwnSession();
  CHECK_EQ(state_machine_.applied().index, snapshot.index);
  TellMembership();
  TellTopology();
  engine_->txn().events().TouchUsers();
  LoadUsers(*engine_, engine_->txn().events().touched_users());
  engine_->txn().events().PublishUsers();
  applied_.store(snapshot.index, std::memory_order_release);
  SetShown(snapshot.index);
  outputs_->Deliver(state_machine_.TakeReplacement());
  outputs_->OnInstalled(snapshot, state_machine_.own_seq());
}

// Whether what is applied tells others than those whose commands it ran. They look at once.
bool ApplyRole::HasNews() const {
  return state_machine_.must_commit() || engine_->txn().events().needs_commit() ||
         state_machine_.membership().index != told_membership_ ||
         state_machine_.topology().epoch != told_epoch_;
}

void ApplyRole::DeliverEvents(const std::shared_ptr<const engine::CommitEvents>& events) {
  if (events != nullptr) {
    unawaited_event_bytes_ += events->bytes();
    outputs_->Deliver(events);
  }
  told_.store(state_machine_.applied().index, std::memory_order_release);
}

void ApplyRole::DeliverReplies() {
  for (LaneReply& reply : replies_) outputs_->Deliver(reply.lane, std::move(reply.reply));
  replies_.clear();
  state_machine_.OnRepliesDelivered();
}

void ApplyRole::StageIfLarge() {
  // The prefetcher's Views cannot fill the caches with what staged batches may have changed.
  if (prefetcher_.active()) return;
  const size_t edits = engine_->edit_bytes();
  if (engine_->txn().bytes() - edits < kStagedBytes && edits < kStagedEditBytes) return;
  if (own_thread_.IsHere()) state_machine_.Stage();
}

// Another thread than the role's own does not wait for the disk.
void ApplyRole::FinishTurn() {
  if (abandoned_) return;
  const raft::Position now = state_machine_.applied();
  if (now.index != shown_.load(std::memory_order_relaxed)) {
    // A reply lets the next large request in, which must not meet the copies that a commit makes.
    const bool may_hide = !HasNews() && !MemoryBudget::HasLargeWrite();
    const size_t max_bytes = own_thread_.IsHere() ? kMaxTurnBytes : kMaxHiddenBytes;
    // On a slow disk, a request to show might have to wait for the reads of a later entry.
    const bool hides = may_hide && !must_show_ && grants_.empty() && !prefetcher_.active() &&
                       state_machine_.uncommitted_bytes() < max_bytes;
    // Who finds it applied must find that there is something to show.
    if (may_hide) hides_.store(hides, std::memory_order_release);
    // Before the replies: who has one finds it counted.
    applied_.store(now.index, std::memory_order_release);
    changes_.store(state_machine_.changes(), std::memory_order_relaxed);
    expired_keys_.store(state_machine_.expired_keys(), std::memory_order_relaxed);
    expired_fields_.store(state_machine_.expired_fields(), std::memory_order_relaxed);
    if (may_hide) {
      DeliverEvents(engine_->txn().events().TakeGathered(now.index));
      DeliverReplies();
    }
    if (hides) return StageIfLarge();
    if (!state_machine_.Commit(own_thread_.IsHere())) {
      strand_.Put([] {});  // which only the own thread does, and finishes this turn before
      return;
    }
    if (engine_->txn().events().touches_users()) PublishUsers();
    // Before anybody finds it shown: who begins to listen then need not hear of it.
    const std::shared_ptr<const engine::CommitEvents> events = state_machine_.TakeEvents();
    SetShown(now.index);
    TellTopology();
    DeliverEvents(events);
    DeliverReplies();
    outputs_->OnApplied(now, state_machine_.own_seq());
    TellMembership();
    std::vector<DigestPoint> points = state_machine_.TakeDigestPoints();
    if (!points.empty()) outputs_->OnDigests(std::move(points));
  }
  must_show_ = false;
  std::erase_if(grants_, [this, &now](const GrantTask& grant) {
    if (grant.index > now.index) return false;
    outputs_->Deliver(grant.lane, ReadPermission{grant.ticket, true});
    return true;
  });
}

void ApplyRole::PublishHeldMessages() {
  constexpr int kBriefEntries = 8;
  if (abandoned_ || !replies_.empty() || told() < applied()) return;
  published_.store(state_machine_.answered_index(), std::memory_order_release);
  const engine::Interest* const interest = engine_->txn().events().listeners();
  for (int entries = 0; state_machine_.has_held_messages(); ++entries) {
    // Another thread may be the one that sends the heartbeats.
    if (!own_thread_.IsHere() &&
        (entries == kBriefEntries || unawaited_event_bytes_ >= kBriefEventBytes ||
         (interest != nullptr && interest->HasPatterns()))) {
      return strand_.Put([] {});
    }
    const auto events = state_machine_.PublishNext(&replies_);
    if (events == nullptr) return;
    published_.store(state_machine_.answered_index(), std::memory_order_release);
    DeliverEvents(events->size() > 0 ? events : nullptr);
    DeliverReplies();
    AwaitRoomForEvents();
  }
}

// A node that is killed and starts again serves clients while it applies the end of its log once
// more. Meanwhile it must not let in who was let in before a change that it has told of.
void ApplyRole::PublishUsers() {
  RetryWhileFull([this] { return engine_->Flush(); }, stopping_);
  LoadUsers(*engine_, engine_->txn().events().touched_users());
  engine_->txn().events().PublishUsers();
}

void ApplyRole::TellMembership() {
  if (state_machine_.membership().index == told_membership_) return;
  told_membership_ = state_machine_.membership().index;
  outputs_->OnAppliedMembership(state_machine_.membership());
}

std::shared_ptr<const ClusterState> ApplyRole::MakeClusterState() const {
  auto state = std::make_shared<ClusterState>();
  state->topology = state_machine_.topology();
  state->membership = state_machine_.membership().membership;
  return state;
}

// To the clients as soon as it can be seen, and then to those who decide what is to be changed.
void ApplyRole::TellTopology() {
  if (state_machine_.topology().epoch == told_epoch_) return;
  told_epoch_ = state_machine_.topology().epoch;
  outputs_->OnAppliedTopology(MakeClusterState());
}

}  // namespace metastore::replica
