// Runs command handlers under a MemoryBudget, and turns an overrun into an error. As with any error
// of a handler, the caller discards the partial reply.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/memory_budget.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// A read that a script calls stays under the script's budget, and an overrun stops the script.
// A read in a transaction also pays for the replies before it.
Status RunBudgetedRead(const CommandSpec& spec, ReadContext& context, Args args,
                       resp::Writer& reply, size_t earlier_reply_bytes = 0);
// A local command pays for its reply as a read does.
Status RunBudgetedLocal(const CommandSpec& spec, server::LocalContext& context, Args args,
                        resp::Writer& reply);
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

  // A command that exceeds the budget is rolled back.
  Status RunWrite(const CommandSpec& spec, WriteContext& context, Args args, resp::Writer& reply);
  // For a read that all replicas run; from state machine 12.
  Status RunRead(const CommandSpec& spec, ReadContext& context, Args args,
                 resp::Writer& reply) const;
  // For the reply of such a read, if it stays in memory until its transaction ends.
  Status HoldReply(const CommandSpec& spec, Args args, uint64_t bytes);
  void ReleaseReplies() { spent_.held_bytes = 0; }
  bool unspent() const { return spent_.written_bytes == 0; }
  bool half_spent() const { return MemoryBudget::PeakOf(spent_) > limit_bytes_ / 2; }
  // Whether engine::kMaxEntryWeight applies to the commands.
  bool limits_weight(const engine::Txn& txn) const {
    return limit_bytes_ == 0 || txn.machine_version() < engine::kBacklogs;
  }

 private:
  uint64_t limit() const { return limit_bytes_ == 0 ? UINT64_MAX : limit_bytes_; }
  // Older state machines have another wording.
  Status Exceeded(const std::string& remedy, bool is_current = true) const;

  uint64_t limit_bytes_;
  MemoryBudget::Charges spent_;
};

}  // namespace metastore::commands
