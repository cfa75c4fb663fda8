// The rules for queueing commands in a transaction that has guards (machine/coordination/prefix.h).
#pragma once

#include <string_view>

#include "machine/coordination/prefix.h"
#include "server/session/transaction.h"

namespace metastore::server {

inline bool HasGuardAt(const Transaction& transaction, size_t i) {
  const Transaction::Queued queued = transaction.at(i);
  return coordination::IsGuard(*queued.command->spec, queued.args);
}

// A stored reply has to be equal on all replicas, and a retry repeats what the node runs itself.
inline bool MayRunUnderOnce(const Command& command) {
  const commands::CommandSpec& spec = *command.spec;
  if (coordination::IsOnce(spec) || (spec.flags & commands::kAdmin) != 0) return false;
  if (spec.handler.local != nullptr) return spec.Has(commands::Trait::kRepeatable);
  return spec.handler.write != nullptr || (spec.flags & commands::kNoscript) == 0;
}

// Returns the error if the command may not be queued next, and otherwise an empty string.
inline std::string_view GuardRefusal(const Transaction& transaction, const Command& command,
                                     commands::Args args) {
  if (transaction.size() == 0) return {};
  const commands::CommandSpec& spec = *command.spec;
  if (coordination::IsGuard(spec, args)) {
    if (!coordination::IsOnce(spec) && HasGuardAt(transaction, transaction.size() - 1)) return {};
    return "ERR a prefix without a command must precede the transaction's commands, with ONCE "
           "first";
  }
  if (MayRunUnderOnce(command) || !coordination::IsOnce(*transaction.command(0).spec) ||
      !HasGuardAt(transaction, 0)) {
    return {};
  }
  return "ERR this command is not allowed in a transaction with ONCE; send it separately";
}

}  // namespace metastore::server
