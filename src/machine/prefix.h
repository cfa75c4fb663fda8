// ONCE, IFREV and IFLOCK are prefixes: each takes another command as its last arguments, which may
// be a prefix itself. In a transaction, a prefix without a command guards the whole transaction.
#pragma once

#include "base/status.h"
#include "commands/core/command_spec.h"

namespace metastore::replica {

// For one command. It bounds all recursion over prefixes.
inline constexpr int kMaxPrefixes = 16;
// Constants of the state machine.
inline constexpr size_t kMaxTokenBytes = 256;
inline constexpr size_t kMaxStoredReplyBytes = 1 << 20;

inline bool IsPrefix(const commands::CommandSpec& spec) { return spec.inner_at != 0; }
inline bool IsOnce(const commands::CommandSpec& spec) {
  return spec.Has(commands::Trait::kStoresReply);
}
inline bool IsGuard(const commands::CommandSpec& spec, commands::Args args) {
  return IsPrefix(spec) && args.size() == spec.inner_at;
}
// Empty unless this is a prefix with a command.
inline commands::Args InnerArgs(const commands::CommandSpec& spec, commands::Args args) {
  if (!IsPrefix(spec) || args.size() <= spec.inner_at) return {};
  return args.subspan(spec.inner_at);
}

// Cuts the prefixes off *args, which is not empty. Returns the remaining command, null if unknown.
inline const commands::CommandSpec* SkipPrefixes(commands::Args* args,
                                                 commands::CommandFinder find) {
  const commands::CommandSpec* spec = find(args->front());
  while (spec != nullptr && !InnerArgs(*spec, *args).empty()) {
    *args = InnerArgs(*spec, *args);
    spec = find(args->front());
  }
  return spec;
}

// Returns the error for the client unless this prefix is a guard or leads to a command that it may
// run. The arity must fit.
Status CheckPrefix(const commands::CommandSpec& spec, commands::Args args,
                   commands::CommandFinder find);

}  // namespace metastore::replica
