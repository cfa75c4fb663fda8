#include "features/migration/state/requests.h"

#include <fmt/format.h>

#include <algorithm>

#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "engine/core/slot_states.h"
#include "features/coordination/state/handover.h"
#include "features/coordination/state/raise_revision.h"
#include "features/migration/state/slot_rules.h"
#include "features/migration/state/steps.h"
#include "resp/refusal.h"
#include "types/core/keyspace.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

using commands::errors::Custom;

Status Malformed() { return Custom("ERR malformed live-import request"); }
Status Superseded() { return Custom("ERR another REPLICAOF has changed the import; try again"); }

bool HoldsData(engine::Txn& txn) {
  int64_t keys = 0;
  for (int db = 0; db < engine::kDatabases; ++db) keys += types::DatabaseCounts(txn, db).keys;
  const engine::KeyOwner* owner = txn.observers().owner();
  if (owner != nullptr && types::Exists(txn, 0, owner->key())) --keys;
  return keys > 0 || !types::AllLibraries(txn).empty();
}

bool HaveSameSlots(const Plan& a, const Plan& b) {
  return std::equal(a.sources.begin(), a.sources.end(), b.sources.begin(), b.sources.end(),
                    [](const auto& x, const auto& y) { return x.slots == y.slots; });
}

bool IsInForce(Plan plan, const Import& current) {
  plan.generation = current.plan.generation;
  return plan == current.plan &&
         std::all_of(current.progress.begin(), current.progress.end(),
                     [](const ImportProgress& progress) { return progress.error.empty(); });
}

void Fence(uint64_t token, ImportProgress* progress) {
  progress->token = token;
  progress->steps = 0;
  progress->link = LinkState::kDown;
  progress->lag_bytes = -1;
}

Status Start(engine::Txn& txn, std::string_view in, resp::Writer& reply) {
  std::string_view encoded;
  if (!TakeFields(&in, encoded)) return Malformed();
  std::optional<Plan> plan = Plan::Decode(encoded);
  if (!plan) return Malformed();
  if (plan->skips_unsupported && txn.machine_version() < engine::kOneConfiguration)
    return Malformed();
  RETURN_IF_ERROR(CheckImportMayBegin(txn));
  if (const engine::SlotStates* states = engine::SlotStatesOf(txn)) {
    std::string_view slots;
    if (TakeFields(&in, slots) && slots != states->Readable().Encode()) {
      return resp::Refusal{resp::Cause::kTryAgain, "this shard's slots have just changed"}
          .ToStatus();
    }
  }
  const std::optional<Import> current = ReadImport(txn);
  if (current && IsInForce(*plan, *current)) {
    reply.SimpleString("OK Already connected to specified master");
    return Status::Ok();
  }
  const bool resumes =
      !plan->flush && current && !current->IsUntouched() && HaveSameSlots(*plan, current->plan);
  if (!resumes && !plan->flush && HoldsData(txn)) {
    return Custom(
        "ERR this cluster holds keys or functions, which the import would delete; add FLUSH to "
        "REPLICAOF to allow that");
  }
  // The data still lacks the keys that were skipped.
  if (resumes) plan->skips_unsupported |= current->plan.skips_unsupported;
  if (current) EraseImport(txn, current->plan);
  plan->generation = txn.NewVersion();
  WritePlan(txn, *plan);
  for (size_t source = 0; source < plan->sources.size(); ++source) {
    ImportProgress progress = resumes ? current->progress[source] : ImportProgress();
    Fence(/*token=*/0, &progress);
    progress.error.clear();
    WriteProgress(txn, source, progress);
  }
  commands::RulesOf(txn).follows_source = true;
  coordination::RaiseCounterToClock(txn);
  reply.Ok();
  return Status::Ok();
}

Status Adopt(const ApplyContext& context, std::string_view in, resp::Writer& reply) {
  engine::Txn& txn = context.txn;
  uint64_t generation = 0;
  bool is_first = false;
  if (txn.machine_version() < engine::kNewHistories || !TakeFields(&in, generation, is_first))
    return Malformed();
  std::optional<Plan> plan = ReadPlan(txn);
  if (!plan || plan->generation != generation) return Superseded();
  if (is_first) {
    coordination::RemoveAllClaims(txn);
    plan->generation = txn.NewVersion();
    WritePlan(txn, *plan);
  }
  RETURN_IF_ERROR(coordination::AdoptHandoverPage(txn, in, KeptSlots(txn), context.tokens));
  reply.Integer(static_cast<int64_t>(plan->generation));
  return Status::Ok();
}

// The clients of a metaStore source hold its revisions, its locks and positions in its change
// stream. Locks from before the import are out of date.
void ContinueHistory(engine::Txn& txn, const Import& ended, bool has_adopted) {
  coordination::RaiseCounterToClock(txn);
  if (txn.machine_version() < engine::kNewHistories || !ended.progress[0].is_of_metastore()) return;
  if (!has_adopted) coordination::RemoveAllClaims(txn);
  coordination::InvalidateRevisions(txn);
}

Status Stop(engine::Txn& txn, std::string_view in, resp::Writer& reply) {
  uint64_t generation = 0;
  bool force = false;
  if (!TakeFields(&in, generation, force)) return Malformed();
  if (const std::optional<Import> current = ReadImport(txn)) {
    if (current->plan.generation != generation) return Superseded();
    if (!force) RETURN_IF_ERROR(CheckCutover(*current));
    for (const ImportProgress& progress : current->progress) {
      if (force || progress.stale.offsets.empty()) continue;
      return resp::Refusal{resp::Cause::kTryAgain,
                           "the import is still copying keys whose commands could not run here"}
          .ToStatus();
    }
    EraseImport(txn, current->plan);
    ContinueHistory(txn, *current, /*has_adopted=*/!in.empty());
    commands::RulesOf(txn).follows_source = engine::SettingsOf(txn).read_only;
  }
  reply.Ok();
  return Status::Ok();
}

Status Attach(engine::Txn& txn, std::string_view in, resp::Writer& reply) {
  uint64_t generation = 0;
  size_t source = 0;
  uint64_t token = 0;
  if (!TakeFields(&in, generation, source, token)) return Malformed();
  std::optional<ImportProgress> progress = ReadProgress(txn, source);
  if (!progress || ReadPlan(txn).value().generation != generation) return Superseded();
  if (progress->link != LinkState::kFailed) {
    Fence(token, &*progress);
    WriteProgress(txn, source, *progress);
  }
  reply.Bulk(progress->Encode());
  return Status::Ok();
}

Status ApplySteps(const ApplyContext& context, std::string_view in, resp::Writer& reply) {
  size_t source = 0;
  uint64_t token = 0;
  uint64_t first = 0;
  if (!TakeFields(&in, source, token, first)) return Malformed();
  std::optional<ImportProgress> progress = ReadProgress(context.txn, source);
  if (!progress || progress->token != token) return Superseded();
  if (progress->link != LinkState::kFailed && first <= progress->steps) {
    RunSteps(context, source, first, in, &*progress);
    WriteProgress(context.txn, source, *progress);
  }
  if (progress->link == LinkState::kFailed) return Custom("ERR " + progress->error);
  const bool has_stale_keys = !progress->stale.offsets.empty();
  if (has_stale_keys) reply.Array(2);
  reply.Integer(static_cast<int64_t>(progress->steps));
  if (has_stale_keys) reply.Integer(static_cast<int64_t>(progress->SettledOffset()));
  return Status::Ok();
}

Status Dispatch(const ApplyContext& context, std::string_view in, resp::Writer& reply) {
  ImportRequest request = ImportRequest::kStart;
  if (!TakeFields(&in, request)) return Malformed();
  switch (request) {
    case ImportRequest::kStart:
      return Start(context.txn, in, reply);
    case ImportRequest::kStop:
      return Stop(context.txn, in, reply);
    case ImportRequest::kAttach:
      return Attach(context.txn, in, reply);
    case ImportRequest::kSteps:
      return ApplySteps(context, in, reply);
    case ImportRequest::kAdopt:
      return Adopt(context, in, reply);
  }
  return Malformed();
}

}  // namespace

void ApplyRequest(const ApplyContext& context, commands::Args args, std::string* out) {
  resp::Writer reply(out, 2);
  const bool is_valid = args.size() == 1 && context.txn.machine_version() >= engine::kMigration;
  const Status status = is_valid ? Dispatch(context, args[0], reply) : Malformed();
  if (!status.ok()) commands::WriteError(status, reply);
}

Status CheckCutover(const Import& current) {
  if (current.IsUntouched()) return Status::Ok();
  for (size_t source = 0; source < current.progress.size(); ++source) {
    const ImportProgress& progress = current.progress[source];
    const bool failed = progress.link == LinkState::kFailed;
    if (!failed && progress.copy == Copy::kComplete) continue;
    return Custom(fmt::format(
        "ERR the import from {} {}; REPLICAOF NO ONE FORCE ends it and keeps {}",
        current.SourceName(source),
        failed ? "has stopped: " + progress.error : "has not finished loading its snapshot",
        progress.copy == Copy::kOutdated ? "the last complete copy" : "the data so far"));
  }
  return Status::Ok();
}

}  // namespace metastore::migration
