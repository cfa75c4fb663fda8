// PeerReports: what the nodes tell each other beside Raft, and what this one makes of it. Once a
// second each says whether its disk has room (disk_room.h), and they compare what they have
// computed (divergence.h) and their clocks; the leader says how far each has synced the log.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "engine/core/sentinel_directory.h"
#include "machine/divergence.h"
#include "raft/node.h"
#include "replica/peers/peer_gauges.h"
#include "replica/peers/version_hold.h"
#include "replica/peers/wire.h"
#include "replica/roles/disk_room.h"

namespace metastore::replica {

inline constexpr int64_t kReportIntervalNs = 1'000'000'000;
// A peer that misses this many reports is taken to be down, and what it said of its speed, its
// clock and its clients' memory expires.
inline constexpr int kMaxMissedReports = 8;
// A new master name is reported early, but at most once in this time.
inline constexpr int64_t kEarlyReportIntervalNs = 20'000'000;
inline constexpr int64_t kMaxClockDifferenceMs = 1000;
// A report that comes late makes its sender's clock look behind. So all of this time must say so.
inline constexpr int64_t kClockBehindNs = 3'000'000'000;

// A node whose state differs from the leader's stops after this time, though no majority has said
// who is right. With one it stops at once.
inline constexpr int64_t kUndecidedNs = 10'000'000'000;

struct PeerReportsOptions {
  uint64_t command_memory_bytes = 0;
  std::function<void(raft::NodeId peer, int64_t wall_ms, uint64_t command_memory_bytes,
                     uint64_t lasting_bytes)>
      on_report = nullptr;
  std::function<void(raft::NodeId peer)> on_silence = nullptr;  // after kMaxMissedReports
  engine::SentinelDirectory* sentinels = nullptr;               // null: nothing is exchanged
  raft::NodeId self = raft::kNoNode;
  std::function<uint64_t()> commands_per_s = nullptr;  // of this node's clients
  std::function<void()> on_activity = nullptr;         // a peer has reported some
  VersionHold* hold = nullptr;                         // null: nothing is exchanged
};

class PeerReports {
 public:
  // On the raft channel.
  using Send = std::function<void(raft::NodeId to, const std::string& frame)>;

  PeerReports(const Clock* clock, Send send, PeerReportsOptions options = {})
      : clock_(clock), send_(std::move(send)), options_(std::move(options)) {}

  // --- raft role -------------------------------------------------------------------------------
  // False: it makes no sense.
  bool OnFrame(raft::NodeId from, const wire::Frame& frame, int64_t now_ns);
  // Reports to the peer at once: as a leader it needs the clocks of a majority.
  void OnLinkUp(raft::NodeId peer, bool disk_nearly_full);
  // Of this node's state: see DivergenceWatch.
  void OnApplied(DigestPoint point) { divergence_.OnApplied(point); }
  void OnInstalled() { divergence_.OnInstalled(); }
  // Says what is due. Ends the process when this node's state is wrong.
  void OnTurn(const raft::Node& node, bool disk_nearly_full, int64_t now_ns);
  const DiskReports& disks() const { return disk_reports_; }
  // ReplicaInfo::copies. The leader tells them to the others when they have changed, together with
  // the peers that are `behind`.
  std::vector<raft::Index> Copies(const raft::NodeStatus& status, int64_t now_ns,
                                  const std::vector<raft::NodeId>& behind = {});
  // The same without telling anybody.
  std::vector<raft::Index> KnownCopies(const raft::NodeStatus& status) const;
  // This node's clients use WAIT. That holds for kReportIntervalNs, and the peers hear of it.
  void WantCopies(int64_t now_ns) {
    has_news_ |= !WantsCopies(now_ns);
    wants_copies_until_ns_ = now_ns + kReportIntervalNs;
  }
  bool WantsCopies(int64_t now_ns) const { return now_ns < wants_copies_until_ns_; }
  bool PeersWantCopies(int64_t now_ns) const { return now_ns < peers_want_copies_until_ns_; }
  // As of the last Copies. A follower that has not heard them from its leader names all members.
  const std::vector<raft::NodeId>& behind() const { return behind_; }
  // The peers hear of it in the next turn.
  void SetCommandMemoryBytes(uint64_t bytes, uint64_t lasting_bytes) {
    options_.command_memory_bytes = bytes;
    lasting_command_memory_bytes_ = lasting_bytes;
    has_news_ = true;
  }
  // For the next reports. Returns the length of a round (pace.h).
  int64_t SetOwnPace(int64_t sync_ns, bool active);
  int64_t RoundTripNs() const;  // the longest
  // Intake::max_request_bytes, while entries are stamped with this budget.
  uint64_t MaxRequestBytes(const raft::Membership& membership, uint64_t budget_bytes) const;

  // --- any thread ------------------------------------------------------------------------------
  bool majority_nearly_full() const {
    return majority_nearly_full_.load(std::memory_order_relaxed);
  }
  // Takes whether this node's disk is below NearFloorBytes. Returns whether it or a majority's is.
  bool ReportNearFloor(bool is_near) { return (near_floor_ = is_near) || majority_near_floor_; }
  // See ReplicaInfo.
  raft::Index state_compared_index() const { return state_compared_index_.load(); }
  uint64_t state_differs() const { return state_differs_.load(); }
  uint64_t clocks_differ() const { return clocks_differ_.load(); }
  const PeerGauges& gauges() const { return gauges_; }

 private:
  std::string MakeReport(bool disk_nearly_full) const;
  void ReportNewNames(const raft::Node& node, bool disk_nearly_full, int64_t now_ns);
  int64_t TakePace(raft::NodeId from, int64_t sync_ns, int64_t wall_ms);
  // The end of this node's last pause. Each call counts as a sign that the node runs.
  int64_t RunningSinceNs();
  void CompareClocks(raft::NodeId peer, int64_t wall_ms, int64_t now_ns);
  void TellDisk(const raft::Node& node, bool nearly_full, int64_t now_ns);
  void ForgetWhoLeft(const raft::Membership& now);
  void ForgetSilentPeers(const raft::Node& node);
  void SendDigests(const raft::Node& node);
  void CompareDigests(const raft::Node& node);
  void SendToAll(const raft::Node& node, wire::FrameType type, const std::string& body);

  const Clock* const clock_;
  const Send send_;
  PeerReportsOptions options_;
  uint64_t lasting_command_memory_bytes_ = 0;
  bool has_news_ = false;
  int64_t last_early_report_ns_ = 0;
  int64_t last_report_ns_ = 0;
  int64_t ran_ns_ = 0;
  int64_t running_since_ns_ = 0;
  DiskReports disk_reports_;
  DiskReports floor_reports_;
  PeerGauges gauges_;
  DivergenceWatch divergence_;
  bool found_wrong_ = false;
  // For so long the leader's state has differed and nobody could say who is right. Counted by
  // reports: a node that stood still has not heard what the others say.
  int64_t undecided_ns_ = 0;
  std::set<raft::NodeId> told_differing_;
  raft::Membership membership_;  // in which divergence_ was told who has left
  std::set<raft::NodeId> other_clocks_;
  std::map<raft::NodeId, int64_t> behind_since_ns_;  // clocks that have looked behind since then
  // What the leader of a term said last, and what this node said last as the leader.
  raft::Term copies_term_ = 0;
  std::vector<raft::Index> told_copies_;
  std::vector<raft::Index> sent_copies_;
  std::vector<raft::NodeId> behind_;
  int64_t last_copies_ns_ = 0;
  int64_t wants_copies_until_ns_ = 0;
  int64_t peers_want_copies_until_ns_ = 0;

  struct PeerPace {
    int64_t round_trip_ns = 0;
    int64_t sync_ns = 0;
    int missed_reports = 0;
  };
  std::map<raft::NodeId, PeerPace> paces_;
  std::map<raft::NodeId, uint64_t> memory_bytes_;  // likewise
  int64_t own_sync_ns_ = 0;
  bool is_active_ = false;

  std::atomic<bool> majority_nearly_full_{false};
  std::atomic<bool> near_floor_{false};
  std::atomic<bool> majority_near_floor_{false};
  std::atomic<raft::Index> state_compared_index_{0};
  std::atomic<uint64_t> state_differs_{0};
  std::atomic<uint64_t> clocks_differ_{0};
};

}  // namespace metastore::replica
