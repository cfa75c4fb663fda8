// The one failure of a flush or compaction that a node survives.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdlib>
#include <thread>

#include "base/check.h"
#include "base/last_words.h"
#include "base/log.h"
#include "base/status.h"
#include "disk/damage.h"

namespace metastore::replica {

// For the result of a flush or compaction. True: it succeeded. False: the disk is full, so try
// again later. Any other failure stops the node.
inline bool SurviveIfFull(const Status& status) {
  if (status.ok()) return true;
  if (status.code() == Code::kCorruption) engine::Damage::OfProcess().Stop(status.message());
  CHECK_MSG(status.code() == Code::kNoSpace || status.code() == Code::kBusy, status.message());
  log::warn("{}", status.message());
  return false;
}

// The pause between two attempts at something that the node cannot go on without.
inline void PauseForSpace(const std::atomic<bool>& stopping) {
  if (stopping) EndProcess(EXIT_SUCCESS, "stopped while the disk was full: nothing is lost");
  std::this_thread::sleep_for(std::chrono::milliseconds(500));
}

template <class Attempt>
void RetryWhileFull(const Attempt& attempt, const std::atomic<bool>& stopping) {
  while (!SurviveIfFull(attempt())) PauseForSpace(stopping);
}

}  // namespace metastore::replica
