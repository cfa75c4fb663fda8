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

constexpr std::string_view kExecArgs[] = {"EXEC"};
const std::string kUnknownOutcomeReply = "-" + std::string(kUnknownOutcomeError) + "\r\n";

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

// For a command that was slow in the log, or had a large reply there.
void AddToLogs(Server* server, const Session& session, commands::SlowCommand command) {
  if (command.ns >= server->slow_log().threshold()) server->slow_log().Add(session, command);
  if (command.reply_bytes < server->large_replies().threshold()) return;
  command.ns = command.reply_bytes;
  server->large_replies().Add(session, std::move(command));
}

// For a reply that is a single value. Whoever timed out did not know whether the node is only
// behind.
void NameActualCause(const replica::Replica& replica, replica::BatchReply* reply) {
  const std::string_view line = reply->bytes;
  if (!line.starts_with("-CLUSTERDOWN ")) return;
  const std::string_view error = line.substr(1, line.find('\r') - 1);
  reply->bytes = "-" + replica::WithActualCause(error, replica.Info()) + "\r\n";
  if (!reply->ends.empty()) reply->ends[0].at = reply->bytes.size();
}

}  // namespace

void BatchReplies::Handle(replica::BatchReply reply) {
  Batches::Batch& batch = batches_->Find(reply.ticket);
  if (batches_->Settle(&batch, reply.outcome)) return;
  executor_->CountCalls(reply.script_calls);
  const size_t count = batch.targets.size();
  const bool applied = reply.outcome == BatchOutcome::kApplied;
  if (applied) {
    if (reply.ends.size() != count) {
      // ACL LOAD submits a command for each user, and takes the reply of the first.
      CHECK(count == 1 && batch.targets[0].command->spec->handler.local != nullptr);
      reply.bytes.resize(reply.ends[0].at);
      reply.slow.clear();
    }
  } else {
    // It is the reply to each of them.
    reply.bytes.clear();
    resp::Writer(&reply.bytes, 2)
        .Error(reply.outcome == BatchOutcome::kNotApplied ? kNotAppliedError
                                                          : kUnknownOutcomeError);
  }
  if (!applied || (!batch.is_write && count == 1)) NameActualCause(server_->replica(), &reply);
  if (const auto on_answer = std::exchange(batch.on_answer, nullptr)) {
    batches_->Answered(batch.targets[0]);
    batches_->Answered(&batch);
    return on_answer(reply.bytes);
  }
  const auto elapsed_ns =
      static_cast<uint64_t>(std::max<int64_t>(0, turn_->boot_ns() - batch.start_ns));
  for (replica::BatchReply::Slow& slow : reply.slow) {
    const Batches::Target& target = batch.targets[slow.item];
    if (IsTry(*target.session, target.slot)) continue;
    AddToLogs(server_, *target.session, std::move(slow.command));
  }
  // "Not applied" has to cover a client's later commands, so it cannot be told that while some are
  // in another batch.
  std::unordered_map<const Session*, uint32_t> unanswered;
  if (reply.outcome == BatchOutcome::kNotApplied) {
    for (const Batches::Target& target : batch.targets) ++unanswered[target.session];
  }
  std::string was_away;
  size_t begin = 0;
  auto view = reply.views.begin();
  for (uint32_t i = 0; i < count; ++i) {
    Batches::Target& target = batch.targets[i];
    Session* session = target.session;
    std::string_view bytes = reply.bytes;
    if (applied) {
      const size_t end = reply.ends[i].at;
      CHECK_GE(end, begin);
      CHECK_LE(end, reply.bytes.size());
      bytes = bytes.substr(begin, end - begin);
      begin = end;
    } else if (!unanswered.empty()) {
      if (session->pipeline.absences < server_->replica().intake().absences) {
        bytes = was_away = "-" + std::string(WasAwayError(*session)) + "\r\n";
      }
      if (session->in_flight.in_log > unanswered[session]--) bytes = kUnknownOutcomeReply;
    }
    const replica::Routed routed = applied ? reply.ends[i].routed : replica::Routed::kRan;
    if (routed == replica::Routed::kDeferred) {
      Defer(&target, bytes, std::move(*view++));
      continue;
    }
    if (routed == replica::Routed::kHeld) [[unlikely]] {
      router_->Hold(std::move(target), bytes, batch.start_ns);
      continue;
    }
    if (routed == replica::Routed::kMoved) [[unlikely]] {
      batches_->Answered(target);
      Refuse(target, reply, router_->slots().Redirect(*session, reply.ends[i].slot).message());
      continue;
    }
    const int64_t ran_ns = applied ? reply.ends[i].ns : 0;
    if (IsTry(*session, target.slot)) {
      Waits::TryTook(session, ran_ns);
      if (applied) session->waiter->lookups = reply.ends[i].lookups;
    } else {
      if (!target.read && reply.outcome != BatchOutcome::kNotApplied &&
          (batch.is_write || (target.command->spec->flags & commands::kWrite) != 0)) {
        session->pipeline.has_effect = true;
      }
      stats_->Count(*target.command, bytes);
      if (applied) {
        stats_->CountLookups(reply.ends[i].lookups);
        stats_->command(target.command->index).Took(static_cast<uint64_t>(ran_ns));
        server_->Ran(*target.command, ran_ns);
        server_->idle_writes.Record(target.signature,
                                    !reply.ends[i].changed && !bytes.starts_with('-'));
        if (target.profiled) server_->key_profile().Record(*target.profiled, ran_ns, bytes.size());
      }
    }
    if (target.asked != nullptr) {
      target.asked->ns = static_cast<int64_t>(elapsed_ns);
      target.asked->reply_bytes = static_cast<int64_t>(bytes.size());
      AddToLogs(server_, *session, std::move(*target.asked));
    }
    if (!target.queued.empty()) CountQueued(target, bytes);
    batches_->Answered(target);
    if (!batch.is_write) session->pipeline.RefuseWritesAfter(bytes);
    if (applied && reply.ends[i].wakes && !bytes.empty()) presence_->AwaitRounds(session);
    Answer(target, reply, bytes, count == 1 ? &reply.bytes : nullptr);
  }
  if (batch.is_write) {
    stats_->write_latency.Record(elapsed_ns / 1000, count);
    server_->replica().latency_events().Took(LatencyEvent::kCommit,
                                             static_cast<int64_t>(elapsed_ns), server_->clock());
  }
  batches_->Answered(&batch);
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

void BatchReplies::GiveUp(Batches::Target target, std::string_view error) {
  replica::BatchReply batch;
  batch.outcome = BatchOutcome::kNotApplied;
  Refuse(target, batch, error);
}

void BatchReplies::Refuse(Batches::Target& target, const replica::BatchReply& batch,
                          std::string_view error) {
  Session* session = target.session;
  std::string line;
  resp::Writer(&line, 2).Error(error);
  if (!IsTry(*session, target.slot)) {
    stats_->command(target.command->index).rejected.Add(1);
    stats_->CountError(line);
  }
  Answer(target, batch, line, /*whole=*/nullptr);
}

void BatchReplies::CountQueued(const Batches::Target& exec, std::string_view reply) {
  if (!EnterReplies(&reply)) return;
  for (const Command* queued : exec.queued) stats_->Count(*queued, resp::TakeEncoded(&reply));
}

void BatchReplies::Answer(Batches::Target& target, const replica::BatchReply& batch,
                          std::string_view reply, std::string* whole) {
  Session* session = target.session;
  if (IsTry(*session, target.slot) &&
      waits_->TryEnded(session, batch.outcome, reply, &target.slot)) {
    if (session->waiter == nullptr) return;
    session->replies.ReleasePushes();
    sessions_->MarkDirty(session);
    return;
  }
  if (batch.outcome != BatchOutcome::kApplied) session->pipeline.RefuseWritesAfter(reply);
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
