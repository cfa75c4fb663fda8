#include "features/migration/state/step_runner.h"

#include <fmt/format.h>

#include "base/log.h"
#include "base/parse.h"
#include "commands/chunk_loading.h"
#include "commands/core/errors.h"
#include "commands/run/run_command.h"
#include "commands/source_commands.h"
#include "engine/core/released_versions.h"
#include "engine/core/save_point.h"
#include "engine/core/slot_states.h"
#include "features/migration/state/slot_rules.h"
#include "features/migration/state/steps.h"
#include "machine/deletion_work.h"
#include "types/core/keyspace.h"
#include "types/core/shadow_databases.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::CommandSpec;

constexpr size_t kShownNameBytes = 64;

// The step must be sent again in a later entry.
Status Deferred() { return Status(Code::kBusy); }
Status MalformedStep() { return Status::Corruption("the log holds a malformed step"); }

// A write handler, so that chunks run under the entry's budget. args := load-id chunk
Status LoadNextChunk(commands::WriteContext& ctx, Args args, resp::Writer& /*reply*/) {
  RETURN_IF_ERROR(CheckChunk(ctx.txn(), args[1]));
  const uint64_t number = types::FindLoad(ctx.txn(), args[0]).value_or(types::Load()).chunks;
  return commands::LoadChunk(ctx, args[0], number, args[1], commands::Existing::kReplace).status();
}

void Invalidate(const engine::Txn& txn, ImportProgress* progress) {
  const bool stays = txn.machine_version() >= engine::kWayBack && progress->copy >= Copy::kComplete;
  progress->copy = stays ? Copy::kOutdated : Copy::kPartial;
}

class StepRunner {
 public:
  StepRunner(const ApplyContext& context, size_t source, ImportProgress* progress)
      : context_(context), txn_(context.txn), source_(source), progress_(*progress) {
    txn_.SuspendExpiry(true);
  }
  ~StepRunner() {
    txn_.SuspendExpiry(false);
    txn_.Attached<commands::SourceRules>() = {};
  }
  StepRunner(const StepRunner&) = delete;
  StepRunner& operator=(const StepRunner&) = delete;

  Status Run(uint64_t first, std::string_view steps) {
    for (uint64_t i = 0; !steps.empty(); ++i) {
      Step step;
      if (!step.TakeFrom(&steps)) return MalformedStep();
      if (first + i < progress_.steps) continue;
      if (txn_.weight().bytes() >= engine::kMaxEntryWeight / 2 || context_.budget.half_spent()) {
        return Deferred();
      }
      has_whole_budget_ = context_.budget.unspent();
      RETURN_IF_ERROR(RunStep(step));
      ++progress_.steps;
    }
    return Status::Ok();
  }

 private:
  Status RunStep(const Step& step) {
    switch (step.kind) {
      case Step::Kind::kCommands:
        RETURN_IF_ERROR(RunCommands(step.body));
        return MoveTo(step);
      case Step::Kind::kBeginSnapshot:
        return BeginSnapshot(step);
      case Step::Kind::kPurge:
        return Purge();
      case Step::Kind::kChunk:
        return LoadChunk(step);
      case Step::Kind::kEndSnapshot:
        types::EndLoad(txn_, LoadId(source_));
        progress_.copy = Copy::kComplete;
        return MoveTo(step);
      case Step::Kind::kResume:
        return SetLinkUp(step.body);
      case Step::Kind::kInvalidate:
        Invalidate(txn_, &progress_);
        return Status::Ok();
      case Step::Kind::kLag:
        if (step.extra != Step::kUnknownLag) progress_.source_offset = step.number;
        progress_.lag_bytes = static_cast<int64_t>(step.extra);
        if (progress_.lag_bytes >= 0) progress_.updated_ms = txn_.wall_ms();
        return Status::Ok();
      case Step::Kind::kDown:
        progress_.link = LinkState::kDown;
        progress_.error = Printable(step.body);
        return Status::Ok();
      case Step::Kind::kFail:
        return Status::Corruption(std::string(step.body));
      case Step::Kind::kRules:
        return SetRules(step.number);
      case Step::Kind::kBeginCopies:
        if (!progress_.has_rules()) break;
        types::BeginLoad(txn_, LoadId(source_));
        return Status::Ok();
      case Step::Kind::kEndCopies:
        if (!progress_.has_rules()) break;
        return EndCopies(step.body);
      case Step::Kind::kPublish:
        if (!types::ShadowDatabases(txn_)) break;
        types::PublishShadowDatabases(txn_);
        DeleteLibrariesExcept(step.body);
        return Status::Ok();
    }
    return MalformedStep();
  }

  Status SetRules(uint64_t number) {
    if (txn_.machine_version() < engine::kRuleSets || number == 0 ||
        number >= static_cast<uint64_t>(commands::RuleSet::kCount)) {
      return MalformedStep();
    }
    progress_.rules = static_cast<commands::RuleSet>(number);
    return Status::Ok();
  }

  // Indexes can make each deletion costly, so the step may take several entries.
  Status EndCopies(std::string_view body) {
    replica::DeletionWork work;
    for (StaleKeys::Key key; !body.empty();) {
      bool exists = false;
      if (!TakeFields(&body, key.first, key.second, exists)) return MalformedStep();
      if (work.spent()) return Deferred();
      if (progress_.stale.offsets.erase(key) == 0) continue;
      ++progress_.recopied_keys;
      const auto db = static_cast<int>(key.first);
      if (exists || txn_.observers().IsOwned(db, key.second)) continue;
      const replica::DeletionWork::Scope counted(&work, txn_);
      types::WritableKey(txn_, db, key.second).Delete();
    }
    types::EndLoad(txn_, LoadId(source_));
    return Status::Ok();
  }

  Status MoveTo(const Step& step) {
    progress_.offset = step.number;
    progress_.db = step.extra;
    progress_.updated_ms = txn_.wall_ms();
    return Status::Ok();
  }

  Status SetLinkUp(std::string_view replication_id) {
    progress_.replication_id = Printable(replication_id);
    progress_.link = LinkState::kUp;
    progress_.error.clear();
    progress_.updated_ms = txn_.wall_ms();
    return Status::Ok();
  }

  Status RunCommands(std::string_view body) {
    std::optional<engine::SavePoint> transaction;
    while (!body.empty()) {
      uint64_t db = 0;
      if (!TakeCommand(&body, &db, &args_)) return MalformedStep();
      if (!body.empty() && !transaction) transaction.emplace(&txn_);
      const Status status = RunCommand(db);
      if (!status.ok()) return Explain(Describe(args_, db), status);
    }
    if (transaction) transaction->Keep();
    return Status::Ok();
  }

  std::string Describe(Args args, uint64_t db) const {
    std::string name = Printable(args[0], kShownNameBytes);
    if (args.size() > 1) name.append(" ").append(Printable(args[1], kShownNameBytes));
    return fmt::format("'{}' in database {} at offset {}", name, db, progress_.offset);
  }

  // A definition replaces that of the same name, which a flush has kept, unless it is refused.
  Status RunIndexCommand(Args args) {
    const auto run = [this](Args command) {
      const auto spec =
          commands::FindSourceCommand(context_.find_command, command, txn_.machine_version());
      return spec.ok() && *spec != nullptr ? RunHandler(**spec, 0, command) : spec.status();
    };
    txn_.Attached<commands::SourceRules>() = {};
    engine::SavePoint replacement(&txn_);
    const std::string_view drop[] = {"FT.DROPINDEX", args[1]};
    const bool drops = EqualsIgnoreCase(args[0], drop[0]);
    Status status = drops || EqualsIgnoreCase(args[0], "FT.CREATE") ? run(drop) : Status::Ok();
    if (!commands::IsOverBudget(status)) status = drops ? Status::Ok() : run(args);
    if (status.ok()) replacement.Keep();
    if (status.ok() || MustDefer(status)) return status;
    ++progress_.index_refusals;
    progress_.index_refusal = Printable(Explain(Describe(args, 0), status).message());
    log::warn("live import: {}; the import continues", progress_.index_refusal);
    return Status::Ok();
  }

  Status RunCommand(uint64_t db) {
    const bool may_be_own = progress_.has_rules() && args_.size() > 2;
    if (may_be_own && args_[0] == kIndexCommand) return RunIndexCommand(Args(args_).subspan(1));
    if (db >= engine::kDatabases) return commands::errors::Custom("ERR DB index is out of range");
    StaleKeys& stale = progress_.stale;
    if (may_be_own && args_[0] == kStaleCommand) {
      for (const std::string_view key : Args(args_).subspan(2))
        stale.offsets.emplace(StaleKeys::Key(db, key), progress_.offset);
      progress_.stale_cause = "cannot apply " + Describe(Args(args_).subspan(1), db);
      return Status::Ok();
    }
    const Result<const CommandSpec*> spec =
        commands::FindSourceCommand(context_.find_command, args_, txn_.machine_version());
    if (!spec.ok() || *spec == nullptr) return spec.status();
    // Every master of a Redis Cluster sends FUNCTION DELETE for its own copy of the library.
    if ((*spec)->Has(commands::Trait::kDeletesLibrary) && !types::FindLibrary(txn_, args_.back())) {
      return Status::Ok();
    }
    RETURN_IF_ERROR(CheckSourceCommand(txn_, **spec, static_cast<int>(db), args_));
    if (!progress_.has_rules()) return RunHandler(**spec, static_cast<int>(db), args_);
    StaleKeys::Command command = {**spec, db, args_, std::nullopt};
    if (txn_.machine_version() >= engine::kImportDestinations) {
      command.destination = DestinationOf(**spec, static_cast<int>(db), args_);
    }
    if (command.destination) RETURN_IF_ERROR(CheckDestination(*command.destination));
    if (stale.Intercept(command, progress_.offset)) return Status::Ok();
    txn_.Attached<commands::SourceRules>().set = progress_.rules;
    Status status = RunHandler(**spec, static_cast<int>(db), args_);
    if (status.ok() || MustDefer(status) || !stale.AddWritten(command, progress_.offset))
      return status;
    progress_.stale_cause = Printable(Explain(Describe(args_, db), status).message());
    return Status::Ok();
  }

  // The source now has a key there. Going on would lose it, even if its origin were copied again.
  Status CheckDestination(const Destination& to) const {
    if (to.db >= engine::kDatabases)
      return commands::errors::Custom("ERR DB index is out of range");
    if (!txn_.observers().IsOwned(to.db, to.key)) return Status::Ok();
    return commands::errors::Custom("ERR its destination has the name of the change stream");
  }

  bool MustDefer(const Status& status) const {
    return commands::IsOverBudget(status) && !has_whole_budget_;
  }

  Status RunHandler(const CommandSpec& spec, int db, Args args) {
    if (txn_.weight().bytes() >= engine::kMaxEntryWeight) return commands::errors::EntryTooLarge();
    txn_.observers().Notify(&engine::KeyObserver::BeginCommand);
    const commands::Route route = {.kind = commands::Route::kReplay,
                                   .view = &txn_,
                                   .txn = &txn_,
                                   .sender = {.scripting = &context_.scripting},
                                   .entry = &context_.budget};
    reply_.clear();
    resp::Writer reply(&reply_, 2);
    Status status = commands::RunCommand(route, spec, db, args, reply).status;
    if (!status.ok() || !reply_.starts_with('-')) return status;
    return commands::errors::Custom(ErrorLine(reply_));
  }

  Status Explain(std::string_view what, const Status& status) const {
    if (MustDefer(status)) return Deferred();
    std::string error;
    resp::Writer writer(&error, 2);
    commands::WriteError(status, writer);
    return Status::Corruption(fmt::format("cannot apply {}: {}", what, ErrorLine(error)));
  }

  static std::string_view ErrorLine(std::string_view reply) {
    return reply.substr(1, reply.find('\r') - 1);
  }

  void DeleteLibrariesExcept(std::string_view ids) {
    for (const types::Library& library : types::AllLibraries(txn_)) {
      const types::ScriptId id = types::ScriptIdOf(library.code);
      if (ids.find(id.data(), 0, id.size()) == ids.npos) types::DeleteLibrary(txn_, library);
    }
  }

  Status BeginSnapshot(const Step& step) {
    // A source that restarted without its data must not erase the only remaining copy.
    const size_t digits = progress_.copy == Copy::kOutdated ? kClusterDigits : step.body.npos;
    if (progress_.copy >= Copy::kComplete &&
        progress_.replication_id.substr(0, digits) != step.body.substr(0, digits)) {
      return Status::Corruption(
          "the source has a new replication ID, so it was restarted or replaced and may have lost "
          "data");
    }
    Plan plan = ReadPlan(txn_).value();
    const bool reloads = progress_.copy != Copy::kNone;
    const bool is_shadowed = txn_.machine_version() >= engine::kWayBack && step.extra == 1;
    types::DropShadowDatabases(txn_);
    if (is_shadowed && !types::CreateShadowDatabases(txn_)) return Deferred();
    if (!is_shadowed && (plan.flush || (reloads && !plan.merges()))) {
      for (int db = 0; db < engine::kDatabases; ++db) types::FlushDatabase(txn_, db);
      DeleteLibrariesExcept("");
      plan.flush = false;
      WritePlan(txn_, plan);
    }
    types::BeginLoad(txn_, LoadId(source_));
    progress_.copy = is_shadowed ? Copy::kOutdated : Copy::kPartial;
    progress_.offset = progress_.source_offset = 0;
    progress_.stale = {};
    progress_.unpurged_dbs = reloads && plan.merges() ? engine::kDatabases : 0;
    progress_.purge_cursor = 0;
    ++progress_.snapshots;
    progress_.snapshot_keys = progress_.snapshot_read_bytes = 0;
    progress_.snapshot_total_bytes = step.number;
    return SetLinkUp(step.body);
  }

  Status Purge() {
    const std::string slots = ReadPlan(txn_).value().sources[source_].slots;
    const engine::SlotStates* states = engine::SlotStatesOf(txn_);
    replica::DeletionWork work;
    for (; progress_.unpurged_dbs > 0; --progress_.unpurged_dbs) {
      const int db = static_cast<int>(progress_.unpurged_dbs) - 1;
      std::vector<std::string> keys;
      const auto collect = [&](std::string_view key, const types::Header& /*header*/) {
        if (txn_.observers().IsOwned(db, key)) return;
        if (states != nullptr && !engine::IsWritable(states->OfKey(key))) return;
        if (client::OwnsKey(slots, key)) keys.emplace_back(key);
      };
      // Indexes can make each deletion costly.
      const uint64_t count = txn_.machine_version() >= engine::kFullBudget ? 16 : kKeysPerPurge;
      for (uint64_t seen = 0; seen < kKeysPerPurge && (seen == 0 || !work.spent()); seen += count) {
        const replica::DeletionWork::Scope counted(&work, txn_);
        progress_.purge_cursor = types::Scan(txn_, db, progress_.purge_cursor, count, collect);
        for (const std::string& key : keys) types::WritableKey(txn_, db, key).Delete();
        keys.clear();
        if (progress_.purge_cursor == 0) break;
      }
      if (progress_.purge_cursor != 0) return Deferred();
    }
    return Status::Ok();
  }

  Status LoadChunk(const Step& step) {
    txn_.Attached<commands::SourceRules>() = {};
    std::optional<types::InShadowDatabases> hidden;
    if (const auto shadows = types::ShadowDatabases(txn_)) hidden.emplace(txn_, *shadows);
    CommandSpec spec;
    spec.handler = LoadNextChunk;
    const std::string id = LoadId(source_);
    const std::string_view args[] = {id, step.body};
    const bool are_copies = progress_.has_rules() && progress_.copy == Copy::kComplete;
    if (const Status status = RunHandler(spec, 0, args); !status.ok()) {
      return Explain(are_copies ? "the copy of a key"
                                : fmt::format("the snapshot before byte {}", step.number),
                     status);
    }
    const types::Load load = types::FindLoad(txn_, id).value();
    if (load.kept > 0) {
      return Status::Corruption(
          fmt::format("the source's key '{}' has the name of the change stream", load.first_kept));
    }
    if (are_copies) return Status::Ok();
    progress_.snapshot_keys = load.stored;
    progress_.snapshot_read_bytes = step.number;
    return Status::Ok();
  }

  const ApplyContext& context_;
  engine::Txn& txn_;
  const size_t source_;
  ImportProgress& progress_;
  bool has_whole_budget_ = false;  // at the start of the current step
  std::vector<std::string_view> args_;
  std::string reply_;
};

}  // namespace

void RunSteps(const ApplyContext& context, size_t source, uint64_t first, std::string_view steps,
              ImportProgress* progress) {
  const Status status = StepRunner(context, source, progress).Run(first, steps);
  if (!status.ok() && status.code() != Code::kBusy) {
    progress->link = LinkState::kFailed;
    progress->error = Printable(status.message());
    types::EndLoad(context.txn, LoadId(source));
  }
  if (progress->stale.IsFull()) {
    progress->stale = {};
    Invalidate(context.txn, progress);
    progress->token = 0;  // ends the link, whose successor asks for a snapshot
    if (progress->link == LinkState::kUp) progress->link = LinkState::kDown;
    log::warn("live import: too many keys must be copied again, so it takes a new snapshot");
  }
  if (progress->link != LinkState::kUp) progress->lag_bytes = -1;
}

}  // namespace metastore::migration
