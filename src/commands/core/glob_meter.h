// GlobMeter: charges the glob patterns that are matched during its life to a script's steps. The
// worst case of a match is thousands of times its usual cost, so no estimate suits both.
#pragma once

#include <cstdint>
#include <string_view>

#include "base/glob.h"
#include "base/work_watch.h"
#include "engine/core/view.h"

namespace metastore::commands {

// For a GlobPoll around matches that all replicas make.
inline void WeighGlobs() { WorkWatch::Add(GlobPoll::kWork / 2); }

class GlobMeter {
 public:
  // The view outlives the object.
  explicit GlobMeter(const engine::View* view) : view_(view), before_(GlobWork()) {}
  ~GlobMeter() { view_->CountMade((GlobWork() - before_) * kBytesPerWork); }
  GlobMeter(const GlobMeter&) = delete;
  GlobMeter& operator=(const GlobMeter&) = delete;

 private:
  // Half a step. A constant of the state machine.
  static constexpr uint64_t kBytesPerWork = 256;

  const engine::View* const view_;
  const uint64_t before_;
  const GlobPoll poll_{WeighGlobs};
};

// GlobMatch for a row of a scan. The charge for the row covers a short match.
inline bool MatchScanned(const engine::View& view, std::string_view pattern,
                         std::string_view name) {
  // Constants of the state machine.
  constexpr uint64_t kCoveredWork = 32;
  constexpr uint64_t kWorkPerStep = 4;
  const uint64_t covered = GlobWork() + kCoveredWork;
  const bool matches = GlobMatch(pattern, name);
  if (const uint64_t work = GlobWork(); work > covered)
    view.CountSteps((work - covered) / kWorkPerStep);
  return matches;
}

}  // namespace metastore::commands
