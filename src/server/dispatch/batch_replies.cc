#include "server/dispatch/batch_replies.h"

#include <algorithm>
#include <memory>
#include <unordered_map>
#include <utility>

#include "base/check.h"
#include "machine/reply_keeper.h"
#include "replica/catch_up.h"
#include "resp/value.h"
#include "resp/writer.h"
#include "server/dispatch/late_writes.h"
#include "server/dispatch/reads.h"

namespace metastore::server {
namespace {

using replica::BatchOutcome;
using resp::Cause;
using resp::Refusal;

constexpr std::string_view kExecArgs[] = {"EXEC"};

// The reply, with the parts that are on disk in place of their placeholders.
OutputBuffer WithSpilledParts(const replica::BatchReply& batch, std::string_view reply,
                              bool is_transaction) {
  OutputBuffer parts;
  std::string_view rest = reply;
  const bool has_elements = is_transaction && EnterReplies(&rest);
  parts.Append(reply.substr(0, reply.size() - rest.size()));
  while (!rest.empty()) {
    const std::string_view value =
        has_elements ? resp::TakeEncoded(&rest) : std::exchange(rest, {});
    const auto spilled = replica::FindSpilled(batch, value);
    for (const std::shared_ptr<const SpilledBytes>& part : spilled) parts.Append(part);
    if (spilled.empty()) parts.Append(value);
  }
  return parts;
}

// Whether a reply to this target means that a write has or may have been applied.
bool Writes(const Batches::Batch& batch, const Batches::Target& target) {
  return !target.read && !IsTry(*target.session, target.slot) &&
         (batch.is_write || (target.command->spec->flags & commands::kWrite) != 0);
}

}  // namespace

void BatchReplies::Handle(replica::BatchReply& reply, int64_t now_ns) {
  Batches::Batch& batch = batches_->Find(reply.ticket);
  if (batches_->Settle(&batch, reply.outcome)) return;
  executor_->CountCalls(reply.script_calls);
  const size_t count = batch.targets.size();
  const bool applied = reply.outcome == BatchOutcome::kApplied;
  if (applied && reply.ends.size() != count) {
    // ACL LOAD submits a command for each user, and takes the reply of the first.
    CHECK(count == 1 && batch.targets[0].command->spec->handler.local != nullptr);
    reply.bytes.resize(reply.ends[0].at);
    reply.slow.clear();
  }
  Refusal failure;
  if (!applied) {
    failure = reply.outcome == BatchOutcome::kNotApplied ? resp::kWriteTimedOut : resp::kNoAnswer;
    failure = replica::WithActualCause(failure, *replica_);
    reply.bytes = failure.Reply();
  } else if (!batch.is_write && count == 1) {
    // Another thread or shard has answered, and did not know whether this node is only behind.
    if (const Refusal asked = Refusal::OfReply(reply.bytes); asked.cause == Cause::kNoQuorum) {
      reply.bytes = replica::WithActualCause(asked, *replica_).Reply();
      reply.ends[0].at = reply.bytes.size();
    }
  }
  if (const auto on_answer = std::exchange(batch.on_answer, nullptr)) {
    batches_->Answered(batch.targets[0]);
    batches_->Answered(&batch);
    return on_answer(reply.bytes);
  }
  const int64_t elapsed_ns = std::max<int64_t>(0, now_ns - batch.start_ns);
  applied ? HandleApplied(batch, reply, elapsed_ns)
          : HandleFailed(batch, reply, failure, elapsed_ns);
  if (batch.is_write) executor_->CountWrites(count, elapsed_ns);
  batches_->Answered(&batch);
}

void BatchReplies::HandleApplied(Batches::Batch& batch, replica::BatchReply& reply,
                                 int64_t elapsed_ns) {
  for (replica::BatchReply::Slow& slow : reply.slow) {
    const Batches::Target& target = batch.targets[slow.item];
    if (IsTry(*target.session, target.slot)) continue;
    executor_->AddToLogs(*target.session, std::move(slow.command));
  }
  std::string* const whole = batch.targets.size() == 1 ? &reply.bytes : nullptr;
  size_t begin = 0;
  auto view = reply.views.begin();
  auto next_end = reply.ends.begin();
  for (Batches::Target& target : batch.targets) {
    Session* session = target.session;
    const replica::BatchReply::End& end = *next_end++;
    CHECK_GE(end.at, begin);
    CHECK_LE(end.at, reply.bytes.size());
    std::string_view bytes(reply.bytes.data() + begin, end.at - begin);
    begin = end.at;
    const bool has_own_reply = target.reply != nullptr && bytes.starts_with('*');
    if (has_own_reply) bytes = *target.reply;
    if (end.routed == replica::Routed::kDeferred) {
      Defer(&target, bytes, std::move(*view++));
    } else if (end.routed == replica::Routed::kHeld) [[unlikely]] {
      router_->Hold(std::move(target), bytes, batch.start_ns);
    } else if (end.routed == replica::Routed::kMoved) [[unlikely]] {
      batches_->Answered(target);
      Refuse(target, reply, router_->slots().Redirect(*session, end.slot).message(), Cause::kNone);
    } else {
      if (Writes(batch, target)) session->pipeline.OnEffect();
      if (IsTry(*session, target.slot)) {
        Waits::TryTook(session, end.ns);
        session->waiter->lookups = end.lookups;
      } else {
        executor_->CountLogged(target, &end, bytes, elapsed_ns);
      }
      batches_->Answered(target);
      session->NoteRefusal(end.refusal);
      if (end.wakes && !bytes.empty()) presence_->AwaitRounds(session);
      Answer(target, reply, bytes, batch.is_write ? Cause::kNone : Refusal::OfCode(bytes).cause,
             has_own_reply ? nullptr : whole);
    }
  }
}

void BatchReplies::HandleFailed(Batches::Batch& batch, const replica::BatchReply& reply,
                                const Refusal& failure, int64_t elapsed_ns) {
  const bool is_not_applied = reply.outcome == BatchOutcome::kNotApplied;
  // "Not applied" has to cover a client's later commands, so it cannot be told that while some are
  // in another batch.
  std::unordered_map<const Session*, uint32_t> unanswered;
  for (const Batches::Target& target : batch.targets) ++unanswered[target.session];
  for (Batches::Target& target : batch.targets) {
    Session* session = target.session;
    const Refusal* refusal = &failure;
    if (is_not_applied) {
      if (session->pipeline.Predates(replica_->intake().absences)) refusal = &WasAway(*session);
      if (session->in_flight.in_log > unanswered[session]--) refusal = &resp::kNoAnswer;
    } else if (Writes(batch, target)) {
      session->pipeline.OnEffect();
    }
    const std::string bytes = refusal->Reply();
    if (!IsTry(*session, target.slot)) executor_->CountLogged(target, nullptr, bytes, elapsed_ns);
    batches_->Answered(target);
    Answer(target, reply, bytes, refusal->cause);
  }
}

void BatchReplies::Defer(Batches::Target* target, std::string_view item,
                         std::shared_ptr<const engine::View> view) {
  replica::Item logged;
  CHECK_OK(TakeItem(&item, &logged));
  auto own = std::make_unique<QueuedRead::Own>();
  own->view = std::move(view);
  commands::Args args = logged.args;
  if ((target->command->spec->flags & commands::kExecutes) != 0) {
    own->transaction = std::move(target->reads);
    args = kExecArgs;
  } else if (target->reads != nullptr) {
    args = target->reads->at(0).args;
  }
  // Its keys have been remembered at its place in the log.
  QueuedRead read = {target->session, std::move(target->slot), target->command,
                     logged.db,       logged.protocol,         /*track=*/false};
  read.own = std::move(own);
  reads_->AddDeferred(std::move(read), args);
  batches_->Answered(*target);
}

void BatchReplies::GiveUp(Batches::Target target, const Refusal& refusal) {
  replica::BatchReply batch;
  batch.outcome = BatchOutcome::kNotApplied;
  Refuse(target, batch, refusal.Line(), refusal.cause);
}

void BatchReplies::Refuse(Batches::Target& target, const replica::BatchReply& batch,
                          std::string_view error, Cause cause) {
  std::string line;
  resp::Writer(&line, 2).Error(error);
  if (!IsTry(*target.session, target.slot))
    executor_->CountRejected(*target.session, *target.command, line);
  Answer(target, batch, line, cause);
}

void BatchReplies::Answer(Batches::Target& target, const replica::BatchReply& batch,
                          std::string_view reply, Cause cause, std::string* whole) {
  Session* session = target.session;
  if (IsTry(*session, target.slot) &&
      waits_->TryEnded(session, batch.outcome, reply, &target.slot)) {
    if (session->waiter == nullptr) return;
    session->replies.ReleasePushes();
    sessions_->MarkDirty(session);
    return;
  }
  if (cause != Cause::kNone) session->pipeline.RefuseWritesAfter({cause});
  if (session->closed()) return;
  if (session->transaction == nullptr || !session->transaction->ExecutesAt(target.slot.number())) {
    return Fill(target, batch, reply, whole);
  }
  // The batch may be gone by the time that the local commands have run.
  const auto exec = std::make_shared<Batches::Target>(
      Batches::Target{session, std::move(target.slot), target.command, false, target.queued});
  const auto parts = std::make_shared<replica::BatchReply>();
  parts->spilled = batch.spilled;
  executor_->FinishTransaction(
      session, exec->slot.number(), reply,
      [this, exec, parts](std::string joined) { Fill(*exec, *parts, joined, &joined); });
}

void BatchReplies::Fill(Batches::Target& target, const replica::BatchReply& batch,
                        std::string_view reply, std::string* whole) {
  Session* session = target.session;
  if (!batch.spilled.empty()) {
    std::move(target.slot).Fill(WithSpilledParts(batch, reply, !target.queued.empty()));
  } else if (whole != nullptr && reply.size() >= OutputBuffer::kMoveBytes) {
    std::move(target.slot).Fill(std::move(*whole));
  } else {
    std::move(target.slot).Fill(reply);
  }
  sessions_->MarkDirty(session);
}

}  // namespace metastore::server
