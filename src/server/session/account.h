// What is counted for a user, and a session's place within the user's limits
// (server/dispatch/user_limits.h).
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <string>

#include "base/published.h"

namespace metastore::server {

// The work of one user on one I/O loop, which alone writes it.
struct UserWork {
  Published<uint64_t> commands, errors, delays, io_ns, apply_ns, bytes_in, bytes_out, logged_bytes;
  Published<uint64_t> reads;   // of Redis clients, and so without health checks
  Published<uint64_t> in_log;  // unanswered commands

  // For sharing the loop and the log with other users.
  int64_t looked_ns = 0;
  uint64_t activity_of_others = 0;  // at that time
  int64_t contended_until_ns = 0;
  uint64_t promised_turn = 0;  // in this turn of the loop, waiting sessions go first
  uint64_t promised_commands = 0;
  uint64_t read_turn = 0;
  uint64_t reads_before = 0;  // that turn
};

// When a user's next command is due under its rate, for all loops.
struct UserPace {
  std::atomic<int64_t> interval_ns = 0;
  std::atomic<int64_t> next_ns = 0;
};

struct Account {
  // After a change of the session's user.
  void Reopen() { opened = cleared = 0; }

  static inline UserWork of_nobody;

  UserWork* work = &of_nobody;
  // Versions of the settings: as of which the members are, and as of which no limit applies.
  uint64_t opened = 0;
  uint64_t cleared = 0;
  std::optional<std::string> connected_as;  // the user among whose connections it counts
  UserPace* pace = nullptr;                 // null without a rate
  int64_t interval_ns = 0;
  uint64_t paid_commands = 0;  // so many of its commands have their time
  int64_t due_ns = 0;          // of the last of them
  uint64_t turn = 0;           // see UserWork::promised_turn
};

}  // namespace metastore::server
