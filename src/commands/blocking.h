// Commands that wait for something to come to a key. Their handlers act at once and reply null
// where there is nothing; who waits, for how long and in which order is the server's
// (server/dispatch/waits.h).
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_spec.h"
#include "types/core/keyspace.h"

namespace metastore::commands {

// Redis adds its clock to a timeout, and refuses what is too large then. Replicas must agree, so
// here this stands for all clocks until 2109.
inline constexpr int64_t kMaxTimeoutMs = INT64_MAX - (int64_t{1} << 42);

// "timeout" of BLPOP and its like, in seconds, as milliseconds. Redis's errors.
Result<int64_t> ParseTimeout(std::string_view text, uint8_t machine_version);
// The timeout of WAIT and WAITAOF.
Status ParseTimeoutMs(std::string_view text, int64_t* timeout_ms);

// How often a node asks again for a client that waits for a lock.
inline constexpr int64_t kPlaceRefreshMs = 1000;

// How a client waits for a lock, whose feature keeps the queue. The name of the lock is the key.
struct LockWait {
  size_t owner_at;  // the index of the argument that names the owner
  // Appended to each try, so that the owner keeps its place in the queue.
  std::string_view keep_place;
  // The command and subcommand that give the place up. They take the name and the owner.
  std::string_view leave[2];
  std::optional<int64_t> (*timeout_ms)(Args args);  // see TimeoutMs
  // Returns the only owner that could acquire the lock now. Empty: any could.
  std::string (*next_owner)(const engine::View& view, int db, std::string_view name);
};

struct Blocking {
  types::Type waits_for = {};
  // The index of the timeout; negative from the end; 0: behind the word BLOCK, in milliseconds.
  int timeout_at = 0;
  bool first_key_only = false;  // the others are not waited for
  // What one client gets is gone for the others. Else all that wait are served.
  bool takes = true;
  // It fails when there is no such key any more, or one of another type.
  bool needs_key = false;
  bool pins_ids = false;           // see ArgsToWaitWith
  const LockWait* lock = nullptr;  // set if it waits for its turn at a lock, and not for a key
};

// Whether its clients wait in the replicated queues (machine/presence/wait_queues.h).
bool UsesWaitQueue(const CommandSpec& spec);
// Whether the reply of a blocking command means that it found nothing.
inline bool FoundNothing(std::string_view reply) {
  return reply == "*-1\r\n" || reply == "_\r\n" || reply == "$-1\r\n";
}

// Null for a command that never waits.
inline const Blocking* BlockingOf(const CommandSpec& spec) { return spec.blocking; }
// XREAD and XREADGROUP with BLOCK, which scripts could not call before state machine 9.
bool HasBlockOption(const CommandSpec& spec, Args args);
// 0: without end; none: with these arguments it does not wait, or they are wrong.
std::optional<int64_t> TimeoutMs(const Blocking& blocking, Args args);
std::vector<std::string> KeysWaitedFor(const Blocking& blocking, const CommandSpec& spec,
                                       Args args);

// What stands in the place of arguments when the command is run again: of XREAD's "$" the last id
// at the first time.
std::map<size_t, std::string> ArgsToWaitWith(const Blocking& blocking, const engine::View& view,
                                             int db, Args args);

}  // namespace metastore::commands
