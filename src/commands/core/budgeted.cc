#include "commands/core/budgeted.h"

#include <string>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "resp/refusal.h"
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

}  // namespace

Status OverReadPool(const CommandSpec& spec, Args args, const MemoryBudget& budget) {
  return OverBudget(Cause::kReadBudget, MemoryBudget::MostReadBytes(),
                    ", shared by all running reads", Remedy(spec, args, budget));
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

Status EntryBudget::Exceeded(const CommandSpec& spec, Args args, const MemoryBudget& budget,
                             bool is_current) const {
  const std::string remedy =
      is_current ? Remedy(spec, args, budget)
                 : "Process less data at a time, or raise command-memory on every node";
  if (unspent()) return OverBudget(Cause::kCommandBudget, limit_bytes_, "", remedy);
  const std::string sharing =
      ", of which the writes just before it hold " + std::to_string(MemoryBudget::PeakOf(spent_));
  return OverBudget(
      Cause::kEntryBudget, limit_bytes_,
      is_current ? sharing : sharing + ", so a retry may succeed",
      is_current ? remedy + ". Unless those writes are of its transaction, a retry may succeed"
                 : remedy);
}

Status EntryBudget::HoldReply(const CommandSpec& spec, Args args, uint64_t bytes) {
  MemoryBudget budget(limit(), spent_, /*has_two_peaks=*/true);
  if (!MemoryBudget::TryHold(MemoryBudget::kReplyCopies * bytes)) {
    return Exceeded(spec, args, budget, /*is_current=*/true);
  }
  spent_.held_bytes = budget.charges().held_bytes;
  return Status::Ok();
}

}  // namespace metastore::commands
