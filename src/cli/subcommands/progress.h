// Shows the progress of one phase on standard error: a bar on a terminal, and otherwise a line
// every ten seconds.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "base/mutex.h"

namespace metastore {

class Progress {
 public:
  enum class Unit : uint8_t { kBytes, kKeys };

  // A total of 0 is unknown.
  Progress(std::string phase, uint64_t total, Unit unit = Unit::kBytes);
  ~Progress();
  Progress(const Progress&) = delete;
  Progress& operator=(const Progress&) = delete;

  // Any thread.
  void Add(uint64_t amount);

 private:
  using Time = std::chrono::steady_clock;
  void Show() REQUIRES(mutex_);

  const std::string phase_;
  const uint64_t total_;
  const Unit unit_;
  Mutex mutex_;
  uint64_t done_ GUARDED_BY(mutex_) = 0;
  const Time::time_point start_ = Time::now();
  Time::time_point shown_ GUARDED_BY(mutex_) = start_;
};

// Prints a line to standard error, in place of the bar if there is one.
void PrintNotice(const std::string& line);

}  // namespace metastore
