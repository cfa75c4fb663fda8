// Guard: a second process that settles a cutover if this one fails, is killed or stalls. It alone
// decides the outcome, so the two never disagree. It has a session of its own, so signals to the
// terminal or the process group do not reach it.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>
#include <optional>

#include "base/status.h"

namespace metastore::migration {

class Guard {
 public:
  // Runs in the second process, and must not use connections of the first. Returns whether the
  // work has succeeded after all.
  using Settle = std::function<bool(bool was_marked)>;

  Guard() = default;
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  // The process must have one thread. `settle` runs when it dies, or at the deadline.
  Status Start(std::chrono::steady_clock::time_point deadline, const Settle& settle);
  // Fails if the guard has already given up waiting.
  Status Mark() const;
  // Waits for the outcome. The guard settles a failure, and a success that is reported too late.
  // Nothing if the guard was killed.
  std::optional<bool> Finish(bool has_succeeded);

 private:
  pid_t child_ = -1;
  int socket_ = -1;
};

}  // namespace metastore::migration
