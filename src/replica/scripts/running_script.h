// What operators and clients are told about scripts and commands that run for long.
#pragma once

#include <cstdint>
#include <string>

#include "machine/verdicts/referee.h"

namespace metastore::replica {

struct RunningScript {
  std::string name;  // of a function, a command or background work, or a script's SHA-1
  RunKind kind = RunKind::kScript;
  int64_t began_ns = 0;
};

// A run that has taken this long raises the alarm, and a shutdown waits no longer for one.
inline constexpr int64_t kScriptAlarmNs = 1'000'000'000;

inline std::string ScriptTimeoutError(int64_t timeout_ms) {
  return std::string(kScriptTimeoutError) + std::to_string(timeout_ms) + " ms (script-timeout)";
}

// A timeout of 0 is none.
inline bool HasTimedOut(const RunningScript& script, int64_t timeout_ms, int64_t now_ns) {
  return timeout_ms > 0 && (now_ns - script.began_ns) / 1'000'000 >= timeout_ms;
}

}  // namespace metastore::replica
