// The slot that one command's arguments name. Prefixes and transactions are a matter of
// machine/routing/command_slot.h.
#pragma once

#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::commands {

// These stand in the place of a slot number.
inline constexpr int kNoSlot = -1;
inline constexpr int kCrossSlot = -2;
// Only the change stream's key is named. Each shard has its own, whatever slot the name hashes to.
inline constexpr int kEveryShard = -3;

// The slot of two commands or keys together.
constexpr int JoinSlots(int a, int b) {
  if (a == b || b == kNoSlot) return a;
  if (a == kNoSlot || a == kEveryShard) return b;
  return b == kEveryShard ? a : kCrossSlot;
}

// LOCK and IFLOCK. A lock is not a key, so it keeps its slot if it has the change stream's name.
bool NamesLock(const CommandSpec& spec);

// `stream_key` is the change stream's, or empty.
int SlotOfKey(std::string_view key, std::string_view stream_key);
// Of its keys, lock names and shard channels, or the slot that it names by number. `spec` is a
// subcommand's own, and the arity must fit.
int SlotOfKeys(const CommandSpec& spec, Args args, std::string_view stream_key);

}  // namespace metastore::commands
