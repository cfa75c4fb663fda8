#include "replica/peers/peer_reports.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/check.h"
#include "base/log.h"
#include "base/queue_bytes.h"
#include "raft/membership.h"
#include "raft/mixed_copies.h"
#include "raft/quorum.h"
#include "replica/pace.h"
#include "replica/peer.pb.h"

namespace metastore::replica {
namespace {

constexpr uint64_t kSmallNodeBytes = 512 << 20;  // the least in which the defaults fit

constexpr uint32_t kDigestVersion = 1;

PeerGauges::Report GaugesIn(const peer::DiskState& report, raft::NodeId receiver) {
  PeerGauges::Report gauges = {report.sent_ns(), report.commands_per_s()};
  for (const peer::DiskState::Echo& echo : report.echoes()) {
    if (echo.node() == receiver) gauges.echo_ns = echo.ns();
  }
  return gauges;
}

}  // namespace

bool PeerReports::OnFrame(raft::NodeId from, const wire::Frame& frame, int64_t now_ns) {
  const char* const data = frame.body.data();
  const int size = static_cast<int>(frame.body.size());
  if (frame.type == wire::FrameType::kDiskState) {
    peer::DiskState report;
    if (!report.ParseFromArray(data, size)) return false;
    disk_reports_.OnReport(from, report.nearly_full(), now_ns);
    floor_reports_.OnReport(from, report.near_floor(), now_ns);
    PeerGauges::Report gauges = GaugesIn(report, options_.self);
    // A report that has waited for this node says nothing of distance. If it were the first sample,
    // it would stretch every timeout, and for good if its sender then failed.
    if (gauges.echo_ns < RunningSinceNs()) gauges.echo_ns.reset();
    gauges_.OnReport(from, gauges, clock_->BootNs());
    const int64_t wall_ms = TakePace(from, report.sync_ns(), report.wall_ms());
    CompareClocks(from, wall_ms, now_ns);
    if (options_.sentinels != nullptr) {
      engine::SentinelDirectory::Names names;
      for (const auto& asked : report.master_names()) names[asked.name()] = asked.asked_at();
      options_.sentinels->Merge(names);
      options_.sentinels->SetPort(from, static_cast<uint16_t>(report.sentinel_port()));
    }
    memory_bytes_[from] = report.memory_bytes();
    if (options_.hold != nullptr) options_.hold->Merge(report.holds());
    if (options_.on_report) {
      options_.on_report(from, wall_ms, report.command_memory_bytes(),
                         report.lasting_command_memory_bytes());
    }
    // The next report renews it, unless the last WAIT was before this one.
    if (report.wants_copies()) peers_want_copies_until_ns_ = now_ns + 3 * kReportIntervalNs;
    if (report.active() && options_.on_activity) options_.on_activity();
  } else if (frame.type == wire::FrameType::kStateDigest) {
    peer::StateDigest report;
    if (!report.ParseFromArray(data, size)) return false;
    if (report.version() != kDigestVersion) return true;
    divergence_.OnReport(from, {report.index(), report.digest()});
  } else {
    CHECK(frame.type == wire::FrameType::kCopies);
    peer::Copies report;
    if (!report.ParseFromArray(data, size)) return false;
    copies_term_ = report.term();
    told_copies_.assign(report.synced().begin(), report.synced().end());
    behind_.assign(report.behind().begin(), report.behind().end());
  }
  return true;
}

// Returns the peer's wall clock, which is this node's if the report's travel explains the
// difference.
int64_t PeerReports::TakePace(raft::NodeId from, int64_t sync_ns, int64_t wall_ms) {
  PeerPace& pace = paces_[from];
  pace.missed_reports = 0;
  pace.sync_ns = std::clamp<int64_t>(sync_ns, 0, Pace::kMaxSyncNs);
  if (const auto us = gauges_.Read(from, clock_->BootNs()).round_trip_us) {
    pace.round_trip_ns = std::min(*us * 1000, Pace::kMaxRoundTripNs);
  }
  const int64_t own_ms = clock_->WallMs();
  return wall_ms <= own_ms && wall_ms >= own_ms - pace.round_trip_ns / 1'000'000 ? own_ms : wall_ms;
}

int64_t PeerReports::RunningSinceNs() {
  const int64_t now_ns = clock_->BootNs();
  if (now_ns - std::exchange(ran_ns_, now_ns) > kReportIntervalNs / 2) running_since_ns_ = now_ns;
  return running_since_ns_;
}

int64_t PeerReports::SetOwnPace(int64_t sync_ns, bool active) {
  own_sync_ns_ = sync_ns;
  is_active_ = active;
  for (const auto& [peer, pace] : paces_) sync_ns = std::max(sync_ns, pace.sync_ns);
  return RoundTripNs() + sync_ns;
}

int64_t PeerReports::RoundTripNs() const {
  int64_t ns = 0;
  for (const auto& [peer, pace] : paces_) ns = std::max(ns, pace.round_trip_ns);
  return ns;
}

// A member holds an entry twice while it receives it, and needs a fifth of its memory for the rest.
uint64_t PeerReports::MaxRequestBytes(const raft::Membership& membership,
                                      uint64_t budget_bytes) const {
  if (budget_bytes == 0) return UINT64_MAX;
  // Until a member reports its memory, assume that the budget is its default, 5/8 of that.
  const uint64_t assumed = std::max(kSmallNodeBytes, budget_bytes / 5 * 8);
  uint64_t least = NodeMemoryBytes();
  for (const raft::Peer& peer : membership.peers) {
    if (peer.id == options_.self) continue;
    const auto known = memory_bytes_.find(peer.id);
    least = std::min(least, known == memory_bytes_.end() ? assumed : known->second);
  }
  // A write may store half of the budget, however that was chosen.
  return std::max(least / 5 * 2, budget_bytes / 2);
}

std::string PeerReports::MakeReport(bool disk_nearly_full) const {
  peer::DiskState report;
  report.set_nearly_full(disk_nearly_full);
  report.set_near_floor(near_floor_);
  if (options_.hold != nullptr) report.set_holds(options_.hold->Encode());
  report.set_wall_ms(clock_->WallMs());
  report.set_command_memory_bytes(options_.command_memory_bytes);
  report.set_lasting_command_memory_bytes(lasting_command_memory_bytes_);
  if (options_.sentinels != nullptr) {
    report.set_sentinel_port(options_.sentinels->PortOf(options_.self));
    for (const auto& [name, asked_at] : options_.sentinels->names()) {
      peer::DiskState::MasterName* asked = report.add_master_names();
      asked->set_name(name);
      asked->set_asked_at(asked_at);
    }
  }
  report.set_memory_bytes(NodeMemoryBytes());
  report.set_sync_ns(own_sync_ns_);
  report.set_active(is_active_);
  report.set_wants_copies(WantsCopies(clock_->BootNs()));
  report.set_sent_ns(clock_->BootNs());
  if (options_.commands_per_s) report.set_commands_per_s(options_.commands_per_s());
  for (const auto& [node, ns] : gauges_.Echoes(report.sent_ns())) {
    peer::DiskState::Echo* echo = report.add_echoes();
    echo->set_node(node);
    echo->set_ns(ns);
  }
  return report.SerializeAsString();
}

void PeerReports::ReportNewNames(const raft::Node& node, bool disk_nearly_full, int64_t now_ns) {
  if (now_ns - last_early_report_ns_ < kEarlyReportIntervalNs) return;
  last_early_report_ns_ = now_ns;
  if (options_.sentinels == nullptr || !options_.sentinels->TakeNews()) return;
  SendToAll(node, wire::FrameType::kDiskState, MakeReport(disk_nearly_full));
}

void PeerReports::OnLinkUp(raft::NodeId peer, bool disk_nearly_full) {
  send_(peer, wire::MakeFrame(wire::FrameType::kDiskState, MakeReport(disk_nearly_full)));
}

void PeerReports::CompareClocks(raft::NodeId peer, int64_t wall_ms, int64_t now_ns) {
  const int64_t ahead_ms = wall_ms - clock_->WallMs();
  if (ahead_ms >= -kMaxClockDifferenceMs) {
    behind_since_ns_.erase(peer);
  } else if (now_ns - behind_since_ns_.try_emplace(peer, now_ns).first->second < kClockBehindNs) {
    return;
  }
  if (std::abs(ahead_ms) <= kMaxClockDifferenceMs) {
    other_clocks_.erase(peer);
  } else if (other_clocks_.insert(peer).second) {
    log::warn(
        "the clock of node {} is {} ms {} this one's: synchronize the clocks; "
        "keys expire by the majority's time",
        peer, std::abs(ahead_ms), ahead_ms > 0 ? "ahead of" : "behind");
  }
}

void PeerReports::OnTurn(const raft::Node& node, bool disk_nearly_full, int64_t now_ns) {
  RunningSinceNs();
  const bool is_due = now_ns - last_report_ns_ >= kReportIntervalNs;
  if (is_due) TellDisk(node, disk_nearly_full, now_ns);
  if (std::exchange(has_news_, false))
    SendToAll(node, wire::FrameType::kDiskState, MakeReport(disk_nearly_full));
  ReportNewNames(node, disk_nearly_full, now_ns);
  ForgetWhoLeft(node.membership());
  SendDigests(node);
  if (is_due) {
    CompareDigests(node);
    ForgetSilentPeers(node);
    last_report_ns_ = now_ns;
  }
}

void PeerReports::TellDisk(const raft::Node& node, bool nearly_full, int64_t now_ns) {
  SendToAll(node, wire::FrameType::kDiskState, MakeReport(nearly_full));
  // A peer loses its pace when it leaves or stays silent.
  const auto is_gone = [&](raft::NodeId peer) {
    return !paces_.contains(peer) || !raft::IsMember(node.membership(), peer);
  };
  std::erase_if(other_clocks_, is_gone);
  std::erase_if(behind_since_ns_, [&](const auto& behind) { return is_gone(behind.first); });
  clocks_differ_.store(other_clocks_.size());
  majority_near_floor_ =
      floor_reports_.MajorityNearlyFull(node.membership(), node.id(), near_floor_, now_ns);
  majority_nearly_full_.store(
      disk_reports_.MajorityNearlyFull(node.membership(), node.id(), nearly_full, now_ns),
      std::memory_order_relaxed);
}

void PeerReports::SendDigests(const raft::Node& node) {
  for (const DigestPoint& point : divergence_.TakeReports()) {
    peer::StateDigest report;
    report.set_index(point.index);
    report.set_digest(point.digest);
    report.set_version(kDigestVersion);
    SendToAll(node, wire::FrameType::kStateDigest, report.SerializeAsString());
  }
}

// Another node may come under the id of one that has left, and at once.
void PeerReports::ForgetWhoLeft(const raft::Membership& now) {
  if (now == membership_) return;
  const raft::Membership before = std::exchange(membership_, now);
  for (raft::NodeId id : raft::Members(before)) {
    const raft::Peer* old = raft::FindPeer(before, id);
    const raft::Peer* present = raft::FindPeer(now, id);
    const bool is_other = old != nullptr && present != nullptr && old->added != present->added;
    if (raft::IsMember(now, id) && !is_other) continue;
    divergence_.Forget(id);
    paces_.erase(id);
    memory_bytes_.erase(id);
    told_differing_.erase(id);
  }
}

// Silence counts only while this node runs and hears a majority. Otherwise the cause may be its own
// link, or the cluster may need the slow peer and has to wait for it.
void PeerReports::ForgetSilentPeers(const raft::Node& node) {
  const auto is_heard = [&](raft::NodeId id) {
    const auto pace = paces_.find(id);
    const bool is_recent =
        pace != paces_.end() && pace->second.missed_reports < kMaxMissedReports / 2;
    return is_recent || id == node.id() ? raft::Ballot::kGranted : raft::Ballot::kRefused;
  };
  if (raft::QuorumVote(node.membership(), is_heard) != raft::VoteResult::kWon) return;
  for (auto& [peer, pace] : paces_) {
    if (++pace.missed_reports == kMaxMissedReports && options_.on_silence)
      options_.on_silence(peer);
  }
  std::erase_if(paces_,
                [](const auto& one) { return one.second.missed_reports == kMaxMissedReports; });
}

void PeerReports::CompareDigests(const raft::Node& node) {
  if (node.role() == raft::Role::kLeader) divergence_.Ask();
  DivergenceWatch::Verdict verdict = divergence_.Judge(node.membership(), node.id());
  // Not at once: the others are to hear what this node computed.
  CHECK_MSG(!verdict.wrong || !found_wrong_,
            "this node's state differs from that of a majority at index " +
                std::to_string(*verdict.wrong) +
                ": keep its data directory for analysis and add the node again with an empty one");
  found_wrong_ = verdict.wrong.has_value();
  // Terms may be equal by chance where the past of the log is not, so Raft sees nothing. Clients
  // must not go on finding two states where no majority can say who is right.
  const bool undecided =
      verdict.differing.contains(node.leader()) && !verdict.refuted.contains(node.leader());
  undecided_ns_ = undecided ? undecided_ns_ + kReportIntervalNs : 0;
  if (undecided_ns_ >= kUndecidedNs) {
    raft::StopForMixedCopies("the state of this node differs from that of node " +
                             std::to_string(node.leader()) + ", which leads");
  }
  for (raft::NodeId peer : verdict.differing) {
    if (!told_differing_.insert(peer).second) continue;
    log::error("the state of node {} differs from this node's", peer);
  }
  state_compared_index_.store(verdict.compared);
  state_differs_.store(verdict.differing.size());
}

std::vector<raft::Index> PeerReports::KnownCopies(const raft::NodeStatus& status) const {
  std::vector<raft::Index> copies;
  if (status.role != raft::Role::kLeader)
    return copies_term_ == status.term ? told_copies_ : copies;
  for (const raft::PeerStatus& peer : status.peers) copies.push_back(peer.match_index);
  return copies;
}

std::vector<raft::Index> PeerReports::Copies(const raft::NodeStatus& status, int64_t now_ns,
                                             const std::vector<raft::NodeId>& behind) {
  if (status.role != raft::Role::kLeader) {
    sent_copies_.clear();
    if (copies_term_ != status.term || status.leader == raft::kNoNode)
      behind_ = raft::Members(membership_);
    return KnownCopies(status);
  }
  std::vector<raft::Index> copies = KnownCopies(status);
  if (copies != sent_copies_ || behind != behind_ ||
      now_ns - last_copies_ns_ >= kReportIntervalNs) {
    sent_copies_ = copies;
    behind_ = behind;
    last_copies_ns_ = now_ns;
    peer::Copies report;
    report.set_term(status.term);
    for (raft::Index index : copies) report.add_synced(index);
    for (raft::NodeId id : behind) report.add_behind(id);
    const std::string frame = wire::MakeFrame(wire::FrameType::kCopies, report);
    for (const raft::PeerStatus& peer : status.peers) send_(peer.id, frame);
  }
  return copies;
}

void PeerReports::SendToAll(const raft::Node& node, wire::FrameType type, const std::string& body) {
  const std::string frame = wire::MakeFrame(type, body);
  for (raft::NodeId peer : raft::Members(node.membership())) {
    if (peer != node.id()) send_(peer, frame);
  }
}

}  // namespace metastore::replica
