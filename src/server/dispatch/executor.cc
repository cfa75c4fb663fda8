#include "server/dispatch/executor.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "base/random.h"
#include "commands/blocking.h"
#include "commands/core/budgeted.h"
#include "commands/core/errors.h"
#include "commands/core/notify.h"
#include "commands/run/run_command.h"
#include "machine/presence/status.h"
#include "machine/space_limit.h"
#include "resp/value.h"
#include "resp/writer.h"
#include "server/dispatch/permissions.h"
#include "server/dispatch/reply_stream.h"
#include "server/node/key_profile.h"
#include "server/session/session.h"
#include "types/core/keyspace.h"

namespace metastore::server {

using commands::Args;

// Marks the events of read-only scripts as this node's own.
constexpr engine::Origin kThisLoop = {.lane = 0};

// A transaction whose reads and writes have run, but not yet all of its local commands.
struct Executor::Unfinished {
  // Takes the reply of the local command that begins at `start` in `joined`.
  void EndLocal(size_t start) {
    commands::DropLongReply(start, start + rest.size(), &joined);
    ++next;
  }

  std::unique_ptr<Transaction> transaction;
  uint64_t slot = 0;
  size_t next = 0;
  std::string joined;     // the reply up to that command
  std::string replies;    // of reads and writes
  std::string_view rest;  // those of them that follow it
  Done done;
};

Executor::Executor(Server* server, const Settings* settings, LoopStats* stats,
                   OpenTransactions* transactions, PubSub* pubsub, Tracking* tracking,
                   Pushes* pushes, Batches* batches, LoopSessions* sessions)
    : server_(server),
      settings_(settings),
      stats_(stats),
      transactions_(transactions),
      pubsub_(pubsub),
      tracking_(tracking),
      pushes_(pushes),
      batches_(batches),
      sessions_(sessions),
      find_command_([server](std::string_view name) {
        const Command* command = server->commands().Find(name);
        return command == nullptr ? nullptr : command->spec;
      }),
      scripting_(find_command_),
      jobs_(server, settings, &scripting_, find_command_),
      slice_(&server->clock()),
      uses_(server->replica().space_limit().uses()) {
  if (server->replica().scripts() != nullptr) scripting_.set_read_watcher(&slice_);
  scripting_.set_write_watcher(&slice_);
  misses_.set_interest(&server->replica().interest());
  script_events_.set_interest(&server->replica().interest());
  script_events_.set_origin(kThisLoop);
  scripting_.trace().Attach(&script_events_, &server->clock());
  if (const replica::PresenceStatus* presence = server->replica().presence()) {
    scripting_.set_subscribers(&presence->subscribers());
  }
}

void Executor::Run(LocalContext* context, const Command& command, Args args, std::string* out) {
  const size_t start = out->size();
  const int64_t start_ns = server_->clock().BootNs();
  resp::Writer writer(out, context->session().protocol);
  context->session().NoteRefusal(commands::RunLocal(context, *command.spec, args, writer));
  if (context->answers_later() || context->waits()) return;  // it is not answered yet
  LoopStats::PerCommand& counters = stats_->command(command.index);
  counters.calls.Add(1);
  Took(context->session(), command, args, server_->clock().BootNs() - start_ns,
       out->size() - start);
  if (out->size() > start && (*out)[start] == '-') {
    counters.failed.Add(1);
    stats_->CountError(context->session().account.work, std::string_view(*out).substr(start));
  }
}

void Executor::Await(LocalContext* context, const Command& command, Args args, Done done) {
  Session* session = &context->session();
  auto on_answer = [this, session, &command, in_transaction = context->in_transaction(),
                    words = std::vector<std::string>(args.begin(), args.end()),
                    then = context->TakeThen(), done = std::move(done),
                    start_ns = server_->clock().BootNs()](std::string_view answer) {
    const std::vector<std::string_view> views(words.begin(), words.end());
    std::string reply(then == nullptr ? answer : "");
    if (then != nullptr) {
      LocalContext next = NewContext(session);
      if (in_transaction) next.set_in_transaction();
      resp::Writer writer(&reply, session->protocol);
      if (const Status status = then(next, answer, writer); !status.ok()) {
        reply.clear();
        commands::WriteError(status, writer);
      }
      if (next.answers_later()) return Await(&next, command, views, done);
    }
    Count(*session, command, views, reply, server_->clock().BootNs() - start_ns);
    done(std::move(reply));
  };
  // The client's later commands must neither affect this one nor overtake it.
  if (session->pipeline.waits_for() != WaitsFor::kSettings)
    session->pipeline.WaitFor(WaitsFor::kLog);
  batches_->Ask(context->TakeAsk(), {session, ReplySlot(), &command}, std::move(on_answer));
}

void Executor::Took(const Session& session, const Command& command, Args args, int64_t ns,
                    size_t reply_bytes) {
  stats_->command(command.index).Took(static_cast<uint64_t>(ns));
  session.account.work->io_ns.Add(static_cast<uint64_t>(ns));
  server_->slow_log().Took(session, command, args, ns);
  server_->Ran(command, ns);
  server_->large_replies().Took(session, command, args, static_cast<int64_t>(reply_bytes));
  if (!server_->key_profile().active()) return;
  ProfiledRequest request;
  request.Add(*command.spec, args);
  server_->key_profile().Record(request, ns, reply_bytes);
}

void Executor::Count(const Session& session, const Command& command, Args args,
                     std::string_view reply, int64_t ns) {
  stats_->Count(session.account.work, command, reply);
  Took(session, command, args, ns, reply.size());
}

void Executor::CountLogged(Batches::Target& target, const replica::BatchReply::End* end,
                           std::string_view reply, int64_t elapsed_ns) {
  UserWork* const user = target.session->account.work;
  stats_->Count(user, *target.command, reply);
  if (end != nullptr) {
    user->apply_ns.Add(static_cast<uint64_t>(end->ns));
    stats_->CountLookups(end->lookups);
    stats_->command(target.command->index).Took(static_cast<uint64_t>(end->ns));
    server_->Ran(*target.command, end->ns);
    server_->idle_writes.Record(target.signature, !end->changed && !reply.starts_with('-'));
    if (target.profiled) server_->key_profile().Record(*target.profiled, end->ns, reply.size());
  }
  if (target.asked != nullptr) {
    target.asked->ns = elapsed_ns;
    target.asked->reply_bytes = static_cast<int64_t>(reply.size());
    AddToLogs(*target.session, std::move(*target.asked));
  }
  if (target.queued.empty() || !EnterReplies(&reply)) return;
  for (const Command* queued : target.queued)
    stats_->Count(user, *queued, resp::TakeEncoded(&reply));
}

void Executor::AddToLogs(const Session& session, commands::SlowCommand command) {
  if (command.ns >= server_->slow_log().threshold()) server_->slow_log().Add(session, command);
  if (command.reply_bytes < server_->large_replies().threshold()) return;
  command.ns = command.reply_bytes;
  server_->large_replies().Add(session, std::move(command));
}

void Executor::CountStream(const ReplyStream& stream) {
  const Session& session = *stream.session();
  stats_->CountLookups(stream.lookups.counts);
  if (!stream.read().timed) {
    return Took(session, stream.command(), stream.args(), stream.ran_ns(), stream.reply_bytes());
  }
  session.account.work->io_ns.Add(static_cast<uint64_t>(stream.ran_ns()));
  stats_->command(stream.command().index).ns.Add(static_cast<uint64_t>(stream.ran_ns()));
  server_->large_replies().Took(session, stream.command(), stream.args(),
                                static_cast<int64_t>(stream.reply_bytes()));
}

void Executor::CountRejected(const Session& session, const Command& command,
                             std::string_view error) {
  stats_->command(command.index).rejected.Add(1);
  stats_->CountError(session.account.work, error);
}

void Executor::CountWrites(size_t count, int64_t ns) {
  stats_->write_latency.Record(static_cast<uint64_t>(ns) / 1000, count);
  server_->replica().latency_events().Took(LatencyEvent::kCommit, ns, server_->clock());
}

Executor::Outcome Executor::Run(const engine::View& view, QueuedRead& read, Args args,
                                bool time_is_logged, std::string* out) {
  view.TakeMetOverdue();  // other reads share the View
  const commands::CommandSpec& spec = *read.command->spec;
  const size_t start = out->size();
  uses_.Mark();
  lookups_.counts = {};
  bool complete = true;
  slice_.Reset();
  std::optional<ReadResults> results;
  if (const std::shared_ptr<ReadJob> job = ReadJobs::Take(read.session)) {
    results = job->TakeResults();
    complete = !job->needs_stream();
    read.lacked_memory |= job->lacked_memory();
    // A client must not begin to wait on a View that is older than the events of this loop.
    if (results && IsTry(*read.session, read.slot) && commands::FoundNothing(results->replies)) {
      results.reset();
    }
    if (results) lookups_.counts = results->lookups;
    if (results && read.track) tracking_->OnReadEnded(read.session);
  }
  misses_are_told_ = results.has_value();
  const bool from_job = results.has_value();
  bool cold = false;
  if ((spec.flags & commands::kExecutes) != 0) {
    const Outcome outcome = RunTransaction(view, read, time_is_logged, std::move(results), out);
    if (outcome == Outcome::kLater) CountLookups(lookups_.counts);
    if (outcome != Outcome::kReplied) return outcome;
    time_is_logged = true;  // it cannot run again
  } else if (results) {
    if (results->met_overdue && !time_is_logged) return Outcome::kMetOverdue;
    EndTrace(read, *results);
    read.session->NoteRefusal(results->refusal);
    if (out->empty() && results->replies.size() > out->capacity()) out->swap(results->replies);
    out->append(results->replies);
  } else if (complete) {
    // Every other read ends in a job at the latest.
    const uint8_t cold_starts = IsTry(*read.session, read.slot) ? read.cold_starts : 0;
    cold = jobs_.ExpectsDisk(read) ||
           !FromMemory(cold_starts, [&] { complete = RunShort(view, read, args, out); });
  }
  const bool met_overdue = view.TakeMetOverdue();
  std::unique_ptr<ReadResults> trace;
  if (HasTrace()) TakeTrace(view, (trace = std::make_unique<ReadResults>()).get());
  const bool in_job = (cold || slice_.expired()) && MoveToJob(read, args, cold);
  if (in_job || (met_overdue && !time_is_logged)) {
    out->resize(start);
    return in_job ? Outcome::kInJob : Outcome::kMetOverdue;
  }
  if (trace != nullptr) EndTrace(read, *trace);
  if ((spec.flags & commands::kWatches) != 0) {
    transactions_->Watch(read.session, from_job ? std::move(results->watched)
                                                : KeysToWatch(view, read.db, args.subspan(1)));
  }
  if (!complete) lookups_.counts = {};  // its stream looks the keys up again
  if (IsTry(*read.session, read.slot)) {
    read.session->waiter->lookups = lookups_.counts;
  } else {
    // What a large reply begins with is enough for the statistics.
    stats_->Count(read.session->account.work, *read.command, std::string_view(*out).substr(start));
    CountLookups(lookups_.counts);
  }
  if (!complete) out->resize(start);
  return complete ? Outcome::kReplied : Outcome::kLarge;
}

commands::Route Executor::RouteOf(const engine::View& view, const QueuedRead& read) {
  return {.kind = commands::Route::kRead,
          .view = &view,
          .sender = {read.session->login.restricted_user(), &scripting_, &settings_->encoding},
          .seed = read.seed,
          .lookups = &lookups_,
          .uses = &uses_,
          .touch = read.session->touch()};
}

bool Executor::RunShort(const engine::View& view, const QueuedRead& read, Args args,
                        std::string* out) {
  const commands::CommandSpec& spec = *read.command->spec;
  ReadForEffects(view, read.db, spec, args, *settings_);
  const std::optional<Status> status = commands::RunIfShort(
      RouteOf(view, read), spec, read.db, args, read.protocol, kShortReplyBytes, out);
  if (status) read.session->NoteRefusal(*status);
  return status.has_value();
}

void Executor::RunHere(LocalContext* context, const Transaction::Queued& queued, std::string* out) {
  if (queued.kind == Transaction::Kind::kLocal) {
    Run(context, *queued.command, queued.args, out);
    return;
  }
  const size_t start = out->size();
  resp::Writer writer(out, context->session().protocol);
  commands::WriteError(RefuseAtExec(server_, context->session(), queued), writer);
  stats_->CountError(context->session().account.work, std::string_view(*out).substr(start));
}

ReadResults Executor::RunQueuedReads(const engine::View& view, const QueuedRead& exec) {
  const Transaction& open = TransactionOf(exec);
  ReadResults results;
  results.holds = open.Holds(view);
  std::string& replies = results.replies;
  commands::TransactionReplies charged;
  Random seeds(exec.seed);
  commands::Route route = RouteOf(view, exec);
  route.seeds = &seeds;
  for (size_t i = 0; results.holds && !slice_.expired() && i < open.size(); ++i) {
    const Transaction::Queued queued = open.at(i);
    if (!queued.in_log()) continue;
    const int64_t start_ns = server_->clock().BootNs();
    ReadForEffects(view, queued.db, *queued.command->spec, queued.args, *settings_);
    results.over_budget =
        !charged.GrowTo(replies.size()) ||
        commands::IsOverBudget(commands::RunWhole(route, *queued.command->spec, queued.db,
                                                  queued.args, exec.protocol, &replies));
    if (results.over_budget) break;
    results.ends.push_back({replies.size(), server_->clock().BootNs() - start_ns});
  }
  return results;
}

// The reads run first and have no effects, so that the transaction can still be run again.
Executor::Outcome Executor::RunTransaction(const engine::View& view, QueuedRead& exec,
                                           bool time_is_logged, std::optional<ReadResults> from_job,
                                           std::string* out) {
  ReadResults results;
  if (from_job) {
    results = std::move(*from_job);
  } else {
    const bool cold = !FromMemory([&] { results = RunQueuedReads(view, exec); });
    TakeTrace(view, &results);
    if (MoveToJob(exec, {}, cold)) return Outcome::kInJob;
  }
  if (results.over_budget && exec.transaction() == nullptr) return Outcome::kNeedsLog;
  if (results.met_overdue && !time_is_logged) return Outcome::kMetOverdue;
  if (results.over_budget) {
    BeforeStream(view, exec);
    return Outcome::kLarge;
  }
  EndTrace(exec, results);

  const Transaction* const transaction = &TransactionOf(exec);
  std::unique_ptr<Transaction> of_session;
  if (exec.transaction() == nullptr) of_session = transactions_->Take(exec.session);
  if (!results.holds) {
    resp::Writer(out, exec.protocol).NullArray();
    return Outcome::kReplied;
  }
  const size_t begin = out->size();
  resp::Writer(out, exec.protocol).Array(transaction->size());
  out->reserve(out->size() + results.replies.size());
  LocalContext local = NewContext(exec.session);
  local.set_in_transaction();
  std::shared_ptr<Unfinished> later;  // set from the first command that answers later
  size_t split = 0;                   // where its reply belongs
  auto end = results.ends.begin();
  size_t taken = 0;
  for (size_t i = 0; i < transaction->size(); ++i) {
    const Transaction::Queued queued = transaction->at(i);
    const Command& command = *queued.command;
    const size_t start = out->size();
    if (!queued.in_log()) {
      if (later != nullptr) continue;
      RunHere(&local, queued, out);
      if (local.answers_later()) {
        later = std::make_shared<Unfinished>();
        later->next = i;
        split = start;
      } else {
        commands::DropLongReply(start, start - begin, out);
      }
      continue;
    }
    if (exec.track) tracking_->Remember(exec.session, *command.spec, queued.args);
    out->append(results.replies, taken, end->at - taken);
    Count(*exec.session, command, queued.args, std::string_view(*out).substr(start), end->ns);
    NotifyMisses(view, queued.db, command, queued.args);
    taken = (end++)->at;
  }
  if (later == nullptr) return Outcome::kReplied;
  later->transaction = std::move(of_session);
  later->slot = exec.slot.number();
  later->joined = out->substr(begin, split - begin);
  later->rest = later->replies = out->substr(split);
  later->done = [this, session = exec.session, command = exec.command,
                 slot = std::make_shared<ReplySlot>(std::move(exec.slot))](std::string reply) {
    const std::string_view args[] = {"EXEC"};
    Count(*session, *command, args, reply, /*ns=*/0);
    std::move(*slot).Fill(std::move(reply));
    sessions_->MarkDirty(session);
  };
  out->resize(begin);
  Suspend(&local, later);
  return Outcome::kLater;
}

void Executor::BeforeStream(const engine::View& view, const QueuedRead& exec) {
  stats_->Count(exec.session->account.work, *exec.command, /*reply=*/"");
  for (size_t i = 0; i < exec.transaction()->size(); ++i) {
    const Transaction::Queued queued = exec.transaction()->at(i);
    Count(*exec.session, *queued.command, queued.args, /*reply=*/"", /*ns=*/0);
    NotifyMisses(view, queued.db, *queued.command, queued.args);
  }
}

void Executor::SubmitTransaction(Batches::Target target) {
  Session* session = target.session;
  Transaction* transaction = session->transaction.get();
  transaction->ExecuteAt(target.slot.number());
  const bool has_locals = transaction->locals() > 0;
  if (has_locals || transaction->changes_users()) session->pipeline.WaitFor(WaitsFor::kLog);
  batches_->Add(*transaction, std::move(target));
  if (!has_locals) transactions_->End(session);
}

void Executor::FinishTransaction(Session* session, uint64_t slot, std::string_view replies,
                                 Done done) {
  const auto exec = std::make_shared<Unfinished>();
  exec->slot = slot;
  exec->transaction = transactions_->Take(session);
  if (!EnterReplies(&replies)) return done(std::string(replies));
  resp::Writer(&exec->joined, 2).Array(exec->transaction->size());
  exec->rest = replies;
  exec->done = std::move(done);
  Continue(session, exec);
}

void Executor::Continue(Session* session, const std::shared_ptr<Unfinished>& exec) {
  LocalContext local = NewContext(session);
  local.set_in_transaction();
  while (exec->next < exec->transaction->size()) {
    const Transaction::Queued queued = exec->transaction->at(exec->next);
    if (queued.in_log()) {
      exec->joined += resp::TakeEncoded(&exec->rest);
      ++exec->next;
      continue;
    }
    const size_t start = exec->joined.size();
    RunHere(&local, queued, &exec->joined);
    if (local.answers_later()) return Suspend(&local, exec);
    exec->EndLocal(start);
  }
  exec->done(std::move(exec->joined));
}

void Executor::Suspend(LocalContext* context, const std::shared_ptr<Unfinished>& exec) {
  // Until now the replies may have belonged to the caller.
  if (exec->replies.empty()) exec->rest = exec->replies = exec->rest;
  Session* session = &context->session();
  session->replies.PushesFollow(exec->slot);  // its reads have run
  const Transaction::Queued queued = exec->transaction->at(exec->next);
  Await(context, *queued.command, queued.args, [this, session, exec](const std::string& reply) {
    if (session->closed()) return;
    const size_t start = exec->joined.size();
    exec->joined += reply;
    exec->EndLocal(start);
    Continue(session, exec);
  });
}

bool Executor::MoveToJob(const QueuedRead& read, Args args, bool cold) {
  if (read.track && (cold || slice_.expired())) tracking_->OnReadLeaves(read.session);
  if (cold || slice_.expired()) uses_.Retract();  // the job counts the uses
  if (slice_.expired()) {
    jobs_.StartSlow(read, args, {slice_.name(), slice_.is_function()});
  } else if (cold) {
    jobs_.StartCold(read, args);
  }
  return cold || slice_.expired();
}

void Executor::TakeTrace(const engine::View& view, ReadResults* results) {
  results->met_overdue = view.TakeMetOverdue();
  if (!HasTrace()) return;
  results->calls = scripting_.trace().TakeStats();
  results->events = script_events_.Take(0);
  script_events_.set_origin(kThisLoop);
}

void Executor::EndTrace(const QueuedRead& read, const ReadResults& results) {
  CountCalls(results.calls);
  if (results.misses != nullptr) {
    TellMisses();  // those of earlier reads come first
    server_->replica().Tell(results.misses);
  }
  const engine::CommitEvents* events = results.events.get();
  for (size_t i = 0; events != nullptr && i < events->size(); ++i) {
    const engine::Event event = (*events)[i];
    if (event.kind == engine::EventKind::kCall) pushes_->ShowCall(event, read.session);
    if (read.track) tracking_->Remember(read.session, event);
  }
}

void Executor::CountCalls(const std::vector<commands::CallStats>& calls) {
  for (const commands::CallStats& called : calls) {
    const Command* command = server_->commands().Find(
        (called.container != nullptr ? called.container : called.spec)->name);
    if (called.container != nullptr) command = command->FindSubcommand(called.spec->name);
    LoopStats::PerCommand& counters = stats_->command(command->index);
    counters.calls.Add(called.calls);
    counters.failed.Add(called.failed);
    counters.rejected.Add(called.rejected);
    for (uint64_t i = 0; i < called.calls; ++i) counters.Took(called.ns / called.calls);
    stats_->commands_processed.Add(called.calls);
  }
}

void Executor::AddMisses(const engine::View& view, int db, const Command& command, Args args) {
  commands::NotifyMisses(view, db, *command.spec, args, &misses_);
}

void Executor::TellMisses() {
  // None where nobody listens.
  if (const auto events = misses_.Take(0); events != nullptr) server_->replica().Tell(events);
}

}  // namespace metastore::server
