// CompileWatch: lets operators see and stop the compiling of a script or library, which can take
// seconds. It is in force for one call of Vm::Compile or Vm::Load.
#pragma once

#include <cstdint>
#include <exception>
#include <utility>

#include "base/dry_run.h"
#include "base/work_watch.h"
#include "commands/script_watcher.h"
#include "script/vm.h"

namespace metastore::commands {

class CompileWatch {
 public:
  // A constant of state machine 11. A replica that has the program cached adds the same weight.
  static constexpr uint64_t kStepWeight = 2;

  struct Cause {
    bool is_weighed = false;         // a write command has brought the text
    ScriptWatcher* reads = nullptr;  // set for a read
  };

  CompileWatch(script::Vm* vm, Cause cause) : vm_(*vm), cause_(cause) {
    vm_.poll = [this](uint64_t steps) { return MayContinue(steps); };
  }
  ~CompileWatch() { vm_.poll = nullptr; }
  CompileWatch(const CompileWatch&) = delete;
  CompileWatch& operator=(const CompileWatch&) = delete;

  // Throws what a poll has thrown, or returns the error with which a read was stopped.
  Status Finish() {
    if (thrown_) std::rethrow_exception(thrown_);
    if (cause_.is_weighed) WorkWatch::Add(kStepWeight * (vm_.steps() - weighed_steps_));
    return is_listed_ ? cause_.reads->End({}, {}) : Status::Ok();
  }

 private:
  // Ordinary programs need fewer, and so does preparing a new Vm.
  static constexpr uint64_t kUnwatchedSteps = 1'000'000;

  bool MayContinue(uint64_t steps) noexcept {
    if (steps < kUnwatchedSteps) return true;
    if (DryRun::active()) return false;
    if (cause_.reads != nullptr) {
      if (!std::exchange(is_listed_, true)) cause_.reads->Begin("compiler", /*is_function=*/false);
      return cause_.reads->MayContinue({steps});
    }
    try {
      if (!cause_.is_weighed) return WorkWatch::Poll(), true;
      WorkWatch::Add(kStepWeight * (steps - std::exchange(weighed_steps_, steps)));
    } catch (...) {
      thrown_ = std::current_exception();  // only Lua's own exceptions may unwind through Lua
    }
    return !thrown_;
  }

  script::Vm& vm_;
  const Cause cause_;
  uint64_t weighed_steps_ = 0;
  bool is_listed_ = false;
  std::exception_ptr thrown_;
};

}  // namespace metastore::commands
