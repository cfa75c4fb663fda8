#include "machine/trial_txn.h"

#include <algorithm>

#include "base/unwind.h"
#include "commands/core/errors.h"
#include "commands/run/run_command.h"
#include "commands/script_watcher.h"
#include "machine/feature.h"

namespace metastore::replica {

std::optional<engine::ClusterSettings> TrialTxn::SettingsOf(const engine::View& view) {
  // Expiry is suspended whenever apply refuses writes, even those that change nothing.
  const auto suspends = [&view](const Feature* f) { return f->SuspendsExpiry(view); };
  if (std::ranges::any_of(Features(), suspends)) return std::nullopt;
  return engine::ReadClusterSettings(view);
}

TrialTxn::TrialTxn(const engine::View& view, const engine::ClusterSettings& settings,
                   const engine::Interest& interest, uint64_t seed, bool may_publish)
    : view_(view, [this] { GiveUp(); }), may_publish_(may_publish) {
  ShareTimeOf(view);
  // A command may use a new ID before its first write, so none may belong to a stored collection.
  BeginEntry(kEntryAfterAll, view.now_ms(), seed);
  // Events such as a key miss or a denied call must come from the log, so they are gathered.
  events().set_interest(&interest);
  events().AssumeSubscribers();
  events().set_origin({.lane = 0});
  commands::RulesOf(*this).recorder = this;
  Attached<engine::ClusterSettings>() = settings;
}

void TrialTxn::GiveUp() {
  gave_up_ = true;
  throw unwind::CommandStopped{commands::errors::Custom("ERR the command needs the log")};
}

Status TrialTxn::Record(const commands::WriteCall& call) {
  if (!MayRun(call.spec)) GiveUp();
  if (!Publishes(call.spec)) return call.Run();
  if (!may_publish_) GiveUp();
  has_published_ = true;
  if (copies_ != nullptr) {
    copies_->Add(ItemKind::kWrite, 2, 0, call.args);
    if (copies_->bytes() > kMemoryBytes) GiveUp();
  }
  const size_t before = events().size();
  Status status = call.Run();
  messages_ += events().size() - before;
  if (events().bytes() > kMemoryBytes || events().needs_commit()) GiveUp();
  return status;
}

bool TrialTxn::Try(commands::Route route, const commands::CommandSpec& spec, int db,
                   commands::Args args, resp::Writer& reply, bool is_own) {
  route.kind = commands::Route::kTrial;
  route.view = route.txn = this;
  route.sender.is_own = is_own;
  route.memory_bytes = kMemoryBytes;
  return commands::RunCommand(route, spec, db, args, reply).status.ok() && !gave_up_ &&
         events().size() == messages_;
}

}  // namespace metastore::replica
