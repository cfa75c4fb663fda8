#include "commands/core/budgeted.h"

#include <functional>
#include <optional>
#include <string>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/parse.h"
#include "base/unwind.h"
#include "base/work_watch.h"
#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/save_point.h"
#include "resp/refusal.h"
#include "script/heap_loan.h"
#include "types/script_store.h"

namespace metastore::commands {
namespace {

using resp::Cause;

Status OverBudget(Cause cause, uint64_t limit_bytes, const std::string& sharing,
                  const std::string& remedy) {
  const std::string reason = "the command exceeds command-memory (" + std::to_string(limit_bytes) +
                             " bytes" + sharing + ") and had no effect. " + remedy;
  return resp::Refusal{cause, reason}.ToStatus(Code::kLimit);
}

// Names a script by its SHA-1 or its function. Keys and values are left out.
std::string Describe(const CommandSpec& spec, Args args) {
  std::string name(spec.name);
  if (!spec.Has(Trait::kCallsScript)) {
    return EqualsIgnoreCase(args[0], name) ? name : std::string(args[0]) + " " + name;
  }
  constexpr size_t kMaxNameBytes = 64;
  const bool is_named = spec.Has(Trait::kScriptBySha) || spec.Has(Trait::kScriptByName);
  return name + " " +
         (is_named ? std::string(args[1].substr(0, kMaxNameBytes))
                   : types::ToHex(types::ScriptIdOf(args[1])));
}

std::string Remedy(const CommandSpec& spec, Args args, const MemoryBudget& budget) {
  return "'" + Describe(spec, args) + "' needs at least " + std::to_string(budget.wanted_bytes()) +
         " bytes; use CONFIG SET command-memory on every node to admit it";
}

Status OverReadPool(const CommandSpec& spec, Args args, const MemoryBudget& budget) {
  return OverBudget(Cause::kReadBudget, MemoryBudget::MostReadBytes(),
                    ", shared by all running reads", Remedy(spec, args, budget));
}

// Returns the handler's status, which has no meaning if the budget is exceeded.
template <class Function, class Context>
Status RunUntilExceeded(Function handler, Context& context, Args args, resp::Writer& reply) {
  try {
    return handler(context, args, reply);
  } catch (const unwind::MemoryExceeded&) {
    return Status::Ok();
  }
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

}  // namespace

Status RunBudgetedRead(const CommandSpec& spec, ReadContext& context, Args args,
                       resp::Writer& reply, size_t earlier_reply_bytes) {
  const types::Lookups::Only counted(CountedKeys(spec, args));
  // A dry run has a budget of its own, and must not take memory from real reads.
  if (context.in_script() || DryRun::active()) return spec.handler.read(context, args, reply);
  MemoryBudget budget = MemoryBudget::ForRead();
  std::optional<script::HeapLoan> heap;
  if ((spec.categories & kAclScripting) != 0) heap.emplace();
  const auto read = [&](auto&... all) {
    MemoryBudget::Hold(MemoryBudget::kReplyCopies * earlier_reply_bytes);
    return spec.handler.read(all...);
  };
  Status status = RunUntilExceeded(read, context, args, reply);
  if (budget.exceeded()) status = OverReadPool(spec, args, budget);
  return status;
}

Status RunBudgetedLocal(const CommandSpec& spec, server::LocalContext& context, Args args,
                        resp::Writer& reply) {
  // These have an effect for each argument, and their replies are no larger than the request.
  if ((spec.categories & kAclPubsub) != 0) return spec.handler.local(context, args, reply);
  MemoryBudget budget = MemoryBudget::ForRead();
  Status status = RunUntilExceeded(spec.handler.local, context, args, reply);
  if (budget.exceeded()) status = OverReadPool(spec, args, budget);
  return status;
}

Status RequestTooLarge(uint64_t bytes, uint64_t max_bytes) {
  return OverBudget(Cause::kCommandBudget, max_bytes, " for one request",
                    "The smallest member cannot hold its " + std::to_string(bytes) +
                        " bytes; send less at a time, or give that member more memory");
}

bool IsOverBudget(const Status& status) { return resp::Refusal::Of(status).is_over_budget(); }

bool IsRefusedByOption(std::string_view line) {
  return resp::Refusal::IsMentioned(Cause::kCommandBudget, line) ||
         resp::Refusal::IsMentioned(Cause::kScriptLimit, line);
}

Status EntryBudget::Exceeded(const std::string& remedy, bool is_current) const {
  if (unspent()) return OverBudget(Cause::kCommandBudget, limit_bytes_, "", remedy);
  const std::string sharing =
      ", of which the writes just before it hold " + std::to_string(MemoryBudget::PeakOf(spent_));
  return OverBudget(
      Cause::kEntryBudget, limit_bytes_,
      is_current ? sharing : sharing + ", so a retry may succeed",
      is_current ? remedy + ". Unless those writes are of its transaction, a retry may succeed"
                 : remedy);
}

Status EntryBudget::RunRead(const CommandSpec& spec, ReadContext& context, Args args,
                            resp::Writer& reply) const {
  const types::Lookups::Only counted(CountedKeys(spec, args));
  MemoryBudget budget(limit(), spent_, /*has_two_peaks=*/true);
  Status status = RunUntilExceeded(spec.handler.read, context, args, reply);
  if (budget.exceeded()) status = Exceeded(Remedy(spec, args, budget));
  return status;
}

Status EntryBudget::HoldReply(const CommandSpec& spec, Args args, uint64_t bytes) {
  MemoryBudget budget(limit(), spent_, /*has_two_peaks=*/true);
  try {
    MemoryBudget::Hold(MemoryBudget::kReplyCopies * bytes);
  } catch (const unwind::MemoryExceeded&) {
    return Exceeded(Remedy(spec, args, budget));
  }
  spent_.held_bytes = budget.charges().held_bytes;
  return Status::Ok();
}

Status EntryBudget::RunWrite(const CommandSpec& spec, WriteContext& context, Args args,
                             resp::Writer& reply) try {
  if (RulesOf(context.txn()).out_of_memory && (spec.flags & kDenyOom) != 0) {
    return resp::kOverMaxMemory.ToStatus();
  }
  engine::KeyOwner* const owner = context.txn().observers().owner();
  if (limit_bytes_ == 0 && owner == nullptr && !context.Has(engine::kStoppableCommands)) {
    return RunWriteHandler(spec, context, args, reply);
  }
  const bool is_current = context.Has(engine::kBacklogs);
  MemoryBudget budget(limit(), spent_, /*has_two_peaks=*/is_current);
  engine::SavePoint save_point(&context.txn());
  Status status;
  {
    const WorkLimit work_limit(context.txn());
    status =
        RunUntilExceeded(std::bind_front(RunWriteHandler, std::cref(spec)), context, args, reply);
  }
  if (!budget.exceeded()) {
    const std::string_view objection = owner == nullptr ? std::string_view() : owner->Objection();
    if (!objection.empty()) return errors::Custom(objection);
    if (is_current && status.code() == Code::kLimit) return status;
    WorkWatch::BeforeKeep();
    save_point.Keep();
    if (limit_bytes_ != 0) {
      spent_ = {spent_.held_bytes, budget.charges().written_bytes, budget.charges().stored_bytes};
    }
    return status;
  }
  if (is_current) return Exceeded(Remedy(spec, args, budget));
  return Exceeded("Process less data at a time, or raise command-memory on every node",
                  /*is_current=*/false);
} catch (const unwind::CommandStopped& stopped) {
  return errors::Limit(stopped.error.message());
}

}  // namespace metastore::commands
