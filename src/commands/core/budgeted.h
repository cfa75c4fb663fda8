// Runs command handlers under a MemoryBudget, and turns an overrun into an error. As with any error
// of a handler, the caller discards the partial reply.
#pragma once

#include <cstdint>

#include "commands/core/command_spec.h"

namespace metastore::commands {

// A read that a script calls stays under the script's budget, and an overrun stops the script.
// A read in a transaction also pays for the replies before it.
Status RunBudgetedRead(const CommandSpec& spec, ReadContext& context, Args args,
                       resp::Writer& reply, size_t earlier_reply_bytes = 0);
// A local command pays for its reply as a read does.
Status RunBudgetedLocal(const CommandSpec& spec, server::LocalContext& context, Args args,
                        resp::Writer& reply);
bool IsOverBudget(const Status& status);

// The budget that the write commands of one log entry share. Their writes stay in memory until the
// entry ends, so each command gets what the earlier ones have left. Apply role.
class EntryBudget {
 public:
  // 0: no limit.
  explicit EntryBudget(uint64_t limit_bytes = 0) : limit_bytes_(limit_bytes) {}

  // A command that exceeds the budget is rolled back.
  Status RunWrite(const CommandSpec& spec, WriteContext& context, Args args, resp::Writer& reply);
  bool unspent() const { return written_bytes_ == 0; }
  bool half_spent() const { return written_bytes_ > limit_bytes_ / 2; }

 private:
  uint64_t limit_bytes_;
  uint64_t written_bytes_ = 0;
};

}  // namespace metastore::commands
