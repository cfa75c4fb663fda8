// DryRun: marks a thread whose work is thrown away and only shows what the real work will read
// (engine/reads/dry_runner.h).
//
// Data that is not in memory looks absent in a dry run, so the state may contradict itself. A
// failed CHECK therefore throws DataMissing instead of ending the process. Stored bytes are never
// made up.
#pragma once

#include <cstdint>
#include <unordered_map>
#include <unordered_set>

#include "base/running.h"
#include "base/unwind.h"

namespace metastore {

class DryRun {
 public:
  // One attempt at the work, on this thread.
  class Pass {
   public:
    explicit Pass(DryRun* run) { (this_run.dry_run = run)->in_pass_.clear(); }
    ~Pass() { this_run.dry_run = nullptr; }
    Pass(const Pass&) = delete;
    Pass& operator=(const Pass&) = delete;
  };

  static bool active() { return this_run.dry_run != nullptr; }
  // Grows whenever the run meets data that is not loaded.
  static uint64_t& misses() { return this_run.dry_run->misses_; }
  // Returns how many earlier passes have missed data in `region`, or 0 if this pass already has.
  static int CountMiss(uint64_t region) {
    return this_run.dry_run->in_pass_.insert(region).second ? this_run.dry_run->passes_[region]++
                                                            : 0;
  }

 private:
  uint64_t misses_ = 0;
  std::unordered_map<uint64_t, int> passes_;
  std::unordered_set<uint64_t> in_pass_;
};

// Lets a dry run continue after an operation that misses, so that it finds the misses of the
// following ones too. The result is then false, null or empty. Other threads only call `operation`.
template <class Operation>
auto UnlessMissed(const Operation& operation) {
  try {
    return operation();
  } catch (const unwind::DataMissing&) {
    return decltype(operation())();
  }
}

}  // namespace metastore
