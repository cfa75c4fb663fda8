// SubscriberCounts: the subscriptions of every node as the log records them, indexed in memory.
// The apply role changes them (machine/presence/presence.h); any thread may read them.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"

namespace metastore::engine {

enum class ChannelKind : uint8_t { kPlain, kPattern, kShard };
inline constexpr size_t kChannelKinds = 3;

struct ChannelCount {
  ChannelKind kind = ChannelKind::kPlain;
  std::string name;
  uint32_t clients = 0;
};

// Constants of the state machine. Subscribers beyond them get their messages, but only their own
// node counts them.
inline constexpr size_t kMaxCountedNameBytes = 4 << 10;
inline constexpr size_t kMaxCountedBytesPerNode = 32 << 20;
inline constexpr size_t kCountedNameOverheadBytes = 96;

class SubscriberCounts {
 public:
  // False: nothing changed, because the count is the same or a limit is reached.
  bool Set(uint64_t node, const ChannelCount& count);
  // Returns what the node had.
  std::vector<ChannelCount> Remove(uint64_t node);
  void Clear();
  bool Has(uint64_t node) const;
  bool HasPatterns() const;

  // The queries leave out the node `except`.
  int64_t Subscribers(ChannelKind kind, std::string_view name, uint64_t except = 0) const;
  // A client counts once for the channel and once for each of its patterns that matches.
  int64_t Receivers(bool shard, std::string_view channel, uint64_t except = 0) const;
  std::set<std::string> Names(ChannelKind kind, std::string_view pattern,
                              uint64_t except = 0) const;

 private:
  struct Table {
    std::map<std::string, uint32_t, std::less<>> clients;
    size_t bytes = 0;
  };
  using Tables = std::array<Table, kChannelKinds>;

  mutable Mutex mutex_;
  std::map<uint64_t, Tables> nodes_ GUARDED_BY(mutex_);
};

}  // namespace metastore::engine
