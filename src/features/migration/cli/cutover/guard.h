// Guard: a second process that cleans up if this one is killed or stalls. It has a session of its
// own, so signals to the terminal or the process group do not reach it.
#pragma once

#include <sys/types.h>

#include <chrono>
#include <functional>

#include "base/status.h"

namespace metastore::cutover {

class Guard {
 public:
  // Runs in the second process, and must not use connections of the first.
  using CleanUp = std::function<void(bool was_marked)>;

  Guard() = default;
  // Ends the second process without a clean-up.
  ~Guard();
  Guard(const Guard&) = delete;
  Guard& operator=(const Guard&) = delete;

  // The process must have one thread. `clean_up` runs when it dies, or after `patience` without a
  // call of Mark.
  Status Start(std::chrono::milliseconds patience, const CleanUp& clean_up);
  // Fails if the guard has already given up waiting.
  Status Mark() const;

 private:
  pid_t child_ = -1;
  int socket_ = -1;
};

}  // namespace metastore::cutover
