// Counts keyspace_hits and keyspace_misses. Each attempt to run a command has its own Lookups, and
// only the attempt that answers the client is added to the statistics. No result depends on them.
#pragma once

#include <algorithm>
#include <cstdint>
#include <span>
#include <string_view>
#include <utility>

#include "base/running.h"

namespace metastore::types {

struct LookupCounts {
  uint32_t hits = 0;
  uint32_t misses = 0;
};

class Lookups {
 public:
  using Keys = std::span<const std::string_view>;

  // Outside a Scope nothing is counted.
  using Scope = RunningScope<&Running::lookups>;
  // In its scope only these keys count, each once and in their order. They are recognized by their
  // address, so `MGET k k` counts twice, and an index that looks `k` up again does not count.
  struct Only {
    explicit Only(Keys keys) : outer(owner ? std::exchange(owner->keys_, keys) : keys) {}
    ~Only() {
      if (owner != nullptr) owner->keys_ = outer;
    }
    Lookups* const owner = this_run.lookups;
    const Keys outer;
  };

  static void Note(std::string_view key, bool found) {
    if (this_run.lookups == nullptr) return;
    Keys& keys = this_run.lookups->keys_;
    for (size_t i = 0; i < std::min(keys.size(), kMaxSkippedArguments); ++i) {
      if (keys[i].data() != key.data()) continue;
      ++(found ? this_run.lookups->counts.hits : this_run.lookups->counts.misses);
      keys = keys.subspan(i + 1);
      return;
    }
  }

  LookupCounts counts;

 private:
  static constexpr size_t kMaxSkippedArguments = 32;  // such as the options before XREAD's keys
  Keys keys_;                                         // those that may still count
};

}  // namespace metastore::types
