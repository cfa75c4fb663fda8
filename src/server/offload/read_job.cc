#include "server/offload/read_job.h"

#include <algorithm>
#include <functional>
#include <string_view>
#include <tuple>
#include <utility>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/random.h"
#include "base/shortcuts.h"
#include "commands/core/budgeted.h"
#include "commands/core/keys.h"
#include "commands/core/notify.h"
#include "commands/run/bounded_read.h"
#include "commands/run/run_command.h"
#include "engine/reads/client_read.h"
#include "engine/reads/disk_wait.h"
#include "machine/presence/status.h"
#include "machine/routing/command_slot.h"
#include "machine/space_limit.h"
#include "replica/scripts/supervisor.h"
#include "server/session/transaction.h"
#include "types/core/keyspace.h"
#include "types/core/watch.h"

namespace metastore::server {
namespace {

bool IsScript(const ReadJob::Read& read) {
  return (read.spec->categories & commands::kAclScripting) != 0;
}

bool IsReadable(const engine::View& view, const ReadJob::Read& read) {
  if (engine::SlotStatesOf(view) == nullptr) return true;
  const std::vector<std::string_view> args(read.args.begin(), read.args.end());
  return routing::IsReadable(view, *read.spec, args);
}

class DiscardingSink final : public resp::Sink {
 public:
  void Take(std::string* bytes) override { bytes->clear(); }
  void Step() override {}
};

// The seeds are the I/O thread's, so that a load brings the elements that it will choose.
commands::Route ReadRoute(const ReadJob::Input& input, const engine::View& view,
                          commands::Scripting* scripting, Random* seeds) {
  return {.kind = commands::Route::kRead,
          .view = &view,
          .sender = {input.user.get(), scripting, &input.settings->encoding},
          .seeds = input.is_transaction ? seeds : nullptr,
          .seed = input.seed};
}

// An engine::DryRunner::Work.
void RunDry(const ReadJob::Input& input, const engine::View& view,
            const std::function<void()>& poll) {
  commands::Scripting scripting(input.find_command);
  scripting.set_limits({commands::kLongScriptSteps, engine::DryRunner::kCommandBytes});
  for (const replica::WatchedKey& key : input.watched) types::Exists(view, key.db, key.key);
  Random seeds(input.seed);
  const commands::Route route = ReadRoute(input, view, &scripting, &seeds);
  for (const ReadJob::Read& read : input.reads) {
    poll();
    const std::vector<std::string_view> args(read.args.begin(), read.args.end());
    const MemoryBudget budget(engine::DryRunner::kCommandBytes);
    std::string reply;
    DiscardingSink sink;
    resp::Writer writer(&reply, input.protocol, &sink, kShortReplyBytes);
    UnlessMissed([&] {
      ReadForEffects(view, read.db, *read.spec, args, *input.settings);
      commands::RunCommand(route, *read.spec, read.db, args, writer);
    });
  }
}

}  // namespace

// Starts a dry run of the job's reads whenever they have waited for the disk several times.
class ReadJob::Prefetcher final : public engine::SlowReadListener {
 public:
  explicit Prefetcher(const ReadJob* job) : job_(job) {
    const std::vector<Read>& reads = job->input_.reads;
    // One that names many things should not wait for the first of them one by one.
    if (reads.size() > 1 || (!reads.empty() && reads[0].args.size() > 3)) countdown_ = 1;
  }

 private:
  // The lookup of one element takes up to this many.
  static constexpr int kSerialReads = 5;

  void OnSlowRead(engine::SlowReads reads) override {
    credit_.OnSlowRead(reads.ns);
    const Input& input = job_->input_;
    if (--countdown_ > 0 || !credit_.left() || input.dry_runner == nullptr) return;
    if (!shortcuts::kDryRunsOfReads) return;
    countdown_ = kSerialReads;
    const auto copy = std::make_shared<Input>();
    std::tie(copy->is_transaction, copy->reads, copy->watched, copy->seed, copy->settings,
             copy->find_command) = std::tie(input.is_transaction, input.reads, input.watched,
                                            input.seed, input.settings, input.find_command);
    if (trail_ == nullptr) trail_ = std::make_shared<engine::Trail>();
    const auto run = input.dry_runner->Start(
        [replica = job_->replica_] { return replica->NewView(); },
        [copy](const engine::View& view, const auto& poll) { RunDry(*copy, view, poll); },
        engine::DryRunner::kMaxPasses, trail_);
    if (run == nullptr) return;
    while (run->AwaitBriefly()) {
    }
    run->cancelled = true;
    credit_.Add(run->gain_ns);
  }

  const ReadJob* const job_;
  int countdown_ = kSerialReads;
  engine::DryRunCredit credit_;
};

void ReadForEffects(const engine::View& view, int db, const commands::CommandSpec& spec,
                    commands::Args args, const Settings& settings) {
  const bool watches = (spec.flags & commands::kWatches) != 0;
  if (!watches && !NotifiesMisses(settings)) return;
  for (const commands::KeyUse& use : commands::FindKeys(spec, args)) {
    const std::string_view key = args[static_cast<size_t>(use.position)];
    types::Exists(view, db, key);
    if (watches) types::WatchToken(view, db, key);
  }
}

ReadJob::ReadJob(Input input, replica::Replica* replica, const Clock* clock)
    : input_(std::move(input)),
      replica_(replica),
      clock_(clock),
      runs_script_(std::ranges::any_of(input_.reads, IsScript)) {
  if (!runs_script_ || replica->scripts() == nullptr) return;
  watch_.emplace(&replica->scripts()->reads());
  if (input_.slow_script) watch_->Begin(input_.slow_script->name, input_.slow_script->is_function);
}

void ReadJob::Run() {
  const int64_t start_ns = clock_->BootNs();
  const uint64_t slow_reads = engine::SlowReads::OfThread().count;
  // A lone load may be that of a tracked read, which must then find its data in any case.
  std::optional<engine::ClientRead> client_read;
  if (!input_.only_loads || (input_.reads.size() > 1 && !input_.is_transaction))
    client_read.emplace();
  const ReadTurn::Scope taking_turns(&turn_);
  Prefetcher prefetcher(this);
  const engine::SlowReadListener::Scope listening(&prefetcher);
  // Without results, the loop tries again on a newer View, and redirects the client.
  const auto is_readable = std::bind_front(IsReadable, std::cref(*input_.view));
  if (std::ranges::all_of(input_.reads, is_readable)) {
    results_.emplace().holds = WatchesHold();
    if (results_->holds) RunReads();
  }
  // A script that was killed or has timed out must not start again.
  if (input_.only_loads && !(watch_ && watch_->has_stopped_one())) results_.reset();
  if (lacked_memory()) results_.reset();
  if (results_) turn_.Keep(results_->replies.size());
  waited_ = input_.has_missed || engine::SlowReads::OfThread().count != slow_reads;
  ran_ns_ = clock_->BootNs() - start_ns;
  if (watch_) watch_->Leave();
  input_.view.reset();
}

bool ReadJob::WatchesHold() const {
  std::vector<types::Watched> keys;
  for (const replica::WatchedKey& key : input_.watched) {
    keys.push_back({key.db, key.version, key.key});
  }
  return types::AreUnchanged(*input_.view, keys);
}

void ReadJob::RunReads() {
  engine::Events events;
  std::optional<commands::Scripting> scripting;
  if (runs_script_) {
    events.set_interest(&replica_->interest());
    events.set_origin({.lane = 0});
    scripting.emplace(input_.find_command);
    scripting->set_limits(input_.settings->script);
    if (watch_) scripting->set_read_watcher(&*watch_);
    scripting->trace().Attach(&events, clock_);
    if (const replica::PresenceStatus* presence = replica_->presence()) {
      scripting->set_subscribers(&presence->subscribers());
    }
  }
  types::UseRecorder uses(replica_->space_limit().uses());
  uses.Begin(clock_->BootNs());
  types::Lookups lookups;
  engine::Events misses;
  misses.set_interest(&replica_->interest());
  Random seeds(input_.seed);
  commands::Route route =
      ReadRoute(input_, *input_.view, scripting ? &*scripting : nullptr, &seeds);
  route.lookups = &lookups;
  route.uses = &uses;
  route.touch = input_.only_loads ? commands::Route::Touch::kNone : input_.touch;
  commands::TransactionReplies charged;
  for (const Read& read : input_.reads) {
    results_->over_budget = !charged.GrowTo(results_->replies.size());
    if (results_->over_budget) break;
    const int64_t start_ns = clock_->BootNs();
    if (!RunRead(read, route, &results_->replies) && !input_.only_loads) return results_.reset();
    if (results_->over_budget) break;
    results_->ends.push_back({results_->replies.size(), clock_->BootNs() - start_ns});
    const std::vector<std::string_view> args(read.args.begin(), read.args.end());
    if (NotifiesMisses(*input_.settings))
      commands::NotifyMisses(*input_.view, read.db, *read.spec, args, &misses);
    if ((read.spec->flags & commands::kWatches) != 0) {
      results_->watched = KeysToWatch(*input_.view, read.db, commands::Args(args).subspan(1));
    }
  }
  results_->lookups = lookups.counts;
  results_->misses = misses.Take(0);
  uses.Flush();
  results_->met_overdue = input_.view->TakeMetOverdue();
  if (!scripting) return;
  results_->calls = scripting->trace().TakeStats();
  results_->events = events.Take(0);
}

bool ReadJob::RunRead(const Read& read, const commands::Route& route, std::string* out) {
  const commands::CommandSpec& spec = *read.spec;
  const std::vector<std::string_view> args(read.args.begin(), read.args.end());
  ReadForEffects(*route.view, read.db, spec, args, *input_.settings);
  if (input_.is_transaction || runs_script_) {
    const Status status = commands::RunWhole(route, spec, read.db, args, input_.protocol, out);
    results_->over_budget = input_.is_transaction && commands::IsOverBudget(status);
    results_->refusal = status;
    return true;
  }
  out->clear();
  const std::optional<Status> status =
      commands::RunIfShort(route, spec, read.db, args, input_.protocol, kShortReplyBytes, out);
  found_large_ |= !status;
  if (status) results_->refusal = *status;
  // Jobs that run at once share the memory for reads, which the I/O thread may have to itself.
  return status && (input_.is_last || !commands::IsOverBudget(*status));
}

}  // namespace metastore::server
