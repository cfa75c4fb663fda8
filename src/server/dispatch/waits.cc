#include "server/dispatch/waits.h"

#include <memory>
#include <utility>

#include "commands/core/errors.h"
#include "commands/stream_arguments.h"
#include "commands/streams/stream_handlers.h"
#include "resp/writer.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/executor.h"

namespace metastore::server {

using commands::Args;
using replica::BatchOutcome;

Waits::Waits(Server* server, const TurnClock* turn, LoopSessions* sessions, Executor* executor,
             Batches* batches, PresenceReporter* reporter)
    : server_(server),
      turn_(turn),
      sessions_(sessions),
      executor_(executor),
      batches_(batches),
      blocked_(&server->replica().interest()),
      queued_(&server->queued_wait_ids, turn, batches, reporter,
              [this](Waiter* waiter, std::string_view reply) { OnLeftQueue(waiter, reply); }),
      streams_(server->replica().presence(), [this](Waiter* waiter) {
        if (!waiter->under_way) to_requeue_.emplace(waiter->number, waiter);
      }) {}

const Waiter& Waits::Begin(Session* session, const Command* command,
                           const commands::Blocking& blocking, int64_t timeout_ms, Args args,
                           bool track) {
  auto waiter = std::make_unique<Waiter>();
  waiter->session = session;
  waiter->command = command;
  waiter->blocking = &blocking;
  waiter->db = session->db;
  waiter->protocol = session->protocol;
  waiter->slot = session->AddSlot();
  waiter->track = track;
  waiter->replicated = queued_.Accepts(*command->spec, args);
  waiter->args.assign(args.begin(), args.end());
  if (blocking.lock) waiter->args.emplace_back("QUEUE");
  waiter->keys = commands::KeysWaitedFor(blocking, *command->spec, args);
  // Each argument is a string of its own, and each key the name of a queue, too.
  constexpr uint64_t kStringBytes = 64;
  constexpr uint64_t kQueueBytes = 256;
  waiter->bytes = ArgumentBytes(args) + args.size() * kStringBytes;
  for (const std::string& key : waiter->keys) waiter->bytes += 2 * key.size() + kQueueBytes;
  waiter->deadline_ns = DeadlineOf(timeout_ms);
  Enter(std::move(waiter));
  if (blocking.needs_key && commands::FindReadOption(args, "CLAIM")) {
    claiming_.emplace(session->waiter->number, session->waiter.get());
  }
  return *session->waiter;
}

void Waits::Begin(Session* session, const Command* command, Args args, const CopiesWait& wait,
                  std::string reply) {
  auto waiter = std::make_unique<Waiter>();
  waiter->session = session;
  waiter->command = command;
  waiter->protocol = session->protocol;
  waiter->slot = session->AddSlot();
  waiter->args.assign(args.begin(), args.end());
  waiter->copies = wait;
  waiter->under_way = false;
  waiter->nothing = std::move(reply);
  waiter->deadline_ns = DeadlineOf(wait.timeout_ms);
  Enter(std::move(waiter));
  CountAsBlocked(session);
}

int64_t Waits::DeadlineOf(int64_t timeout_ms) const {
  constexpr int64_t kNsPerMs = 1'000'000;
  // A wait of centuries has no end.
  if (timeout_ms <= 0 || timeout_ms >= (INT64_MAX - turn_->boot_ns()) / kNsPerMs) return 0;
  return turn_->boot_ns() + timeout_ms * kNsPerMs;
}

void Waits::Enter(std::unique_ptr<Waiter> waiter) {
  Session* session = waiter->session;
  session->standing_bytes.Add(waiter->bytes);
  session->waiter = std::move(waiter);
  blocked_.Add(session->waiter.get());
}

void Waits::CountAsBlocked(Session* session) {
  session->blocked = true;
  server_->blocked_clients.fetch_add(1);
}

bool Waits::AnswerIfRead(Session* session) {
  const std::string_view reply = streams_.ReplyFor(*session->waiter);
  if (reply.empty()) return false;
  Answer(session, reply);
  return true;
}

uint64_t Waits::BeginTry(Session* session) {
  Waiter* waiter = session->waiter.get();
  if (waiter->replicated && !queued_.Open(waiter)) blocked_.MakeLocal(waiter);
  return waiter->wait_id;
}

bool Waits::TryEnded(Session* session, BatchOutcome outcome, std::string_view reply) {
  Waiter& waiter = *session->waiter;
  const bool queued = waiter.wait_id != 0 && reply.empty();
  const bool nothing = queued || commands::FoundNothing(reply);
  const bool applied = outcome == BatchOutcome::kApplied;
  waiter.under_way = false;
  if (session->closed()) {
    session->waiter.reset();
    return true;
  }
  if (waiter.wait_id != 0 && !queued) {
    outcome == BatchOutcome::kUnknown ? queued_.Abandon(&waiter) : queued_.OnNotQueued(&waiter);
  }
  if (waiter.replicated && nothing && !queued) {
    blocked_.MakeLocal(&waiter);
    waiter.again = true;
  }
  const bool first = std::exchange(waiter.first_try, false);
  if (applied && nothing) {
    if (first) {
      // Though a BLMOVE that may not wait, in a transaction, replies the null of a string.
      waiter.nothing = waiter.protocol == 2 ? "*-1\r\n" : "_\r\n";
      if (waiter.for_lock()) waiter.nothing = reply;
      CountAsBlocked(session);
    }
  } else if (outcome == BatchOutcome::kNotApplied && !first) {
    // There is no leader for the moment. The client has been waiting before and does not mind.
    waiter.again = true;
  } else {
    End(session, reply);
    return false;
  }
  if (queued) {
    queued_.OnQueued(&waiter);
  } else if (waiter.end != Waiter::End::kNone) {
    Stop(&waiter, waiter.end);
  } else if (waiter.replicated || !streams_.ReplyFor(waiter).empty()) {
    to_requeue_.emplace(waiter.number, &waiter);
  } else if (std::exchange(waiter.again, false)) {
    blocked_.TouchKeysOf(waiter);
  }
  return true;
}

bool Waits::TryEnded(Session* session, const engine::View& view, Args args,
                     std::string_view reply) {
  Waiter& waiter = *session->waiter;
  if (waiter.first_try) {
    waiter.other_args = commands::ArgsToWaitWith(*waiter.blocking, view, waiter.db, args);
    if (commands::FoundNothing(reply) && session->kind() == SessionKind::kResp)
      streams_.Add(&waiter);
  }
  return TryEnded(session, BatchOutcome::kApplied, reply);
}

void Waits::Answer(Session* session, std::string_view reply) {
  const std::string owned(reply);  // it may be the waiter's
  const uint64_t slot = session->waiter->slot;
  if (session->waiter->for_lock()) LeaveLockQueue(*session->waiter);
  End(session, owned);
  session->Fill(slot, std::string_view(owned));
  sessions_->MarkDirty(session);
}

void Waits::LeaveLockQueue(const Waiter& waiter) {
  const std::string_view args[] = {"LOCK", "CANCEL", waiter.keys[0], waiter.lock_owner()};
  Session* session = waiter.session;
  session->argument_bytes = ArgumentBytes(args);
  batches_->Add(args, {session, session->AddSlot(/*drop=*/true),
                       waiter.command->parent->FindSubcommand(args[1]), std::size(args)});
}

void Waits::Stop(Waiter* waiter, Waiter::End end) {
  waiter->end = end;
  if (waiter->under_way) return;
  if (waiter->wait_id != 0) return queued_.Leave(waiter);
  if (end == Waiter::End::kInputEnded) return;
  Answer(waiter->session,
         end == Waiter::End::kError ? kUnblockedError : std::string_view(waiter->nothing));
}

void Waits::OnLeftQueue(Waiter* waiter, std::string_view reply) {
  if (!reply.empty()) return Answer(waiter->session, reply);
  if (waiter->end != Waiter::End::kNone) return Stop(waiter, waiter->end);
  to_requeue_.emplace(waiter->number, waiter);
}

void Waits::Refuse(Session* session, const Status& why) {
  std::string line;
  resp::Writer writer(&line, session->waiter->protocol);
  commands::WriteError(why, writer);
  // Others may have what it was to get.
  blocked_.TouchKeysOf(*session->waiter);
  Answer(session, line);
}

void Waits::TryTook(Session* session, int64_t ns) { session->waiter->ran_ns += ns; }

void Waits::End(Session* session, std::string_view reply) {
  const Waiter& waiter = *session->waiter;
  const std::vector<std::string_view> args(waiter.args.begin(), waiter.args.end());
  executor_->Count(*session, *waiter.command, args, reply, waiter.ran_ns);
  CHECK_EQ(waiter.wait_id, 0u);
  Unlist(waiter);
  blocked_.Remove(session->waiter.get());
  if (session->blocked) server_->blocked_clients.fetch_sub(1);
  session->blocked = false;
  session->standing_bytes.Add(-session->waiter->bytes);
  session->waiter.reset();
}

void Waits::Unlist(const Waiter& waiter) {
  to_requeue_.erase(waiter.number);
  claiming_.erase(waiter.number);
  streams_.Remove(waiter);
}

void Waits::EndOfTurn() {
  const int64_t now_ns = turn_->boot_ns();
  blocked_.RefreshLockWaiters(now_ns);
  if (now_ns >= blocked_.next_look_ns()) {
    const replica::ReplicaInfo info = server_->replica().Info();
    for (Waiter* waiter : blocked_.TakeWaitersForCopies(now_ns)) {
      waiter->nothing.clear();
      resp::Writer writer(&waiter->nothing, waiter->protocol);
      waiter->copies->WriteReply(info, writer);
      if (waiter->copies->Reached(info)) Answer(waiter->session, waiter->nothing);
    }
  }
  for (Waiter* waiter : blocked_.TakeExpired(now_ns)) Stop(waiter, Waiter::End::kTimeout);
  if (!claiming_.empty() && now_ns >= poll_claims_at_ns_) PollClaims();
  queued_.EndOfTurn();
}

void Waits::PollClaims() {
  const std::unique_ptr<engine::View> view = server_->replica().NewView();
  for (const auto& [number, waiter] : claiming_) {
    if (waiter->under_way || waiter->end != Waiter::End::kNone) continue;
    const std::vector<std::string_view> args(waiter->args.begin(), waiter->args.end());
    if (!commands::MayClaim(*view, waiter->db, args)) continue;
    // Leaving the queue is followed by another try.
    waiter->wait_id != 0 ? queued_.Leave(waiter) : blocked_.TouchKeysOf(*waiter);
  }
  poll_claims_at_ns_ = server_->clock().BootNs() + kClaimPollNs;
}

std::vector<Waiter*> Waits::TakeReady() {
  if (!blocked_.any_touched() && to_requeue_.empty()) return {};
  if (server_->pause_mode() != PauseMode::kNone) return {};
  std::unique_ptr<engine::View> view;
  std::vector<Waiter*> ready = blocked_.TakeReady([this, &view]() -> const engine::View& {
    view = server_->replica().NewView();
    return *view;
  });
  for (const auto& [number, waiter] : std::exchange(to_requeue_, {})) {
    if (!std::exchange(waiter->under_way, true)) ready.push_back(waiter);
  }
  return ready;
}

void Waits::Unblock(Session* session) {
  const auto end = static_cast<Waiter::End>(session->unblock_requested.exchange(0));
  if (session->waiter == nullptr || end == Waiter::End::kNone) return;
  Stop(session->waiter.get(), end);
}

void Waits::Close(Session* session) {
  if (session->waiter == nullptr) return;
  if (session->waiter->for_lock()) LeaveLockQueue(*session->waiter);
  if (session->waiter->wait_id != 0) queued_.Abandon(session->waiter.get());
  Unlist(*session->waiter);
  blocked_.Remove(session->waiter.get());
  if (session->blocked) server_->blocked_clients.fetch_sub(1);
  // A try that is in flight stands, like a reply that Redis has sent to a client that is gone.
  if (!session->waiter->under_way) session->waiter.reset();
}

}  // namespace metastore::server
