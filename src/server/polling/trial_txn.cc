#include "server/polling/trial_txn.h"

#include <algorithm>

#include "base/unwind.h"
#include "commands/core/errors.h"
#include "commands/run/run_command.h"
#include "commands/script_watcher.h"
#include "engine/core/cluster_settings.h"
#include "machine/feature.h"

namespace metastore::server {

TrialTxn::TrialTxn(const engine::View& view, const engine::Interest& interest, uint64_t seed)
    : view_(view, [this] { GiveUp(); }) {
  ShareTimeOf(view);
  // A command may use a new ID before its first write, so none may belong to a stored collection.
  BeginEntry(kEntryAfterAll, view.now_ms(), seed);
  // Events such as a key miss or a denied call must come from the log, so they are gathered.
  events().set_interest(&interest);
  events().AssumeSubscribers();
  events().set_origin({.lane = 0});
  commands::RulesOf(*this).recorder = this;
}

void TrialTxn::GiveUp() {
  gave_up_ = true;
  throw unwind::CommandStopped{commands::errors::Custom("ERR the command needs the log")};
}

Status TrialTxn::Record(const commands::WriteCall& call) {
  if (!MayRun(call.spec) && (call.spec.flags & commands::kRunsScript) == 0) GiveUp();
  return call.Run();
}

bool TrialTxn::Try(commands::Route route, const commands::CommandSpec& spec, int db,
                   commands::Args args, resp::Writer& reply) {
  // Expiry is suspended whenever apply refuses writes, even those that change nothing.
  const auto suspends = [this](const replica::Feature* f) { return f->SuspendsExpiry(*this); };
  if (std::ranges::any_of(replica::Features(), suspends)) return false;
  engine::LoadClusterSettings(*this);
  route.kind = commands::Route::kTrial;
  route.view = route.txn = this;
  route.sender.is_own = true;
  route.memory_bytes = kMemoryBytes;
  return commands::RunCommand(route, spec, db, args, reply).status.ok() && !gave_up_ &&
         events().size() == 0;
}

}  // namespace metastore::server
