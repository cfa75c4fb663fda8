// ScriptWatcher: the way to end a script from outside, which does not depend on its step limit.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/status.h"

namespace metastore::commands {

// A script is long once its steps and the weights of its calls exceed kLongScriptSteps. The weights
// are pessimistic, because a call may wait for the disk and a walk over the keyspace may skip any
// number of tombstones. These are constants of state machine 10.
inline constexpr uint64_t kLongScriptSteps = 2'000'000;
inline constexpr uint64_t kCallWeight = 1'000;
inline constexpr uint64_t kWeightPerCommandStep = 64;
inline constexpr uint64_t kWeightPerReadPoll = 100'000;  // engine::ReadPoll
inline constexpr uint64_t kKeyspaceWalkWeight = 500'000;

// If `is_long` holds at any point of a run, it holds at the end of that run on every replica.
struct ScriptProgress {
  uint64_t steps = 0;
  bool is_long = false;
};

// All calls come from the thread that runs the script.
class ScriptWatcher {
 public:
  virtual ~ScriptWatcher() = default;

  // `name` is a function's name or a script's SHA-1.
  virtual void Begin(std::string_view name, bool is_function) = 0;
  // Called before the script starts, after each command and every few thousand steps.
  virtual bool MayContinue(const ScriptProgress& progress) = 0;
  // An error replaces the script's reply and effects; it is required if MayContinue was false.
  // `limit_error` is empty unless script-steps or script-memory stopped the script. May block.
  virtual Status End(const ScriptProgress& progress, std::string_view limit_error) = 0;
};

}  // namespace metastore::commands
