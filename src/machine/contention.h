// Contention: which nodes' clients keep losing the race for a watched key.
//
// A follower's client needs several round trips from WATCH to EXEC, and the leader's needs none, so
// the latter would win every race. Each node therefore lines up the nodes whose transactions have
// failed on a key, in the order of the log, and delays its own while another node is first in line
// (server/dispatch/races.h). That changes no result, so none of this is replicated. Any thread.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <functional>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "raft/types.h"

namespace metastore::replica {

class Contention {
 public:
  // A key is contended from this many losses on, until it has had none for kForgetNs.
  static constexpr int kMinLosses = 3;
  static constexpr int64_t kForgetNs = 5'000'000'000;
  // Only so many of a transaction's watched keys count.
  static constexpr size_t kMaxKeys = 8;

  // For each watched key of a transaction of `node`. Returns whether the key is contended.
  bool OnRace(std::string_view key, raft::NodeId node, bool has_won, int64_t now_ns) {
    if (has_won && IsCalm(now_ns)) return false;
    const size_t hash = std::hash<std::string_view>()(key);
    const MutexLock lock(mutex_);
    Line& line = lines_[hash % lines_.size()];
    const bool is_known = line.hash == hash && now_ns < line.forget_ns;
    if (has_won && !is_known) return false;
    if (!is_known) line = {hash};
    const auto loser = std::ranges::find(line.losers, node, &Loser::node);
    if (has_won) {
      if (loser != line.losers.end()) line.losers.erase(loser);
    } else {
      (loser != line.losers.end() ? *loser : line.losers.emplace_back()) = {node, now_ns};
      line.losses = std::min(line.losses + 1, kMinLosses);
      calm_from_ns_ = line.forget_ns = now_ns + kForgetNs;
    }
    return line.losses == kMinLosses;
  }

  // The node that is first in line, of those that have lost after `since_ns`; otherwise kNoNode.
  raft::NodeId First(std::string_view key, int64_t since_ns) const {
    const size_t hash = std::hash<std::string_view>()(key);
    const MutexLock lock(mutex_);
    const Line& line = lines_[hash % lines_.size()];
    if (line.hash != hash || line.losses < kMinLosses) return raft::kNoNode;
    const auto first = std::ranges::find_if(
        line.losers, [since_ns](const Loser& loser) { return loser.lost_ns > since_ns; });
    return first == line.losers.end() ? raft::kNoNode : first->node;
  }
  bool IsCalm(int64_t now_ns) const { return now_ns >= calm_from_ns_; }

 private:
  struct Loser {
    raft::NodeId node;
    int64_t lost_ns;
  };
  struct Line {
    size_t hash = 0;
    int losses = 0;
    int64_t forget_ns = 0;
    std::vector<Loser> losers = {};
  };

  mutable Mutex mutex_;
  std::array<Line, 256> lines_ GUARDED_BY(mutex_);  // a key replaces another in its place
  std::atomic<int64_t> calm_from_ns_{0};
};

}  // namespace metastore::replica
