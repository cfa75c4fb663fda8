#include "replica/intake/absence_watch.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "raft/membership.h"
#include "raft/quorum.h"
#include "replica/peer.pb.h"

namespace metastore::replica {
namespace {

// A node that has just started hears of the time for which it was down. Nothing has waited for it.
constexpr int64_t kStartingNs = 5'000'000'000;
// Just above the slowest sync that the defaults support.
constexpr int64_t kHungSyncNs = 2'100'000'000;

}  // namespace

bool AbsenceWatch::Hears(raft::NodeId id, int64_t within_ns, int64_t now_ns) const {
  return id == driver_->node().id() || now_ns - transport_->LastContactNs(id) <= within_ns;
}

void AbsenceWatch::Assess(const Links& links, int64_t stall_ns, int64_t now_ns) {
  const raft::Node& node = driver_->node();
  const int64_t slack_ns = 2 * driver_->pace().round_ns();
  was_paused_ = now_ns - std::exchange(assessed_ns_, now_ns) > std::max(stall_ns, stall_ns_) / 2;
  stall_ns_ = stall_ns;
  const bool has_majority = raft::IsQuorum(node.membership(), [&](raft::NodeId id) {
    const int64_t sync_ns = id == node.id()
                                ? driver_->SyncingNs()
                                : links.at(id).fitness.value_or(Fitness()).delays_ns[kSyncs];
    return Hears(id, stall_ns / 2, now_ns) &&
           sync_ns < kHungSyncNs + slack_ns + driver_->grace_ns();
  });
  // A node that has just started is still connecting to distant members during its first election.
  if (was_paused_ || !has_majority || !has_served()) steady_since_ns_ = now_ns;
  WatchOwnDisk(links, now_ns);
  WatchCatchUp(links, now_ns);
  is_cut_off_ = !raft::IsOnlyVoter(node.membership(), node.id()) && (!has_majority || disk_hangs_);
  // After a pause, the peers' messages may only be unread.
  driver_->SetCutOff(is_cut_off_ && has_served() && !was_paused_);
  // The leader can acknowledge writes while other connections to that majority are stalled.
  const bool reaches_majority = raft::IsQuorum(node.membership(), [&](raft::NodeId id) {
    return id == node.id() || links.at(id).lets_commit();
  });
  for (const auto& [id, link] : links) WatchPeer(id, link, reaches_majority, now_ns);
}

void AbsenceWatch::WatchPeer(raft::NodeId id, const LinkState& link, bool reaches_majority,
                             int64_t now_ns) {
  const int64_t slack_ns = 2 * driver_->pace().round_ns();
  Member& peer = members_[id];
  // The connections of a member that returns recover one after the other.
  if (std::exchange(peer.is_silent, link.is_silent()) != link.is_silent()) {
    peer.due_ns = peer.is_silent ? 0 : std::max(peer.due_ns, now_ns + stall_ns_ + slack_ns);
  }
  if (link.lets_lead() || !reaches_majority) peer.reached_ns = now_ns;
  // If only this node's messages are lost, the fault may be its own. The other members then report
  // the same a moment later, and nothing is committed that was sent after the stall began.
  const bool has_committed =
      now_ns - served_ns_ < std::min(stall_ns_ / 3, stall_ns_ - driver_->pace().round_ns());
  const bool others_are_served =
      reaches_majority && (has_committed || now_ns - peer.reached_ns > stall_ns_ / 2);
  const bool is_away = driver_->node().role() == raft::Role::kLeader && !link.lets_lead() &&
                       (link.stalled_in != 0 || others_are_served) &&
                       now_ns >= std::max(peer.due_ns, steady_since_ns_ + stall_ns_);
  // The quorum may be lost after the member's clients have gone on, and before it is found away.
  const bool was_left_behind = steady_since_ns_ == now_ns && peer.counted_ns < peer.missed_ns &&
                               now_ns - peer.missed_ns >= stall_ns_;
  if (is_away || was_left_behind) Count(id, now_ns);
  const int64_t contact_ns = transport_->LastContactNs(id);
  peer.missed_ns = served_ns_ - contact_ns > stall_ns_ / 8 + slack_ns ? contact_ns : 0;
}

// The leader hears such a node, which can therefore see for itself that the others go on.
void AbsenceWatch::WatchOwnDisk(const Links& links, int64_t now_ns) {
  const raft::Node& node = driver_->node();
  if (!IsSyncOverdue()) return NoticeEndOfHang(now_ns);
  // Until its first sync has ended, a node does not know whether its disk is merely slow.
  if (driver_->pace().synced_ns() == 0 && driver_->SyncingNs() < kHungSyncNs) return;
  const raft::Index applied = node.GetStatus().applied_index;
  const auto goes_on = [&](raft::NodeId id) {
    if (id == node.id()) return false;
    const Fitness fitness = links.at(id).fitness.value_or(Fitness());
    return fitness.applied_index > applied && 2 * fitness.delays_ns[kSyncs] < driver_->SyncingNs();
  };
  if (was_paused_ || !raft::IsQuorum(node.membership(), goes_on)) return;
  if (std::exchange(disk_hangs_, true)) return;
  // A pipeline can wait for one slow sync after another, so those count as one hang.
  const int64_t began_ns = now_ns - driver_->SyncingNs();
  if (hang_ended_ns_ == 0 || began_ns - hang_ended_ns_ > stall_ns_) hang_began_ns_ = began_ns;
}

// Any node lags now and then. Only a lag that goes back to an absence or to the start counts.
void AbsenceWatch::WatchCatchUp(const Links& links, int64_t now_ns) {
  if (std::exchange(has_returned_, false) || !has_served()) returning_ns_ = now_ns;
  if (now_ns - returning_ns_ > stall_ns_ + 2 * driver_->pace().round_ns()) return;
  const raft::Node& node = driver_->node();
  const raft::Index applied = node.GetStatus().applied_index;
  const auto is_ahead = [&](raft::NodeId id) {
    return id != node.id() && links.at(id).fitness.value_or(Fitness()).applied_index > applied;
  };
  if (std::ranges::none_of(links, [&](const auto& link) { return is_ahead(link.first); })) return;
  // The lag goes on even while another member's report is out of date, as after a pause.
  returning_ns_ = now_ns;
  // While a member is down, the others commit with the help of this node's log.
  const auto is_ahead_or_down = [&](raft::NodeId id) {
    return is_ahead(id) || (id != node.id() && !links.at(id).fitness.has_value());
  };
  if (raft::IsQuorum(node.membership(), is_ahead_or_down)) intake_->catching_up_ns = now_ns;
}

void AbsenceWatch::NoticeEndOfHang(int64_t now_ns) {
  if (!disk_hangs_ || IsSyncOverdue()) return;
  disk_hangs_ = false;
  hang_ended_ns_ = driver_->pace().synced_ns();
  if (hang_ended_ns_ - hang_began_ns_ >= kHungSyncNs) Count(driver_->node().id(), now_ns);
}

void AbsenceWatch::OnHungRead(int64_t now_ns) {
  const raft::Node& node = driver_->node();
  if (!is_cut_off_ && !raft::IsOnlyVoter(node.membership(), node.id())) Count(node.id(), now_ns);
}

// Sentinel clients leave a silent leader as soon as it is replaced, which can be before its
// connections count as stalled.
void AbsenceWatch::OnRoleChange(int64_t now_ns) {
  const raft::Node& node = driver_->node();
  if (node.leader() == raft::kNoNode) return;
  const raft::NodeId before = std::exchange(last_leader_, node.leader());
  const int64_t silence_ns = stall_ns_ / 3 + 2 * driver_->pace().round_ns();
  if (node.leader() == node.id() && before != raft::kNoNode && !Hears(before, silence_ns, now_ns) &&
      assessed_ns_ - steady_since_ns_ >= silence_ns && now_ns - assessed_ns_ < silence_ns) {
    Count(before, now_ns);
  }
}

void AbsenceWatch::OnTurn(int64_t now_ns) {
  NoticeEndOfHang(now_ns);
  const raft::Node& node = driver_->node();
  const bool has_committed = std::exchange(committed_, node.commit_index()) != node.commit_index();
  if (has_committed && node.leader() == node.id() && !was_paused_) served_ns_ = now_ns;
  int64_t until_ns = INT64_MAX;
  if (node.role() != raft::Role::kLeader || !raft::IsOnlyVoter(node.membership(), node.id())) {
    const bool is_led = node.leader() == node.id() ? !is_cut_off_ : node.leader() != raft::kNoNode;
    until_ns = is_led && !was_paused_ && !disk_hangs_ ? now_ns + stall_ns_ / 2 : 0;
    if (until_ns == 0 && (is_cut_off_ || (was_paused_ && has_served())))
      intake_->cut_off_ns = now_ns;
  }
  intake_->is_alone = until_ns == INT64_MAX && node.membership().learners.empty();
  intake_->is_resuming = until_ns == 0 && was_paused_ && has_served();
  intake_->timed_out_ns = until_ns == 0 ? driver_->pace().TimedOutNs(now_ns) : INT64_MIN;
  if (intake_->open_until_ns.exchange(until_ns) <= now_ns && until_ns != 0) intake_->WakeLoops();
}

void AbsenceWatch::Count(raft::NodeId id, int64_t now_ns) {
  Member& member = members_[id];
  // Counts are not stored. The term keeps them rising after the others have restarted.
  member.count = std::max(member.count, driver_->node().term() << 32) + 1;
  member.counted_ns = now_ns;
  member.counted_incarnation = member.heard_incarnation;
  member.due_ns = now_ns + stall_ns_;
  if (id == driver_->node().id()) Return();
  Broadcast();
}

void AbsenceWatch::Return() {
  log::warn("this node was away while the others served; dropping the writes that waited for it");
  has_returned_ = true;
  ++intake_->absences;
  driver_->Withdraw();
  intake_->WakeLoops();
}

bool AbsenceWatch::OnFrame(raft::NodeId from, std::string_view body, int64_t now_ns) {
  peer::Absences told;
  if (!told.ParseFromArray(body.data(), static_cast<int>(body.size()))) return false;
  const raft::Node& node = driver_->node();
  const int64_t slack_ns = driver_->pace().slack_ns();
  if (std::exchange(members_[from].heard_incarnation, told.incarnation()) != told.incarnation()) {
    // The others redial a member that was down only twice a second.
    members_[from].due_ns = now_ns + stall_ns_ * 3 / 2 + slack_ns;
  }
  bool is_news = false;
  for (const peer::Absences::Member& member : told.members()) {
    if (member.id() != node.id() && !raft::IsMember(node.membership(), member.id())) continue;
    Member& known = members_[member.id()];
    if (member.count() <= known.count) continue;
    known.count = member.count();
    known.counted_incarnation = member.incarnation();
    is_news = true;
    if (member.id() != node.id()) continue;
    // A pause can inflate the slack, so it counts only until this run has known a leader.
    const bool is_starting = now_ns - started_ns_ < kStartingNs + (has_served() ? 0 : slack_ns);
    if (is_starting && member.incarnation() != incarnation_) {
      driver_->Resend();
    } else {
      Return();
    }
  }
  if (is_news) Broadcast();
  return true;
}

bool AbsenceWatch::Admits(raft::NodeId peer, uint64_t count) {
  if (count >= members_[peer].count) return true;
  SendCounts(peer);
  return false;
}

void AbsenceWatch::SendCounts(raft::NodeId to) {
  peer::Absences absences;
  absences.set_incarnation(incarnation_);
  for (const auto& [id, known] : members_) {
    if (known.count == 0) continue;
    peer::Absences::Member* member = absences.add_members();
    member->set_id(id);
    member->set_count(known.count);
    member->set_incarnation(known.counted_incarnation);
  }
  transport_->Send(to, wire::Channel::kRaft, wire::MakeFrame(wire::FrameType::kAbsences, absences));
}

void AbsenceWatch::Broadcast() {
  for (const raft::NodeId id : raft::Members(driver_->node().membership())) {
    if (id != driver_->node().id()) SendCounts(id);
  }
}

}  // namespace metastore::replica
