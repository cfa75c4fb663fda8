#include "server/polling/trial_txn.h"

#include <algorithm>
#include <optional>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "commands/core/errors.h"
#include "commands/script_watcher.h"
#include "engine/core/cluster_settings.h"
#include "machine/feature.h"
#include "script/heap_loan.h"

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

Status TrialTxn::Run(const commands::CommandSpec& spec, commands::WriteContext& context,
                     commands::Args args, resp::Writer& reply) {
  if (!MayRun(spec)) GiveUp();
  return spec.handler.write(context, args, reply);
}

bool TrialTxn::Try(const commands::CommandSpec& spec, commands::WriteContext& context,
                   commands::Args args, resp::Writer& reply) {
  // Expiry is suspended whenever apply refuses writes, even those that change nothing.
  const auto suspends = [this](const replica::Feature* f) { return f->SuspendsExpiry(*this); };
  MemoryBudget budget(kMemoryBytes);
  std::optional<script::HeapLoan> heap;
  if ((spec.flags & commands::kRunsScript) != 0) heap.emplace();
  try {
    if (std::ranges::any_of(replica::Features(), suspends)) return false;
    engine::LoadClusterSettings(*this);
    const types::Lookups::Only counted(commands::CountedKeys(spec, args));
    const Status status = spec.handler.write(context, args, reply);
    return status.ok() && !gave_up_ && !budget.exceeded() && events().size() == 0;
  } catch (const unwind::CommandStopped&) {
    return false;
  } catch (const unwind::MemoryExceeded&) {
    return false;
  }
}

}  // namespace metastore::server
