#include "server/dispatch/reads.h"

#include <algorithm>
#include <string>
#include <unordered_set>
#include <utility>

#include "base/check.h"
#include "engine/reads/disk_wait.h"
#include "replica/catch_up.h"
#include "replica/roles/apply_backlog.h"
#include "resp/refusal.h"
#include "resp/writer.h"
#include "server/dispatch/local_reads.h"

namespace metastore::server {
namespace {

using Place = QueuedRead::Place;

// What spare groups may keep of their memory.
constexpr size_t kSpareGroups = 8;
constexpr size_t kKeptGroupBytes = 256 << 10;
// A group that takes longer than this, plus a little for each read, leaves its other reads to later
// turns, so that a crowd that reads large values does not hold up the loop's other clients.
constexpr int64_t kMaxGroupNs = 20'000'000;
constexpr int64_t kOrdinaryReadNs = 200'000;

}  // namespace

Reads::Reads(Server* server, replica::Lane lane, const Settings* settings, const TurnClock* turn,
             LoopSessions* sessions, Waits* waits, Executor* executor, Batches* batches,
             const KnownSlots* slots)
    : server_(server),
      replica_(&server->replica()),
      lane_(lane),
      settings_(settings),
      turn_(turn),
      sessions_(sessions),
      waits_(waits),
      executor_(executor),
      batches_(batches),
      slots_(slots),
      streams_(&server->clock(), &executor->encoding_limits(), sessions, &server->stream_places,
               executor->jobs().threads(),
               [executor](const ReplyStream& stream) { executor->CountStream(stream); }),
      parked_(&streams_),
      seeds_(static_cast<uint64_t>(server->clock().BootNs()) + lane) {}

void Reads::Add(QueuedRead&& read, commands::Args args) {
  if (read.trial == 0) {
    read.max_staleness = AcceptedStaleness(*read.session, *read.command->spec, *settings_);
  } else {
    read.taken_ns = turn_->boot_ns();
    ++read.session->in_flight.trials;
    ++trials_;
  }
  read.seed = seeds_.Next();
  read.time_ticket = time_requested_ + 1;
  may_have_local_ |= read.max_staleness != kLinearizable;
  ++read.session->in_flight.reads_queued;
  ++reads_;
  next_.Add(std::move(read), args, turn_->boot_ns());
}

void Reads::AddDeferred(QueuedRead read, commands::Args args) {
  read.seed = seeds_.Next();
  ++read.session->in_flight.reads_queued;
  ++reads_;
  deferred_.Add(std::move(read), args, turn_->boot_ns());
}

void Reads::EndOfTurn() {
  if (reads_ == 0) return streams_.Resume(&executor_->uses(), parked_.want_places());
  // They precede the other reads of their sessions.
  if (!deferred_.empty()) Run(/*view=*/nullptr, std::exchange(deferred_, {}));
  const size_t added = next_.size();
  ReadGroup permitted;
  parked_.HoldTrials(parked_.trials() > 0 && server_->pause_mode() != PauseMode::kNone);
  parked_.Unpark(&next_, &permitted, turn_->boot_ns());
  if (!permitted.empty()) Run(replica_->NewView(), std::move(permitted));
  for (size_t i = added; i < next_.size(); ++i) {
    may_have_local_ |= next_.at(i).max_staleness != kLinearizable;
  }
  if (std::exchange(may_have_local_, false)) RunLocalReads();
  if (!next_.empty()) {
    if (replica_->MayReadNow()) {
      // Good for the reads that wait for permission too: they arrived earlier. Running them first
      // keeps what one client sees from going back.
      const std::shared_ptr<const engine::View> view = replica_->NewView();
      while (!waiting_.empty()) Run(view, TakeWaiting(waiting_.begin()));
      Run(view, TakeNext());
    } else {
      AskForPermission();
    }
  }
  if (time_wanted_ > time_requested_ && parked_.time_answered() == time_requested_) {
    replica_->LogTime(lane_, ++time_requested_);
  }
  streams_.Resume(&executor_->uses(), parked_.want_places());
}

ReadGroup Reads::TakeNext() {
  ReadGroup spare;
  if (!spare_groups_.empty()) {
    spare = std::move(spare_groups_.back());
    spare_groups_.pop_back();
  }
  return std::exchange(next_, std::move(spare));
}

void Reads::RunLocalReads() {
  using Verdict = LocalReadGate::Verdict;
  const LocalReadGate gate(*server_);
  const auto decide = [&gate](const QueuedRead& read) {
    const Session& session = *read.session;
    if (session.in_flight.reads_waiting > 0) return Verdict::kAskCluster;
    const Verdict verdict = gate.Decide(read.max_staleness);
    // A blocked client would try again at once, and a parked script must keep its job.
    const bool must_wait = IsTry(session, read.slot) || session.in_flight.reads_parked;
    return verdict == Verdict::kRefuse && must_wait ? Verdict::kAskCluster : verdict;
  };
  size_t served = 0;
  while (served < next_.size() && decide(next_.at(served)) == Verdict::kServe) ++served;
  if (served == next_.size()) return Run(server_->NewLocalView(), TakeNext());

  ReadGroup all = TakeNext();
  ReadGroup local;
  std::vector<QueuedRead> refused;
  std::unordered_set<const Session*> held;  // a client's reads keep their order
  for (size_t i = 0; i < all.size(); ++i) {
    QueuedRead& read = all.at(i);
    const Verdict verdict = held.contains(read.session) ? Verdict::kAskCluster : decide(read);
    if (verdict == Verdict::kRefuse) {
      refused.push_back(std::move(read));
      continue;
    }
    if (verdict == Verdict::kAskCluster) held.insert(read.session);
    all.GetArgs(i, &args_);
    (verdict == Verdict::kServe ? local : next_).Add(std::move(read), args_, all.start_ns());
  }
  Recycle(std::move(all));
  // These go first, because a large reply begins only when all earlier ones are complete.
  for (QueuedRead& read : refused) RefuseWith(read, kTooStale.ToStatus());
  if (!local.empty()) Run(server_->NewLocalView(), std::move(local));
}

void Reads::AskForPermission() {
  for (size_t i = 0; i < next_.size(); ++i) {
    --next_.at(i).session->in_flight.reads_queued;
    ++next_.at(i).session->in_flight.reads_waiting;
  }
  waiting_bytes_ += next_.counted_bytes();
  const uint64_t ticket = next_ticket_++;
  waiting_.push_back({ticket, TakeNext()});
  replica_->RequestRead(lane_, ticket);
}

ReadGroup Reads::TakeWaiting(std::deque<Waiting>::iterator waiting) {
  ReadGroup group = std::move(waiting->group);
  waiting_.erase(waiting);
  waiting_bytes_ -= group.counted_bytes();
  for (size_t i = 0; i < group.size(); ++i) {
    --group.at(i).session->in_flight.reads_waiting;
    ++group.at(i).session->in_flight.reads_queued;
  }
  return group;
}

// After a miss the read keeps waiting. The permission is repeated while apply stays busy.
bool Reads::MayOvertake(const replica::ReadPermission& permission, const engine::View& view,
                        const commands::CommandSpec& spec) {
  bool permitted = false;
  if (FromMemory([&] { permitted = permission.busy->Permits(view, spec, args_); }))
    return permitted;
  if (overtake_load_.running()) return false;
  overtake_load_.Start(executor_->jobs().threads(),
                       [replica = replica_, busy = permission.busy, &spec,
                        words = std::vector<std::string>(args_.begin(), args_.end())] {
                         const std::vector<std::string_view> args(words.begin(), words.end());
                         busy->Permits(*replica->NewView(), spec, args);
                       });
  return false;
}

void Reads::Overtake(const replica::ReadPermission& permission) {
  if (waiting_.empty()) return;
  const std::shared_ptr<const engine::View> view = replica_->NewView();
  std::unordered_set<const Session*> held;  // a client's reads keep their order
  ReadGroup permitted;
  for (auto it = waiting_.begin(); it != waiting_.end() && it->ticket <= permission.ticket;) {
    ReadGroup rest;
    for (size_t i = 0; i < it->group.size(); ++i) {
      QueuedRead& read = it->group.at(i);
      it->group.GetArgs(i, &args_);
      if (held.contains(read.session) || read.awaits_time || read.trial != 0 ||
          !MayOvertake(permission, *view, *read.command->spec)) {
        held.insert(read.session);
        rest.Add(std::move(read), args_, it->group.start_ns());
      } else {
        --read.session->in_flight.reads_waiting;
        ++read.session->in_flight.reads_queued;
        permitted.Add(std::move(read), args_, it->group.start_ns());
      }
    }
    it->group = std::move(rest);
    if (it->group.empty()) replica_->CancelRead(lane_, it->ticket);
    it = it->group.empty() ? waiting_.erase(it) : it + 1;
  }
  waiting_bytes_ -= permitted.counted_bytes();
  if (!permitted.empty()) Run(view, std::move(permitted));
}

void Reads::Handle(replica::ReadPermission permission) {
  if (permission.busy != nullptr) return Overtake(permission);
  if (permission.logs_time) {
    parked_.set_time_answered(permission.ticket);
    if (permission.granted) time_logged_ = permission.ticket;
    return;
  }
  // Groups that an earlier View has served are gone, and their permissions mean nothing.
  if (permission.granted) {
    std::shared_ptr<const engine::View> view;
    while (!waiting_.empty() && waiting_.front().ticket <= permission.ticket) {
      if (view == nullptr) view = replica_->NewView();
      Run(view, TakeWaiting(waiting_.begin()));
    }
    return;
  }
  const auto refused = std::find_if(
      waiting_.begin(), waiting_.end(),
      [&permission](const Waiting& waiting) { return waiting.ticket == permission.ticket; });
  if (refused != waiting_.end()) Refuse(TakeWaiting(refused));
}

void Reads::Run(const std::shared_ptr<const engine::View>& view, ReadGroup group) {
  int64_t before_ns = server_->clock().BootNs();
  executor_->uses().Begin(before_ns);
  const int64_t deferred_end_ns = before_ns + kStreamTurnNs;  // other clients get their turn then
  int64_t end_ns = before_ns + kMaxGroupNs;
  bool has_trials = false;
  for (size_t i = 0; i < group.size(); ++i) {
    QueuedRead& read = group.at(i);
    Session* session = read.session;
    group.GetArgs(i, &args_);
    if (read.trial != 0) [[unlikely]] {
      has_trials = true;
      ServeTrial(*view, read, before_ns >= end_ns && i > 0, &before_ns);
      continue;
    }
    if (session->closed()) {
      if (read.place == Place::kTaken) streams_.GivePlaceBack();
      Ended(session);
      continue;
    }
    if (ParkedReads::HoldsUp(read) || (read.is_deferred() && before_ns >= deferred_end_ns)) {
      executor_->jobs().LoadAhead(&group.at(i), args_, parked_.clients());
      parked_.Park(std::move(read), args_, turn_->boot_ns());
      continue;
    }
    if (before_ns >= end_ns && i > 0 && read.place == Place::kNone &&
        session->in_flight.job == nullptr) {
      if (read.postponed == 0) read.postponed = ++postponed_;
      parked_.Park(std::move(read), args_, turn_->boot_ns());
      continue;
    }
    end_ns += kOrdinaryReadNs;
    // The read may be moved elsewhere with its View before Serve returns.
    const std::shared_ptr<const engine::View> own = read.is_deferred() ? read.own->view : nullptr;
    if (!Serve(own != nullptr ? own : view, read, &before_ns)) AwaitTime(std::move(read));
  }
  if (has_trials) executor_->EndTrials();
  executor_->jobs().StartLoads();
  executor_->uses().Flush();
  executor_->TellMisses();
  executor_->CountReads(group.size(), std::max<int64_t>(0, before_ns - group.start_ns()));
  Recycle(std::move(group));
}

void Reads::AwaitTime(QueuedRead read) {
  if (read.awaits_time) return Refuse(read);  // the entry was not committed in time
  read.awaits_time = true;
  time_wanted_ = std::max(time_wanted_, read.time_ticket);
  parked_.Park(std::move(read), args_, turn_->boot_ns());
}

Status Reads::CheckSlots(const engine::SlotStates& states, const QueuedRead& read) const {
  const Transaction* const transaction = read.transaction();
  if (transaction == nullptr) return slots_->CheckRead(states, *read.session, *read.command, args_);
  for (size_t i = 0; i < transaction->size(); ++i) {
    const Transaction::Queued queued = transaction->at(i);
    RETURN_IF_ERROR(slots_->CheckRead(states, *read.session, *queued.command, queued.args));
  }
  return Status::Ok();
}

bool Reads::Serve(const std::shared_ptr<const engine::View>& view, QueuedRead& read,
                  int64_t* clock_ns) {
  Session* session = read.session;
  if (const engine::SlotStates* states = engine::SlotStatesOf(*view)) {
    if (const Status routed = CheckSlots(*states, read); !routed.ok()) {
      RefuseWith(read, routed, replica::BatchOutcome::kApplied);
      return true;
    }
  }
  executor_->Remember(read, *read.command, args_);
  // What a client that waits is replied may have to be dropped again.
  const bool is_try = IsTry(*session, read.slot);
  const bool direct = session->replies.IsFirst(read.slot) && !is_try;
  std::string scratch;
  std::string* out = direct ? session->replies.output().Tail() : &scratch;
  const size_t start = out->size();
  // After one entry the log decides, even if this node's clock is still ahead of it.
  const bool time_is_logged = read.awaits_time && read.time_ticket <= time_logged_;
  const int64_t job_ns = session->in_flight.job != nullptr ? session->in_flight.job->ran_ns() : 0;
  const Executor::Outcome outcome = read.place != Place::kNone
                                        ? Executor::Outcome::kLarge
                                        : executor_->Run(*view, read, args_, time_is_logged, out);
  // A read that waits must not keep the memory of its attempt.
  if (outcome != Executor::Outcome::kReplied && outcome != Executor::Outcome::kLater &&
      out->capacity() > 2 * start + OutputBuffer::kKeptBytes) {
    out->shrink_to_fit();
  }
  if (outcome == Executor::Outcome::kMetOverdue) return false;
  if (outcome == Executor::Outcome::kNeedsLog) {
    Batches::Target target = {session, std::move(read.slot), read.command};
    target.track = read.track;
    executor_->SubmitTransaction(std::move(target));
    Ended(session);
    return true;
  }
  if (outcome == Executor::Outcome::kLater) {
    Ended(session);
    return true;
  }
  if (outcome == Executor::Outcome::kInJob) {
    if (session->in_flight.job->is_cold()) ++read.cold_starts;
    parked_.Park(std::move(read), args_, turn_->boot_ns());
    // The connection may have held back earlier replies for this one.
    if (session->kind() == SessionKind::kResp) sessions_->MarkDirty(session);
    return true;
  }
  const int64_t start_ns = std::exchange(*clock_ns, server_->clock().BootNs());
  const int64_t ns = *clock_ns - start_ns + job_ns;
  if (is_try) Waits::TryTook(session, ns);
  if (outcome == Executor::Outcome::kLarge) {
    if (is_try) read.slot = waits_->End(session, /*reply=*/"");  // there is much for it
    read.ran_ns += is_try ? 0 : ns;
    read.timed |= is_try;
    ServeLarge(view, std::move(read));
    return true;
  }
  if (!is_try) executor_->Took(*session, *read.command, args_, ns, out->size() - start);
  if (is_try && waits_->TryEnded(session, *view, args_, scratch, &read.slot)) {
    Ended(session);
    return true;
  }
  const size_t reply_bytes = out->size() - start;
  CHECK_GT(reply_bytes, 0u);
  // A script can return any error of its own.
  if ((*out)[start] == '-' && (read.command->spec->categories & commands::kAclScripting) == 0) {
    session->pipeline.RefuseWritesAfter(
        resp::Refusal::OfCode(std::string_view(*out).substr(start)));
  }
  if (direct) {
    if (session->replies.Drops(read.slot)) out->erase(start).shrink_to_fit();
    session->replies.output().Appended();
    std::move(read.slot).EndInPlace();
  } else {
    std::move(read.slot).Fill(std::move(scratch));
  }
  sessions_->CountReply(session, reply_bytes);
  executor_->NotifyMisses(*view, read.db, *read.command, args_);
  sessions_->MarkDirty(session);
  Ended(session);
  return true;
}

void Reads::ServeLarge(const std::shared_ptr<const engine::View>& view, QueuedRead read) {
  Session* session = read.session;
  sessions_->MarkDirty(session);
  if (read.place == Place::kNone) {
    if (session->replies.Drops(read.slot)) {
      if (!read.timed) executor_->Took(*session, *read.command, args_, read.ran_ns, 0);
      std::move(read.slot).Skip();
      return Ended(session);
    }
    const bool has_place =
        session->replies.IsFirst(read.slot) && !parked_.want_places() && streams_.TakePlace();
    read.place = has_place ? Place::kTaken : Place::kWanted;
  }
  if (read.place == Place::kWanted) return parked_.Park(std::move(read), args_, turn_->boot_ns());
  CHECK(session->replies.IsFirst(read.slot));
  for (size_t i = 0; read.transaction() != nullptr && i < read.transaction()->size(); ++i) {
    const Transaction::Queued queued = read.transaction()->at(i);
    executor_->Remember(read, *queued.command, queued.args);
  }
  streams_.Begin(std::move(read), args_, view);
  Ended(session);
}

void Reads::Refuse(ReadGroup group) {
  for (size_t i = 0; i < group.size(); ++i) Refuse(group.at(i));
  Recycle(std::move(group));
}

void Reads::Refuse(QueuedRead& read) {
  const resp::Refusal& timeout = read.trial != 0 ? resp::kWriteTimedOut : resp::kReadTimedOut;
  RefuseWith(read, replica::WithActualCause(timeout, *replica_).ToStatus());
}

void Reads::RefuseWith(QueuedRead& read, const Status& why, replica::BatchOutcome outcome) {
  std::string error;
  resp::Writer(&error, 2).Error(why.message());
  Session* session = read.session;
  if (read.place == Place::kTaken) streams_.GivePlaceBack();
  session->in_flight.job.reset();
  const bool is_try = IsTry(*session, read.slot);
  if (!is_try) executor_->CountFailed(*session, *read.command, error);
  if ((read.command->spec->flags & commands::kExecutes) != 0 && read.transaction() == nullptr) {
    executor_->DropTransaction(session);
  }
  const bool goes_on = is_try && waits_->TryEnded(session, outcome, error, &read.slot);
  if (!goes_on && !session->closed()) {
    session->NoteRefusal(why);
    session->pipeline.RefuseWritesAfter(resp::Refusal::Of(why));
    std::move(read.slot).Fill(std::string_view(error));
    sessions_->MarkDirty(session);
  }
  read.trial != 0 ? TrialEnded(session) : Ended(session);
}

void Reads::Ended(Session* session) {
  --reads_;
  --session->in_flight.reads_queued;
  if (session->in_flight.has_logged_trial) [[unlikely]] {
    session->in_flight.has_logged_trial = session->has_reads();
  }
}

void Reads::Recycle(ReadGroup group) {
  if (spare_groups_.size() >= kSpareGroups || group.memory() > kKeptGroupBytes) return;
  group.Clear();
  spare_groups_.push_back(std::move(group));
}

}  // namespace metastore::server
