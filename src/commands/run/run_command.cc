#include "commands/run/run_command.h"

#include <algorithm>
#include <optional>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "base/work_watch.h"
#include "commands/core/errors.h"
#include "commands/core/glob_meter.h"
#include "commands/core/keys.h"
#include "commands/core/write_rules.h"
#include "commands/run/admission.h"
#include "engine/core/save_point.h"
#include "resp/refusal.h"
#include "script/heap_loan.h"

namespace metastore::commands {
namespace {

// One admitted command, with the scopes that are in force while it runs.
class Attempt {
 public:
  Attempt(const Route& route, const CommandSpec& spec, int db, Args args, resp::Writer& reply)
      : route_(route),
        spec_(spec),
        db_(db),
        args_(args),
        reply_(reply),
        counting_(route.lookups != nullptr ? route.lookups : this_run.lookups) {
    if (route.uses != nullptr) uses_.emplace(route.uses, CountsAsUse());
    OpenBudget();
  }

  Outcome Run() {
    try {
      Status status = route_.entry != nullptr && route_.txn != nullptr && budget_
                          ? WriteOrRollBack()
                          : CallHandler();
      // A script may have caught the exception.
      if (!budget_ || !budget_->exceeded()) return {std::move(status)};
    } catch (const unwind::MemoryExceeded&) {
      if (!budget_) throw;
    } catch (const unwind::CommandStopped& stopped) {
      if (route_.kind == Route::kScript) throw;
      return {Status(Code::kLimit, stopped.error.message(), stopped.error.subcode())};
    } catch (const unwind::ReplyLeft&) {
      return {Status::Ok(), /*is_reply_left=*/true};
    }
    return {OverBudget()};
  }

 private:
  bool Has(uint8_t version) const { return route_.view->machine_version() >= version; }

  bool CountsAsUse() const {
    if (route_.touch == Route::Touch::kAll) return (spec_.flags & kAdmin) == 0;
    return route_.touch == Route::Touch::kExplicit && spec_.Has(Trait::kTouches);
  }

  // Without a budget of its own, the command is charged to that of the work around it, if any.
  void OpenBudget() {
    switch (route_.kind) {
      case Route::kLocal:
        // These have an effect for each argument, and their replies are no larger than the request.
        if ((spec_.categories & kAclPubsub) == 0) budget_.emplace(MemoryBudget::ForRead());
        return;
      case Route::kRead:
        if (DryRun::active()) return;  // it must not take memory from real reads
        budget_.emplace(MemoryBudget::ForRead());
        if ((spec_.categories & kAclScripting) != 0) heap_.emplace();
        return;
      case Route::kLog:
      case Route::kReplay:
        // Older entries without a limit keep whatever a command has written.
        if (route_.entry->is_limited() || Has(engine::kStoppableCommands) ||
            route_.txn->observers().owner() != nullptr) {
          budget_.emplace(route_.entry->limit(), route_.entry->spent(),
                          /*has_two_peaks=*/Has(engine::kBacklogs));
        }
        return;
      case Route::kStored:
      case Route::kTrial:
        budget_.emplace(route_.memory_bytes);
        if (route_.kind == Route::kTrial && (spec_.flags & kRunsScript) != 0) heap_.emplace();
        return;
      case Route::kScript:
      case Route::kUnmetered:
        return;
    }
  }

  Status OverBudget() const {
    CHECK(budget_.has_value());
    if (route_.entry != nullptr) {
      return route_.entry->Exceeded(spec_, args_, *budget_, Has(engine::kBacklogs));
    }
    if (route_.memory_bytes == 0) return OverReadPool(spec_, args_, *budget_);
    return resp::Refusal{resp::Cause::kOtherMemory, "the read exceeds command-memory",
                         "read less at a time"}
        .ToStatus();
  }

  Status CallHandler() {
    if (route_.local != nullptr) return spec_.handler.local(*route_.local, args_, reply_);
    if (route_.locals != nullptr) return spec_.in_script(*route_.locals, args_, reply_);
    const types::Lookups::Only counted(CountedKeys(spec_, args_));
    return route_.txn != nullptr && spec_.handler.write != nullptr ? Write() : Read();
  }

  Status Read() {
    // All replicas must count the work of matching patterns alike.
    std::optional<GlobPoll> glob_poll;
    if (EnclosingScript* script = route_.script) {
      glob_poll.emplace([script] { script->Poll(); });
    } else if (route_.kind == Route::kLog || route_.kind == Route::kStored) {
      glob_poll.emplace(WeighGlobs);
    } else if (budget_ && route_.earlier_reply_bytes != 0) {
      MemoryBudget::Hold(MemoryBudget::kReplyCopies * route_.earlier_reply_bytes);
    }
    const uint64_t seed = route_.seeds != nullptr ? route_.seeds->Next() : route_.seed;
    ReadContext context(*route_.view, db_, seed, route_.sender);
    return spec_.handler.read(context, args_, reply_);
  }

  Status Write() {
    WriteContext context(*route_.txn, db_, route_.sender);
    const WriteCall call = {spec_, context, args_, reply_};
    WriteRules& rules = RulesOf(*route_.txn);
    rules.upkeep_steps = 0;
    return rules.recorder == nullptr ? call.Run() : rules.recorder->Record(call);
  }

  // Each return before Keep undoes the write, and so does an exception. As in Redis, an ordinary
  // error does not.
  Status WriteOrRollBack() {
    engine::Txn& txn = *route_.txn;
    engine::KeyOwner* const owner = txn.observers().owner();
    engine::SavePoint save_point(&txn);
    Status status;
    {
      const WorkLimit work_limit(txn);
      status = CallHandler();
    }
    if (MemoryBudget::CurrentIsExceeded()) return status;
    const std::string_view objection = owner == nullptr ? std::string_view() : owner->Objection();
    if (!objection.empty()) return errors::Custom(objection);
    if (status.code() == Code::kLimit && Has(engine::kBacklogs)) return status;
    WorkWatch::BeforeKeep();
    save_point.Keep();
    route_.entry->Spend(MemoryBudget::CurrentCharges());
    return status;
  }

  // In its scope unwind::CommandStopped may be thrown.
  class WorkLimit {
   public:
    explicit WorkLimit(const engine::Txn& txn) : rules_(RulesOf(txn)) {
      rules_.limits_work = txn.machine_version() >= engine::kFullBudget;
    }
    ~WorkLimit() { rules_.limits_work = false; }
    WorkLimit(const WorkLimit&) = delete;
    WorkLimit& operator=(const WorkLimit&) = delete;

   private:
    WriteRules& rules_;
  };

  const Route& route_;
  const CommandSpec& spec_;
  const int db_;
  const Args args_;
  resp::Writer& reply_;
  const types::Lookups::Scope counting_;
  std::optional<types::UseRecorder::Scope> uses_;
  std::optional<MemoryBudget> budget_;
  std::optional<script::HeapLoan> heap_;  // is charged to budget_
};

Status Admit(const Route& route, const CommandSpec& spec, int db, Args args) {
  if (route.kind == Route::kScript) return AdmitScriptCall(route, db, args);
  return route.entry != nullptr && route.txn != nullptr ? AdmitWrite(route, spec, db, args)
                                                        : Status::Ok();
}

}  // namespace

Status WriteCall::Run() const { return spec.handler.write(context, args, reply); }

Outcome RunCommand(const Route& route, const CommandSpec& spec, int db, Args args,
                   resp::Writer& reply) {
  const size_t start = reply.out()->size();
  Status refusal = Admit(route, spec, db, args);
  Outcome outcome =
      refusal.ok() ? Attempt(route, spec, db, args, reply).Run() : Outcome{std::move(refusal)};
  if (!outcome.status.ok()) [[unlikely]] {
    // A sink may have emptied the buffer.
    reply.out()->resize(std::min(start, reply.out()->size()));
    WriteError(outcome.status, reply);
  }
  return outcome;
}

}  // namespace metastore::commands
