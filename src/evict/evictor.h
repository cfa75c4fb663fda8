// Evictor: the thread on which the leader chooses victims. Scans may wait for the disk, so they run
// beside apply. One eviction item is in flight at a time.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "evict/node_state.h"

namespace metastore::evict {

struct EvictorOptions {
  uint64_t seed = 0;
  std::function<bool()> leads;
  // The View should show all that is applied.
  std::function<std::unique_ptr<engine::View>()> new_view;
  // OnAnswered must follow, whatever the outcome.
  std::function<void(const std::vector<std::string>& args)> propose;
};

class Evictor {
 public:
  Evictor(EvictorOptions options, NodeState* state, const Clock* clock);

  // Main thread.
  void Start();
  void Stop();

  // Any thread. Wake makes it ask `leads` again.
  void Wake();
  void OnAnswered();

 private:
  void Main();
  enum class Next : uint8_t { kEvict, kRest, kStop };
  Next Await();

  const EvictorOptions options_;
  NodeState* const state_;
  const Clock* const clock_;
  std::thread thread_;
  Mutex mutex_;
  CondVar changed_;
  bool in_flight_ GUARDED_BY(mutex_) = false;
  bool stopping_ GUARDED_BY(mutex_) = false;
};

}  // namespace metastore::evict
