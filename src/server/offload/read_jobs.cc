#include "server/offload/read_jobs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/shortcuts.h"
#include "server/node/disk_readers.h"
#include "server/session/session.h"

namespace metastore::server {
namespace {

constexpr size_t kMostSharedLoads = 16;
constexpr size_t kMostSharedArgs = 3;

bool IsScriptOrTransaction(const commands::CommandSpec& spec) {
  return (spec.flags & commands::kExecutes) != 0 ||
         (spec.categories & commands::kAclScripting) != 0;
}

// Whether the loop starts to listen for changes when the read has run. It would miss those that it
// has handled since a job took its View.
// A keymiss notification should not follow that of a later write, either.
bool NeedsLoopView(const QueuedRead& read, const Settings& settings) {
  const commands::CommandSpec& spec = *read.command->spec;
  return read.track || IsTry(*read.session, read.slot) ||
         (NotifiesMisses(settings) && (spec.categories & commands::kAclScripting) == 0);
}

}  // namespace

void ReadJobs::StartSlow(const QueuedRead& read, commands::Args args, ReadJob::SlowScript script) {
  ReadJob::Input input = MakeInput(read, args);
  input.slow_script = std::move(script);
  Start(read.session, std::move(input));
}

void ReadJobs::StartCold(const QueuedRead& read, commands::Args args) {
  ReadJob::Input input = MakeInput(read, args);
  // Data that does not stay in the caches can only be read by a job.
  input.is_last = read.cold_starts + 1 >= kMaxColdStarts;
  input.only_loads = !input.is_last && NeedsLoopView(read, *settings_);
  input.awaits_memory = read.lacked_memory;
  input.has_missed = !ExpectsDisk(read);
  Start(read.session, std::move(input));
}

void ReadJobs::Score(Session* session) {
  uint8_t& score = session->in_flight.cold_score;
  score = session->in_flight.job->waited() ? std::min<uint8_t>(score + 1, kMaxScore) : score / 2;
}

bool ReadJobs::MaySkipAttempt(const QueuedRead& read) const {
  return read.cold_starts == 0 && !read.loaded_ahead &&
         !IsScriptOrTransaction(*read.command->spec) && !NeedsLoopView(read, *settings_) &&
         server_->disk_readers().may_load_ahead();
}

void ReadJobs::LoadAhead(QueuedRead* read, commands::Args args, size_t parked_clients) {
  Session* session = read->session;
  if (session->in_flight.job == nullptr || !session->in_flight.job->is_cold() ||
      read->loaded_ahead || session->in_flight.loads_ahead >= kMaxLoadsAhead ||
      IsScriptOrTransaction(*read->command->spec) || !server_->disk_readers().may_load_ahead()) {
    return;
  }
  size_t bytes = 0;
  for (const std::string_view arg : args) bytes += arg.size() + sizeof(std::string);
  if (bytes > kMaxLoadAheadArgBytes || !shortcuts::kLoadingAhead) return;
  ++session->in_flight.loads_ahead;
  read->loaded_ahead = true;
  // A read that has a thread of its own costs twice the processor time. The more clients keep the
  // disk busy, the more short reads therefore share a thread.
  const commands::CommandSpec* const spec = read->command->spec;
  const size_t together = std::min(parked_clients / 2, kMostSharedLoads);
  const bool shares =
      together > 1 && (spec->flags & commands::kFast) != 0 && args.size() <= kMostSharedArgs;
  if (shares && loads_behind_ == session->in_flight.job && loads_.reads.size() < together) {
    loads_.reads.push_back({spec, read->db, {args.begin(), args.end()}});
    return;
  }
  ReadJob::Input input = MakeInput(*read, args);
  input.only_loads = true;
  // The loop may use the read's own View before this job has ended.
  if (read->is_deferred()) input.view = server_->replica().NewView();
  if (shares) {
    StartLoads();
    loads_ = std::move(input);
    loads_behind_ = session->in_flight.job;
    return;
  }
  const auto job =
      std::make_shared<ReadJob>(std::move(input), &server_->replica(), &server_->clock());
  server_->disk_readers().Run([job] { job->Run(); });
}

// The client waits for a shared job, because its reads would otherwise overtake their loads.
void ReadJobs::StartLoads() {
  if (loads_behind_ == nullptr) return;
  const std::shared_ptr<ReadJob> first = std::exchange(loads_behind_, nullptr);
  loads_.dry_runner = nullptr;
  const auto job =
      std::make_shared<ReadJob>(std::exchange(loads_, {}), &server_->replica(), &server_->clock());
  ++first->loads;
  server_->disk_readers().Run([job, wanted = std::weak_ptr(first), bell = threads_.bell] {
    if (wanted.expired()) return;
    job->Run();
    if (const auto held_up = wanted.lock(); held_up && --held_up->loads == 0) bell->Ring();
  });
}

ReadJob::Input ReadJobs::MakeInput(const QueuedRead& read, commands::Args args) const {
  const Session& session = *read.session;
  ReadJob::Input input;
  input.touch = session.touch();
  input.is_transaction = (read.command->spec->flags & commands::kExecutes) != 0;
  if (read.is_deferred()) {
    input.view = read.own->view;
  } else {
    input.view = read.max_staleness == kLinearizable ? server_->replica().NewView()
                                                     : server_->NewLocalView();
  }
  const auto add = [&](const commands::CommandSpec* spec, int db, commands::Args words) {
    input.reads.push_back({spec, db, {words.begin(), words.end()}});
    if (!spec->Has(commands::Trait::kScriptBySha)) return;
    const std::optional<types::ScriptId> id = types::ParseScriptId(words[1]);
    const auto source = id ? scripting_->ReadOnlySource(*id) : nullptr;
    if (source == nullptr) return;
    // Only this thread knows the script.
    input.reads.back().spec = find_command_("eval_ro");
    input.reads.back().args[1] = *source;
  };
  if (!input.is_transaction) {
    add(read.command->spec, read.db, args);
  } else {
    const Transaction& open = TransactionOf(read);
    input.watched.assign(open.watched().begin(), open.watched().end());
    for (size_t i = 0; i < open.size(); ++i) {
      const Transaction::Queued queued = open.at(i);
      if (queued.in_log()) add(queued.command->spec, queued.db, queued.args);
    }
  }
  input.protocol = read.protocol;
  input.seed = read.seed;
  if (session.login.restricted_user() != nullptr) input.user = session.login.user;
  input.settings = server_->settings();
  input.find_command = find_command_;
  input.dry_runner = &server_->disk_readers().dry_runner();
  return input;
}

void ReadJobs::Start(Session* session, ReadJob::Input input) {
  using enum DiskTask::Pool;
  const DiskTask::Pool pool = input.awaits_memory ? kLargeReads : kReads;
  session->in_flight.loads_ahead = 0;
  const auto job =
      std::make_shared<ReadJob>(std::move(input), &server_->replica(), &server_->clock());
  // The job is cancelled when its client lets go of it.
  session->in_flight.job = {job.get(), [job](ReadJob*) { job->Cancel(); }};
  const auto run = [wanted = std::weak_ptr(job)] {
    if (const std::shared_ptr<ReadJob> kept = wanted.lock()) kept->Run();
  };
  job->task.Start(threads_, run, job->runs_script() ? kScripts : pool);
}

}  // namespace metastore::server
