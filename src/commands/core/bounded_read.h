// Reads whose reply is built whole: those of scripts and transactions, and the first attempt at a
// reply that may have to be streamed. The MemoryBudget bounds them.
#pragma once

#include <cstddef>
#include <string>

#include "base/memory_budget.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// Before state machine 12, further reads of a transaction fail once its replies have this size, and
// so does a longer reply in a script.
inline constexpr size_t kMaxWholeReplyBytes = size_t{64} << 20;

// Runs a read handler as long as what it adds to *out stays below `limit_bytes` and, with
// `in_a_moment`, as long as it does not walk over much without a reply. False: it was left, by an
// exception of its writer's sink, which goes no further than here. Otherwise *status is the
// handler's.
bool RunBounded(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
                size_t limit_bytes, bool in_a_moment, std::string* out, Status* status,
                size_t earlier_bytes = 0);

// Appends the reply or the error of a read to *out, and returns the error too. `earlier_bytes` is
// the size of the replies before it in its transaction.
Status RunWhole(const CommandSpec& spec, ReadContext& context, Args args, int protocol,
                size_t earlier_bytes, std::string* out);

// Charges the replies of a transaction outside the log to the memory that all reads share, from its
// first read to its last. Charging them for each read would make the node look for room each time.
class TransactionReplies {
 public:
  // No other budget may be in force. This one is only while it grows.
  TransactionReplies() { MemoryBudget::Exchange(nullptr); }
  // False: replies of this total size exceed command-memory.
  bool GrowTo(size_t bytes);

 private:
  MemoryBudget budget_ = MemoryBudget::ForRead();
};

// For a local command in a transaction, whose reply is in *out from `start` on. An error replaces a
// long reply if the transaction's other replies, of `other_bytes`, already fill command-memory.
void DropLongReply(size_t start, size_t other_bytes, std::string* out);

}  // namespace metastore::commands
