// What operators and clients are told about scripts that run for long.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::replica {

struct RunningScript {
  std::string name;  // a function's name or a script's SHA-1
  bool is_function = false;
  int64_t began_ns = 0;
};

// Programs match the first sentence.
inline constexpr std::string_view kScriptKilledError =
    "ERR Script killed by user with SCRIPT KILL... It had no effect.";

inline std::string ScriptTimeoutError(int64_t timeout_ms) {
  return "ERR the script was stopped after " + std::to_string(timeout_ms) + " ms (script-timeout)";
}

// A timeout of 0 is none.
inline bool HasTimedOut(const RunningScript& script, int64_t timeout_ms, int64_t now_ns) {
  return timeout_ms > 0 && (now_ns - script.began_ns) / 1'000'000 >= timeout_ms;
}

}  // namespace metastore::replica
