#include "commands/core/budgeted.h"

#include <functional>
#include <optional>
#include <string>

#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "base/unwind.h"
#include "base/work_watch.h"
#include "commands/core/errors.h"
#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/save_point.h"
#include "script/heap_loan.h"

namespace metastore::commands {
namespace {

constexpr std::string_view kOverBudget = "OOM the command exceeds command-memory (";

Status OverBudget(uint64_t limit_bytes, const std::string& sharing) {
  return errors::Custom(std::string(kOverBudget) + std::to_string(limit_bytes) + " bytes" +
                        sharing +
                        ") and had no effect. Process less data at a time, or raise "
                        "command-memory on every node");
}

Status OverReadPool() {
  return OverBudget(MemoryBudget::ReadPoolBytes(), ", shared by all running reads");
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
  if (budget.exceeded()) status = OverReadPool();
  return status;
}

Status RunBudgetedLocal(const CommandSpec& spec, server::LocalContext& context, Args args,
                        resp::Writer& reply) {
  // These have an effect for each argument, and their replies are no larger than the request.
  if ((spec.categories & kAclPubsub) != 0) return spec.handler.local(context, args, reply);
  MemoryBudget budget = MemoryBudget::ForRead();
  Status status = RunUntilExceeded(spec.handler.local, context, args, reply);
  if (budget.exceeded()) status = OverReadPool();
  return status;
}

bool IsOverBudget(const Status& status) { return status.message().starts_with(kOverBudget); }

Status EntryBudget::RunWrite(const CommandSpec& spec, WriteContext& context, Args args,
                             resp::Writer& reply) try {
  if (RulesOf(context.txn()).out_of_memory && (spec.flags & kDenyOom) != 0) {
    return errors::Custom(engine::kOutOfMemoryError);
  }
  engine::KeyOwner* const owner = context.txn().observers().owner();
  if (limit_bytes_ == 0 && owner == nullptr && !context.Has(engine::kStoppableCommands)) {
    return RunWriteHandler(spec, context, args, reply);
  }
  MemoryBudget budget(limit_bytes_ == 0 ? UINT64_MAX : limit_bytes_ - written_bytes_);
  engine::SavePoint save_point(&context.txn());
  Status status;
  {
    const WorkLimit limit(context.txn());
    status =
        RunUntilExceeded(std::bind_front(RunWriteHandler, std::cref(spec)), context, args, reply);
  }
  if (!budget.exceeded()) {
    const std::string_view objection = owner == nullptr ? std::string_view() : owner->Objection();
    if (!objection.empty()) return errors::Custom(objection);
    WorkWatch::BeforeKeep();
    save_point.Keep();
    if (limit_bytes_ != 0) written_bytes_ += budget.written_bytes();
    return status;
  }
  if (written_bytes_ == 0) return OverBudget(limit_bytes_, "");
  return OverBudget(limit_bytes_, ", of which the writes just before it hold " +
                                      std::to_string(written_bytes_) + ", so a retry may succeed");
} catch (const unwind::CommandStopped& stopped) {
  return stopped.error;
}

}  // namespace metastore::commands
