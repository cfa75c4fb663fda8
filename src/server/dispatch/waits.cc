#include "server/dispatch/waits.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "commands/core/errors.h"
#include "machine/space_limit.h"
#include "replica/catch_up.h"
#include "resp/writer.h"
#include "server/dispatch/batch_replies.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/executor.h"

namespace metastore::server {
namespace {

// A library may repeat a whole pipeline after LOADING or a closed connection, and a shared
// connection has other callers.
bool IsAlone(const Session& session) {
  return !session.pipeline.has_effect() && session.replies.slot_count() == 1;
}

bool IsStrandedWorker(const Server& server, const Session& session) {
  return server.was_cut_off && session.kind() == SessionKind::kResp && IsAlone(session);
}

}  // namespace

using commands::Args;
using replica::BatchOutcome;

Waits::Waits(Server* server, const TurnClock* turn, LoopSessions* sessions, Executor* executor,
             Batches* batches, PresenceReporter* reporter, RequestRead request_read)
    : server_(server),
      turn_(turn),
      sessions_(sessions),
      executor_(executor),
      batches_(batches),
      request_read_(std::move(request_read)),
      blocked_(&server->replica().interest()),
      queued_(server->replica().presence(), &server->queued_wait_ids, turn, batches, reporter,
              [this](Waiter* waiter, std::string_view reply) { OnLeftQueue(waiter, reply); }),
      streams_(server->replica().presence(),
               [this](Waiter* waiter) {
                 if (waiter->Is<waiting::Watching>()) to_try_.emplace(waiter->number, waiter);
               }),
      shapes_(&server->queued_wait_ids.stored_shapes) {}

Waiter* Waits::NewWaiter(Session* session, ReplySlot slot, const Command* command, Args args,
                         int64_t timeout_ms) {
  session->waiter = std::make_unique<Waiter>();
  Waiter* waiter = session->waiter.get();
  waiter->session = session;
  waiter->command = command;
  waiter->db = session->db;
  waiter->slot = std::move(slot);
  waiter->args.assign(args.begin(), args.end());
  waiter->number = next_number_++;
  constexpr int64_t kNsPerMs = 1'000'000;
  // A wait of centuries has no end.
  if (timeout_ms > 0 && timeout_ms < (INT64_MAX - turn_->boot_ns()) / kNsPerMs) {
    waiter->deadline_ns = turn_->boot_ns() + timeout_ms * kNsPerMs;
    deadlines_.emplace(waiter->deadline_ns, waiter);
  }
  return waiter;
}

const Waiter* Waits::Begin(Session* session, const Command* command,
                           const commands::Blocking& blocking, int64_t timeout_ms, Args args,
                           bool track) {
  Waiter* waiter = NewWaiter(session, session->replies.AddSlot(), command, args, timeout_ms);
  waiter->blocking = &blocking;
  waiter->track = track;
  if (queued_.Accepts(*command->spec, args)) {
    waiter->state = waiting::Unqueued{};
    shapes_.Add(waiter, args);
    AlignTimeout(waiter, timeout_ms);
  }
  if (blocking.lock != nullptr) waiter->args.emplace_back(blocking.lock->keep_place);
  waiter->keys = commands::KeysWaitedFor(blocking, *command->spec, args);
  // Each argument is a string of its own, and each key the name of a queue, too.
  constexpr uint64_t kStringBytes = 64;
  constexpr uint64_t kQueueBytes = 256;
  waiter->bytes = ArgumentBytes(args) + args.size() * kStringBytes + waiter->shape.size();
  for (const std::string& key : waiter->keys) waiter->bytes += 2 * key.size() + kQueueBytes;
  session->usage.standing_bytes.Add(waiter->bytes);
  blocked_.Add(waiter);
  claims_.Add(waiter, args, turn_->boot_ns());
  if (!MayRenew(*waiter)) return waiter;
  waiter->state = waiting::Untried{};
  to_renew_.emplace(waiter->number, waiter);
  return nullptr;
}

// Workers that time out together poll again together, and so share their log entries or their read
// requests. Redis, too, lets a timeout run up to 100 ms late.
void Waits::AlignTimeout(Waiter* waiter, int64_t timeout_ms) {
  if (waiter->deadline_ns == 0 || timeout_ms < 100 || !shapes_.HasTimedOut(*waiter)) return;
  const int64_t step_ns = timeout_ms < 1000 ? 10'000'000 : 100'000'000;
  if (static_cast<int64_t>(server_->blocked_clients.load()) < kManyBlockedClients ||
      waiter->deadline_ns > INT64_MAX - step_ns) {
    return;
  }
  deadlines_.erase({waiter->deadline_ns, waiter});
  waiter->deadline_ns = (waiter->deadline_ns + step_ns - 1) / step_ns * step_ns;
  deadlines_.emplace(waiter->deadline_ns, waiter);
}

bool Waits::MayRenew(const Waiter& waiter) {
  const bool needs_memory = (waiter.command->spec->flags & commands::kDenyOom) != 0;
  if (needs_memory && server_->replica().space_limit().out_of_memory) return false;
  return !waiter.shape.empty() && queued_.MayRenew(waiter);
}

// A renewal stands for a try that finds nothing, so it has to be as linearizable as a read.
void Waits::RenewWaits() {
  if (server_->replica().MayReadNow()) return RenewWaitsBefore(next_number_);
  if (to_renew_.rbegin()->first < unasked_from_) return;
  unasked_from_ = next_number_;
  renewal_reads_.emplace(request_read_(), unasked_from_);
}

void Waits::Handle(const replica::ReadPermission& permission) {
  if (permission.logs_time || permission.busy != nullptr) return;
  const auto read = renewal_reads_.extract(permission.ticket);
  if (read.empty()) return;
  if (permission.granted) return RenewWaitsBefore(read.mapped());
  const resp::Refusal refusal = replica::WithActualCause(resp::kWriteTimedOut, server_->replica());
  while (!to_renew_.empty() && to_renew_.begin()->first < read.mapped()) {
    Answer(to_renew_.begin()->second->session, refusal);
  }
}

void Waits::RenewWaitsBefore(uint64_t end) {
  while (!to_renew_.empty() && to_renew_.begin()->first < end) {
    Waiter* waiter = to_renew_.extract(to_renew_.begin()).mapped();
    // A wait that is renewed must not overtake one that has to be tried.
    if (waiter->end != Waiter::End::kNone || !to_try_.empty() || !queued_.Renew(waiter)) {
      TryAfterAll(waiter);
    } else {
      Block(waiter, {});
    }
  }
}

// No try may begin for a client that is gone, or that CLIENT UNBLOCK has released.
void Waits::TryAfterAll(Waiter* waiter) {
  waiter->state = waiting::Untried{};
  if (waiter->session->usage.blocked || waiter->end == Waiter::End::kInputEnded) {
    waiter->state = waiting::Unqueued{};
    Block(waiter, {});
    return AwaitNextTry(waiter, /*stale=*/false);
  }
  to_try_.emplace(waiter->number, waiter);
}

void Waits::CountAsBlocked(Session* session) {
  session->usage.blocked = true;
  server_->blocked_clients.fetch_add(1);
}

void Waits::Block(Waiter* waiter, std::string_view reply) {
  Session* session = waiter->session;
  if (session->usage.blocked) return;
  // Though a BLMOVE that may not wait, in a transaction, replies the null of a string.
  waiter->timeout_reply = session->protocol == 2 ? "*-1\r\n" : "_\r\n";
  if (waiter->for_lock()) waiter->timeout_reply = reply;
  CountAsBlocked(session);
}

bool Waits::AnswerIfRead(Session* session) {
  const std::string_view reply = streams_.ReplyFor(*session->waiter);
  if (reply.empty()) return false;
  Answer(session, reply);
  return true;
}

std::optional<replica::WaitRequest> Waits::BeginTry(Session* session, Args args) {
  Waiter* waiter = session->waiter.get();
  if (waiter->Is<waiting::Untried>()) waiter->state = waiting::Unqueued{};
  if (waiter->Is<waiting::Unqueued>() && !queued_.Open(waiter)) blocked_.MakeLocal(waiter);
  if (waiter->wait_id() == 0) return std::nullopt;
  return shapes_.RequestFor(*waiter, args);
}

bool Waits::TryEnded(Session* session, BatchOutcome outcome, std::string_view reply,
                     ReplySlot* slot) {
  Waiter* waiter = session->waiter.get();
  CHECK(waiter->in_flight());
  if (waiter->Is<waiting::Orphaned>()) {
    session->waiter.reset();
    return true;
  }
  const bool joining = waiter->Is<waiting::Joining>();
  const bool queued = joining && reply.empty();
  if (joining && !queued) {
    outcome == BatchOutcome::kUnknown ? queued_.Abandon(waiter) : queued_.Remove(waiter);
  }
  if (joining && outcome == BatchOutcome::kApplied && reply == replica::kUnknownShapeReply) {
    shapes_.OnLost(*waiter);
    TryAfterAll(waiter);
    return true;
  }
  if (joining && outcome == BatchOutcome::kApplied) shapes_.OnTryEnded(*waiter, queued);
  const bool may_wait = waiter->end != Waiter::End::kNone || !batches_->IsOutdated(*session);
  if (outcome == BatchOutcome::kNotApplied && session->usage.blocked && may_wait) {
    // There is no leader for the moment. The client has been waiting before and does not mind.
    AwaitNextTry(waiter, /*stale=*/true);
    return true;
  }
  if (outcome == BatchOutcome::kNotApplied && !waiter->for_lock() &&
      IsStrandedWorker(*server_, *session)) {
    Answer(session, reply);
    return true;
  }
  if (outcome != BatchOutcome::kApplied || !(queued || commands::FoundNothing(reply))) {
    *slot = End(session, reply);
    return false;
  }
  Block(waiter, reply);
  if (queued) {
    queued_.OnQueued(waiter);
    return true;
  }
  // The queues have refused it, and key events were not watched during this try.
  if (joining) blocked_.MakeLocal(waiter);
  AwaitNextTry(waiter, joining || std::get<waiting::Trying>(waiter->state).stale);
  return true;
}

void Waits::AwaitNextTry(Waiter* waiter, bool stale) {
  if (waiter->is_local()) waiter->state = waiting::Watching{};
  if (waiter->end != Waiter::End::kNone) {
    Stop(waiter, waiter->end);
  } else if (waiter->Is<waiting::Unqueued>() || !streams_.ReplyFor(*waiter).empty()) {
    to_try_.emplace(waiter->number, waiter);
  } else if (stale) {
    blocked_.TouchKeysOf(*waiter);
  }
}

bool Waits::TryEnded(Session* session, const engine::View& view, Args args, std::string_view reply,
                     ReplySlot* slot) {
  Waiter& waiter = *session->waiter;
  if (!session->usage.blocked && commands::FoundNothing(reply)) {
    waiter.other_args = commands::ArgsToWaitWith(*waiter.blocking, view, waiter.db, args);
    if (session->kind() == SessionKind::kResp) streams_.Add(&waiter);
  }
  return TryEnded(session, BatchOutcome::kApplied, reply, slot);
}

void Waits::Answer(Session* session, const resp::Refusal& refusal, std::string_view reply) {
  session->pipeline.RefuseWritesAfter(refusal);
  std::string owned(reply);  // it may be the waiter's
  if (IsStrandedWorker(*server_, *session)) [[unlikely]] {
    if (refusal.is_cluster_down()) owned = resp::kWorkerCutOff.Reply();
    // A closed connection says the same, and is what a worker sees when Redis crashes.
    if (refusal.cause == resp::Cause::kUnknownOutcome) return Abandon(session);
  }
  if (session->waiter->for_lock()) LeaveLockQueue(*session->waiter);
  End(session, owned).Fill(std::string_view(owned));
  sessions_->MarkDirty(session);
}

void Waits::Abandon(Session* session) {
  if (session->waiter->for_lock()) LeaveLockQueue(*session->waiter);
  session->replies.Abandon(End(session, /*reply=*/""));
  session->close_after_reply = true;
  sessions_->MarkDirty(session);
}

void Waits::EndDismissed(Waiter* waiter) {
  Session* session = waiter->session;
  const bool is_alone = IsAlone(*session);
  if (!is_alone && waiter->Is<CopiesWait>()) return Answer(session, waiter->timeout_reply);
  if (waiter->end == Waiter::End::kCutOff) return Answer(session, kWaitCutOff);
  if (is_alone) return Abandon(session);
  Answer(session, resp::PartialPipeline(session->pipeline.dismissal()));
}

void Waits::LeaveLockQueue(const Waiter& waiter) {
  Session* session = waiter.session;
  // A client that this node sends away may be waiting in the same place through another.
  if (session->is_dismissed() && !session->signals.kill_requested) return;
  const auto& [command, subcommand] = waiter.blocking->lock->leave;
  const std::string_view args[] = {command, subcommand, waiter.keys[0], waiter.lock_owner()};
  session->usage.argument_bytes = ArgumentBytes(args);
  batches_->Add(args, {session, session->replies.AddSlot(/*drop=*/true),
                       waiter.command->parent->FindSubcommand(subcommand)});
}

void Waits::Stop(Waiter* waiter, Waiter::End end) {
  if (waiter->in_flight() || waiter->Is<waiting::Untried>()) {
    // A timeout must not hide that the client is gone, or TryAfterAll would pop an element for it.
    if (waiter->end != Waiter::End::kInputEnded) waiter->end = end;
    return;
  }
  waiter->end = end;
  if (end == Waiter::End::kTimeout && waiter->Is<waiting::Queued>()) {
    shapes_.OnTimeout(*waiter);
    // Each XREADGROUP is a write, because it records when its consumer was seen.
    if (!waiter->blocking->needs_key && shapes_.IsRepeated(*waiter)) return queued_.Rest(waiter);
  }
  if (waiter->wait_id() != 0) return queued_.Leave(waiter);
  if (end == Waiter::End::kInputEnded) return;
  if (end == Waiter::End::kClosing || end == Waiter::End::kCutOff) return EndDismissed(waiter);
  Answer(waiter->session,
         end == Waiter::End::kError ? kUnblockedError : std::string_view(waiter->timeout_reply));
}

void Waits::OnLeftQueue(Waiter* waiter, std::string_view reply) {
  if (!reply.empty()) return Answer(waiter->session, reply);
  AwaitNextTry(waiter, /*stale=*/false);
}

void Waits::Refuse(Session* session, const Status& why) {
  std::string line;
  resp::Writer writer(&line, session->protocol);
  commands::WriteError(why, writer);
  // Others may have what it was to get.
  blocked_.TouchKeysOf(*session->waiter);
  Answer(session, line);
}

ReplySlot Waits::End(Session* session, std::string_view reply) {
  Waiter& waiter = *session->waiter;
  const bool has_run = !reply.empty() && !commands::FoundNothing(reply) &&
                       (!reply.starts_with('-') ||
                        resp::Refusal::OfCode(reply).cause == resp::Cause::kUnknownOutcome);
  if (has_run && waiter.command->spec->handler.write != nullptr) session->pipeline.OnEffect();
  const std::vector<std::string_view> args(waiter.args.begin(), waiter.args.end());
  executor_->Count(*session, *waiter.command, args, reply, waiter.ran_ns);
  executor_->CountLookups(waiter.lookups);
  CHECK_EQ(waiter.wait_id(), 0u);
  Unlist(session->waiter.get());
  session->usage.blocked = false;
  session->usage.standing_bytes.Add(-waiter.bytes);
  return std::move(std::exchange(session->waiter, nullptr)->slot);
}

void Waits::Unlist(Waiter* waiter) {
  to_try_.erase(waiter->number);
  to_renew_.erase(waiter->number);
  claims_.Remove(*waiter);
  for_copies_.erase(waiter->number);
  deadlines_.erase({waiter->deadline_ns, waiter});
  streams_.Remove(*waiter);
  blocked_.Remove(waiter);
  if (waiter->session->usage.blocked) server_->blocked_clients.fetch_sub(1);
}

int64_t Waits::next_deadline_ns() const {
  return std::min({deadlines_.empty() ? INT64_MAX : deadlines_.begin()->first,
                   blocked_.next_refresh_ns(), queued_.next_deadline_ns(),
                   claims_.next_deadline_ns()});
}

void Waits::EndOfTurn() {
  const int64_t now_ns = turn_->boot_ns();
  blocked_.RefreshLockWaiters(now_ns);
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_ns) {
    Stop(deadlines_.extract(deadlines_.begin()).value().second, Waiter::End::kTimeout);
  }
  if (!to_renew_.empty()) RenewWaits();
  if (now_ns >= claims_.next_deadline_ns()) WakeClaimers();
  queued_.EndOfTurn();
}

void Waits::WakeClaimers() {
  const std::unique_ptr<engine::View> view = server_->replica().NewView();
  for (Waiter* waiter : claims_.TakeDue(*view, executor_->jobs().threads(), turn_->boot_ns())) {
    if (waiter->in_flight() || waiter->Is<waiting::Untried>()) continue;
    // Leaving the queue is followed by another try.
    waiter->wait_id() != 0 ? queued_.Leave(waiter) : blocked_.TouchKeysOf(*waiter);
  }
}

std::vector<Waiter*> Waits::TakeReady() {
  if (!blocked_.any_touched() && to_try_.empty()) return {};
  if (server_->pause_mode() != PauseMode::kNone) return {};
  std::vector<Waiter*> ready;
  if (blocked_.any_touched()) {
    ready = blocked_.TakeReady(*server_->replica().NewView(), executor_->jobs().threads());
  }
  for (const auto& [number, waiter] : std::exchange(to_try_, {})) {
    if (waiter->in_flight()) continue;  // A key event has made it ready, too.
    if (waiter->Is<waiting::Untried>() && waiter->end == Waiter::End::kInputEnded) {
      TryAfterAll(waiter);
      continue;
    }
    if (waiter->is_local()) waiter->state = waiting::Trying{};
    ready.push_back(waiter);
  }
  return ready;
}

void Waits::Unblock(Session* session) {
  const auto end = static_cast<Waiter::End>(session->signals.unblock_requested.exchange(0));
  if (end != Waiter::End::kNone) Stop(session, end);
}

void Waits::Close(Session* session) {
  pipelined_.erase(session);
  Waiter* waiter = session->waiter.get();
  if (waiter == nullptr) return;
  if (waiter->for_lock()) LeaveLockQueue(*waiter);
  // The cancellation must not overtake a try that is still in the open batch.
  if (waiter->Is<waiting::Joining>()) batches_->Flush();
  const bool in_flight = waiter->in_flight();
  if (waiter->wait_id() != 0) queued_.Abandon(waiter);
  Unlist(waiter);
  // A try that is in flight stands, like a reply that Redis has sent to a client that is gone.
  waiter->state = waiting::Orphaned{};
  if (!in_flight) session->waiter.reset();
}

}  // namespace metastore::server
