// DryRun: marks a thread whose work is thrown away and only shows what the real work will read
// (engine/reads/dry_runner.h).
//
// Data that is not in memory looks absent in a dry run, so the state may contradict itself. A
// failed CHECK therefore throws Missed instead of ending the process. Stored bytes are never made
// up.
#pragma once

namespace metastore {

class DryRun {
 public:
  // The operation needs data that is not loaded yet.
  struct Missed {};

  DryRun() { active_ = true; }
  ~DryRun() { active_ = false; }
  DryRun(const DryRun&) = delete;
  DryRun& operator=(const DryRun&) = delete;

  static bool active() { return active_; }

 private:
  static constinit inline thread_local bool active_ = false;
};

// Lets a dry run continue after an operation that misses, so that it finds the misses of the
// following ones too. The result is then false, null or empty. Other threads only call `operation`.
template <class Operation>
auto UnlessMissed(const Operation& operation) {
  try {
    return operation();
  } catch (const DryRun::Missed&) {
    return decltype(operation())();
  }
}

}  // namespace metastore
