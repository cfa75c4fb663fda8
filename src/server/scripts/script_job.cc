#include "server/scripts/script_job.h"

#include <string_view>
#include <utility>

#include "base/random.h"
#include "commands/core/bounded_read.h"
#include "machine/evict/node_state.h"
#include "machine/evict/usage_table.h"
#include "machine/presence/status.h"
#include "replica/scripts/supervisor.h"

namespace metastore::server {

ScriptJob::ScriptJob(Input input, replica::Replica* replica, const Clock* clock)
    : input_(std::move(input)),
      replica_(replica),
      clock_(clock),
      watch_(&replica->scripts()->reads()) {
  watch_.Begin(input_.name, input_.is_function);
}

void ScriptJob::Run() {
  results_.holds = input_.holds;
  if (input_.holds) RunReads();
  watch_.Leave();
  input_.view.reset();
  done_.store(true, std::memory_order_release);
  input_.on_done();
}

void ScriptJob::RunReads() {
  engine::Events events;
  events.set_interest(&replica_->interest());
  events.set_origin({.lane = 0});
  commands::Scripting scripting(input_.find_command);
  scripting.set_limits(input_.limits.script);
  scripting.set_read_watcher(&watch_);
  scripting.trace().Attach(&events, clock_);
  if (const replica::PresenceStatus* presence = replica_->presence()) {
    scripting.set_subscribers(&presence->subscribers());
  }
  for (const std::string& source : input_.sources) {
    // If it fails to compile now, the command that needs it reports that.
    static_cast<void>(scripting.Check(types::ScriptIdOf(source), source).ok());
  }
  evict::TableRecorder uses(&replica_->eviction().usage);
  uses.Begin(clock_->BootNs());
  Random seeds(input_.seed);
  for (const Read& read : input_.reads) {
    const types::UseRecorder::Scope scope(&uses, input_.counts_uses);
    const std::vector<std::string_view> args(read.args.begin(), read.args.end());
    commands::ReadContext context(*input_.view, read.db, seeds.Next());
    context.set_encoding_limits(&input_.limits.encoding);
    context.set_scripting(&scripting);
    context.set_user(input_.user.get());
    const int64_t start_ns = clock_->BootNs();
    commands::RunWhole(*read.spec, context, args, input_.protocol,
                       commands::RoomBehind(results_.replies.size()), &results_.replies);
    results_.ends.push_back({results_.replies.size(), clock_->BootNs() - start_ns});
  }
  uses.Flush();
  results_.met_overdue = input_.view->TakeMetOverdue();
  results_.calls = scripting.trace().TakeStats();
  results_.events = events.Take(0);
}

}  // namespace metastore::server
