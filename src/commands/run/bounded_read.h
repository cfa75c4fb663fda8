// Reads whose reply is built whole: those of scripts and transactions, and the first attempt at a
// reply that may have to be streamed. The MemoryBudget bounds them.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "base/memory_budget.h"
#include "commands/core/command_spec.h"
#include "commands/run/route.h"

namespace metastore::commands {

// Before state machine 12, further reads of a transaction fail once its replies have this size, and
// so does a longer reply in a script.
inline constexpr size_t kMaxWholeReplyBytes = size_t{64} << 20;

// The first attempt at a read: appends its reply or its error to *out, and returns the error too.
// Nothing: a command with kLargeReply was stopped, because its reply has reached `limit_bytes` or
// it has walked over much without one. *out then ends with the beginning of that reply.
std::optional<Status> RunIfShort(const Route& route, const CommandSpec& spec, int db, Args args,
                                 int protocol, size_t limit_bytes, std::string* out);

// The same for a reply of any size.
Status RunWhole(const Route& route, const CommandSpec& spec, int db, Args args, int protocol,
                std::string* out);

// Charges the replies of a transaction outside the log to the memory that all reads share, from its
// first read to its last. Charging them for each read would make the node look for room each time.
class TransactionReplies {
 public:
  // False: replies of this total size exceed command-memory.
  bool GrowTo(size_t bytes);

 private:
  MemoryBudget budget_{MemoryBudget::ForRead()};
  const MemoryBudget::Scope uncharged_{nullptr};  // budget_ is in force only while it grows
};

// For a local command in a transaction, whose reply is in *out from `start` on. An error replaces a
// long reply if the transaction's other replies, of `other_bytes`, already fill command-memory.
void DropLongReply(size_t start, size_t other_bytes, std::string* out);

}  // namespace metastore::commands
