// The memory budgets of commands, and the errors for an overrun. RunCommand opens the budgets.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/memory_budget.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

Status OverReadPool(const CommandSpec& spec, Args args, const MemoryBudget& budget);
// For a request that is refused before the log (replica::Intake::max_request_bytes).
Status RequestTooLarge(uint64_t bytes, uint64_t max_bytes);
bool IsOverBudget(const Status& status);
// Whether an error line reports a command that command-memory, script-memory or script-steps has
// refused.
bool IsRefusedByOption(std::string_view line);

// The budget that the commands of one log entry share. Their writes stay in memory until the entry
// ends, so each command gets what the earlier ones have left. Apply role.
class EntryBudget {
 public:
  // 0: no limit.
  explicit EntryBudget(uint64_t limit_bytes = 0) : limit_bytes_(limit_bytes) {}

  bool is_limited() const { return limit_bytes_ != 0; }
  uint64_t limit() const { return is_limited() ? limit_bytes_ : UINT64_MAX; }
  const MemoryBudget::Charges& spent() const { return spent_; }
  // Takes the charges of a write that is kept.
  void Spend(const MemoryBudget::Charges& charges) {
    if (is_limited()) spent_ = {spent_.held_bytes, charges.written_bytes, charges.stored_bytes};
  }
  // The error for a command that has exceeded `budget`. Before state machine 12, `is_current` is
  // false and the wording differs.
  Status Exceeded(const CommandSpec& spec, Args args, const MemoryBudget& budget,
                  bool is_current) const;

  // For the reply of a read that all replicas run, if it stays in memory until its transaction
  // ends.
  Status HoldReply(const CommandSpec& spec, Args args, uint64_t bytes);
  void ReleaseReplies() { spent_.held_bytes = 0; }
  bool unspent() const { return spent_.written_bytes == 0; }
  bool half_spent() const { return MemoryBudget::PeakOf(spent_) > limit_bytes_ / 2; }
  // Whether engine::kMaxEntryWeight applies to the commands.
  bool limits_weight(const engine::Txn& txn) const {
    return limit_bytes_ == 0 || txn.machine_version() < engine::kBacklogs;
  }

 private:
  uint64_t limit_bytes_;
  MemoryBudget::Charges spent_;
};

}  // namespace metastore::commands
