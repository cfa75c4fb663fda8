// PeerGauges: each peer's throughput and the round trip to it, from the reports that nodes exchange
// every second. A report returns each peer's last timestamp, advanced by the time for which it was
// held, so the clocks need not agree. Any thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>

#include "base/mutex.h"
#include "raft/types.h"

namespace metastore::replica {

class PeerGauges {
 public:
  // Figures of a peer that has been silent for this long are unknown.
  static constexpr int64_t kMaxAgeNs = 3'000'000'000;
  // The round trip is the shortest of this many, which leaves out waits for a processor.
  static constexpr size_t kMaxSamples = 5;

  struct Report {
    int64_t sent_ns = 0;  // on the peer's clock
    uint64_t commands_per_s = 0;
    std::optional<int64_t> echo_ns = std::nullopt;  // on this node's clock
  };

  struct Reading {
    std::optional<uint64_t> commands_per_s = std::nullopt;
    std::optional<int64_t> round_trip_us = std::nullopt;
  };

  void OnReport(raft::NodeId from, const Report& report, int64_t now_ns) {
    if (report.sent_ns <= 0 || report.sent_ns > INT64_MAX / 2) return;
    const MutexLock lock(mutex_);
    std::erase_if(peers_,
                  [now_ns](const auto& peer) { return now_ns - peer.second.at_ns > kKeptNs; });
    Heard& heard = peers_[from];
    heard.report = report;
    heard.at_ns = now_ns;
    // An echo from before a reboot of this machine can be in the future.
    if (!report.echo_ns || *report.echo_ns <= 0 || *report.echo_ns > now_ns) return;
    if (now_ns - heard.sampled_ns < kBurstNs && !heard.round_trips_ns.empty()) {
      heard.round_trips_ns.back() = std::min(heard.round_trips_ns.back(), now_ns - *report.echo_ns);
      return;
    }
    heard.sampled_ns = now_ns;
    if (heard.round_trips_ns.size() == kMaxSamples) heard.round_trips_ns.pop_front();
    heard.round_trips_ns.push_back(now_ns - *report.echo_ns);
  }

  // For a report that is sent now.
  std::map<raft::NodeId, int64_t> Echoes(int64_t now_ns) const {
    const MutexLock lock(mutex_);
    std::map<raft::NodeId, int64_t> echoes;
    for (const auto& [id, heard] : peers_) {
      if (heard.IsCurrent(now_ns)) echoes[id] = heard.report.sent_ns + (now_ns - heard.at_ns);
    }
    return echoes;
  }

  Reading Read(raft::NodeId peer, int64_t now_ns) const {
    const MutexLock lock(mutex_);
    const auto found = peers_.find(peer);
    if (found == peers_.end() || !found->second.IsCurrent(now_ns)) return {};
    Reading reading = {found->second.report.commands_per_s};
    for (const int64_t ns : found->second.round_trips_ns) {
      if (ns / 1000 < reading.round_trip_us.value_or(INT64_MAX)) reading.round_trip_us = ns / 1000;
    }
    return reading;
  }

 private:
  // Reports that a pause or a partition has held up arrive together, and must not look like
  // distance. They give one sample, and the samples from before the silence still count.
  static constexpr int64_t kBurstNs = 500'000'000;
  static constexpr int64_t kKeptNs = 600'000'000'000;

  struct Heard {
    bool IsCurrent(int64_t now_ns) const { return now_ns - at_ns < kMaxAgeNs; }

    Report report;
    int64_t at_ns = 0;
    int64_t sampled_ns = 0;
    std::deque<int64_t> round_trips_ns;
  };

  mutable Mutex mutex_;
  std::map<raft::NodeId, Heard> peers_ GUARDED_BY(mutex_);
};

}  // namespace metastore::replica
