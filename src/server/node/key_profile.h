// KeyProfile: the CPU time and network bytes that this node's clients spend on each key (HOTKEYS)
// and each slot (CLUSTER SLOT-STATS). While both are off a command pays one load. Any thread.
#pragma once

#include <atomic>
#include <bitset>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/algorithms/crc16.h"
#include "base/clock.h"
#include "base/mutex.h"
#include "base/random.h"
#include "commands/core/command_spec.h"

namespace metastore::server {

// At this many keys the lighter half is forgotten, so sums can only be too low.
inline constexpr size_t kMaxProfiledKeys = 4096;
// A longer name is truncated.
inline constexpr size_t kMaxProfiledKeyBytes = 1024;

// Of the command in RESP.
uint64_t RequestBytes(commands::Args args);

// What has to be kept of a command or transaction until it is answered.
struct ProfiledRequest {
  void Add(const commands::CommandSpec& spec, commands::Args args);

  std::vector<std::pair<std::string, int>> keys;  // with their slots
  uint64_t bytes = 0;
};

class HeavyKeys {
 public:
  void Add(const std::string& key, uint64_t weight);
  // The heaviest first.
  std::vector<std::pair<std::string, uint64_t>> Top(size_t count) const;

 private:
  std::map<std::string, uint64_t> weights_;
};

struct HotKeysOptions {
  bool cpu = false;
  bool net = false;
  int64_t count = 10;
  int64_t duration_s = 0;  // 0: until stopped
  int64_t sample_ratio = 1;
  std::bitset<kSlots> slots;  // none: all
};

struct HotKeys {
  struct Cost {
    uint64_t ns = 0;
    uint64_t bytes = 0;
  };
  struct Times {
    int64_t elapsed_ms = 0;
    int64_t user_ms = 0;
    int64_t system_ms = 0;
  };

  HotKeysOptions options;
  bool active = true;
  int64_t start_unix_ms = 0;
  Times times;
  Cost all, selected, sampled;
  HeavyKeys by_ns, by_bytes;
};

struct SlotCost {
  uint64_t ns = 0;
  uint64_t bytes_in = 0;
  uint64_t bytes_out = 0;
};

class KeyProfile {
 public:
  explicit KeyProfile(const Clock* clock) : clock_(clock) {}

  bool active() const { return active_.load(std::memory_order_relaxed); }
  // The keys of a request share its cost equally.
  void Record(const ProfiledRequest& request, int64_t ns, uint64_t reply_bytes);

  // Start and Reset return false while tracking is active, and Stop while it is not.
  bool StartHotKeys(const HotKeysOptions& options);
  bool StopHotKeys();
  bool ResetHotKeys();
  std::optional<HotKeys> hot_keys();

  void EnableSlots(bool enabled);
  void ResetSlots();
  // Empty unless enabled.
  std::vector<SlotCost> slots() const;

 private:
  // Also ends tracking whose duration is over.
  bool IsTracking() REQUIRES(mutex_);
  void Measure() REQUIRES(mutex_);
  void Finish() REQUIRES(mutex_);
  HotKeys::Times Now() const;

  const Clock* const clock_;
  std::atomic<bool> active_{false};
  mutable Mutex mutex_;
  std::optional<HotKeys> hot_ GUARDED_BY(mutex_);
  HotKeys::Times start_ GUARDED_BY(mutex_);
  Random random_ GUARDED_BY(mutex_){1};
  std::vector<SlotCost> slots_ GUARDED_BY(mutex_);
};

}  // namespace metastore::server
