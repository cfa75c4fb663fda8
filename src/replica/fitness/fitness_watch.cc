#include "replica/fitness/fitness_watch.h"

#include <algorithm>

#include "base/log.h"
#include "raft/membership.h"

namespace metastore::replica {
namespace {

constexpr int64_t kAssessIntervalNs = 100'000'000;
// Probes are up to 0.3 s apart, and TCP needs 0.6 s to repeat a packet twice.
constexpr int64_t kLeastStallNs = 1'000'000'000;
constexpr int64_t kAlarmAfterNs = 2'000'000'000;
// A short request-timeout must not take a cluster out of service for a brief stall.
constexpr int64_t kLeastUncommittedNs = 5'000'000'000;
// A member reports its worst condition for this long, so one that recovers briefly is not chosen.
constexpr int64_t kRecoveryNs = 3'000'000'000;
constexpr int64_t kReadyLagNs = 500'000'000;
constexpr size_t kMaxUnappliedSamples = 600;

}  // namespace

void FitnessWatch::Debouncer::Update(const std::optional<Alarm>& cause, int64_t step_ns,
                                     int64_t slack_ns) {
  const int64_t raised_ns = kAlarmAfterNs + slack_ns;
  level_ns = std::clamp<int64_t>(level_ns + (cause ? step_ns : -step_ns), 0, raised_ns);
  if (level_ns == 0) alarm.reset();
  if (!cause || (!alarm && level_ns < raised_ns)) return;
  if (!alarm) log::warn("{}", cause->message);
  alarm = cause;
}

bool FitnessWatch::OnTurn(RaftDriver* driver, int64_t now_ns) {
  if (now_ns - now_ns_ >= kAssessIntervalNs) {
    // A pause of this node is no evidence of how long anything has lasted.
    const int64_t step_ns = std::min(now_ns - now_ns_, 2 * kAssessIntervalNs);
    now_ns_ = now_ns;
    Assess(driver, step_ns);
  }
  probes_.SendDue(report_, now_ns);
  return std::exchange(has_acted_, false);
}

void FitnessWatch::AddAlarms(std::vector<Alarm>* alarms) const {
  if (link_alarm_.alarm) alarms->push_back(*link_alarm_.alarm);
  if (slow_alarm_.alarm) alarms->push_back(*slow_alarm_.alarm);
  if (commit_alarm_) alarms->push_back(*commit_alarm_);
}

void FitnessWatch::Assess(RaftDriver* driver, int64_t step_ns) {
  const raft::Node& node = driver->node();
  const raft::NodeStatus status = node.GetStatus();
  const Pace& pace = driver->pace();
  const int64_t timeout_ns = options_.election_timeout_ns;
  const int64_t slack_ns = 2 * pace.round_ns() + driver->grace_ns();
  const int64_t stall_ns =
      std::max(kLeastStallNs, 2 * timeout_ns) + 2 * options_.round_trip_ns() + driver->grace_ns();
  const Links links = probes_.Judge(node.membership(), stall_ns, now_ns_);
  options_.on_links(links, stall_ns);
  report_.state_health = driver->state_health();
  const Diagnosis diagnosis = Diagnose(node.membership(), links,
                                       {.self = status.id,
                                        .leader = status.leader,
                                        .syncs = {pace.MedianSyncNs(), pace.SyncNs()},
                                        .idle_ns = now_ns_ - pace.synced_ns(),
                                        .syncing_ns = driver->SyncingNs(),
                                        .hung_ns = timeout_ns / 2 + slack_ns,
                                        .apply_lag_ns = MeasureApplyLagNs(status),
                                        .is_disk_full = options_.is_disk_full(),
                                        .is_damaged = report_.state_health != StateHealth::kSound,
                                        .lacks_storage = options_.lacks_storage(),
                                        .round_ns = pace.round_ns()});
  link_alarm_.Update(diagnosis.link_alarm, step_ns, slack_ns);
  slow_alarm_.Update(diagnosis.slow_alarm, step_ns, slack_ns);
  unserved_ns_ = link_alarm_.alarm && link_alarm_.alarm->fails_probes ? unserved_ns_ + step_ns : 0;
  if (now_ns_ - ready_index_ns_ >= kReadyLagNs + slack_ns) {
    ready_index_ns_ = now_ns_;
    ready_index_ = std::exchange(next_ready_index_, status.applied_index);
  }
  UpdateReport(diagnosis, status);
  std::erase_if(placements_, [&](const auto& member) { return !links.contains(member.first); });
  placements_[status.id] = report_.placement;
  const Fitness* leader = nullptr;
  out_of_reach_.clear();
  sick_peers_.clear();
  state_healths_.clear();
  for (const auto& [id, link] : links) {
    if (link_alarm_.alarm && !link.lets_lead()) out_of_reach_.insert(id);
    if (IsSickPeer(link, diagnosis)) sick_peers_.insert(id);
    if (!link.fitness) continue;
    placements_[id] = link.fitness->placement;
    if (id == status.leader) leader = &*link.fitness;
    state_healths_[id] = link.fitness->state_health;
    if (link.fitness->state_health != StateHealth::kMissing) continue;
    out_of_reach_.insert(id);
    driver->OnStateMissing(id);
  }
  WatchCommits(status, leader, pace, step_ns);
  failed_leaders_.Watch(status.leader, links, timeout_ns / 2, now_ns_);
  const std::vector<Candidate> candidates = Candidates(node, status, links);
  // A node that was unable a moment ago may have the only log that can win.
  Fitness own = report_;
  own.condition = std::max(report_.condition, std::min(diagnosis.condition, Condition::kSick));
  driver->SetDeferral(Succession::DeferralOf(own, candidates));
  if (!driver->IsTransferring()) transferee_ = raft::kNoNode;
  const auto transferee = std::ranges::find(candidates, transferee_, &Candidate::id);
  if (transferee != candidates.end() && transferee->is_ready) {
    // The entries in flight may need longer than a transfer usually gets. With new ones between the
    // attempts, none would ever succeed.
    driver->TransferLeadership(transferee_);
  } else if (status.role == raft::Role::kLeader) {
    Lead(driver, diagnosis, candidates, {now_ns_, step_ns, timeout_ns, slack_ns});
  } else {
    driver->SetSuccessor(raft::kNoNode);
    succession_.Follow(leader);
  }
  report_.patience_ns = succession_.next_patience_ns();
}

// Reads need no disk, so they go on when a majority cannot store entries. The alarm is raised when
// writes time out, and lasts without further writes, because the entries stay in the log.
void FitnessWatch::WatchCommits(const raft::NodeStatus& status, const Fitness* leader,
                                const Pace& pace, int64_t step_ns) {
  const bool advances = std::exchange(commit_index_, status.commit_index) != status.commit_index;
  // The reads of a node that is behind, or has no leader, fail anyway.
  const bool is_behind = leader != nullptr && leader->applied_index > status.commit_index;
  const bool waits = !advances && status.last_index > status.commit_index && !is_behind &&
                     status.leader != raft::kNoNode;
  uncommitted_ns_ = waits ? std::min(uncommitted_ns_ + step_ns, now_ns_ - pace.progress_ns()) : 0;
  if (uncommitted_ns_ < kLeastUncommittedNs) return commit_alarm_.reset();
  if (commit_alarm_ || uncommitted_ns_ < pace.TimeoutNs()) return;
  commit_alarm_ = Alarm{"commit_stuck",
                        "Writes fail, because no majority of the voters stores new entries. Check "
                        "that their disks respond and have free space, and their other alarms."};
  log::error("{}", commit_alarm_->message);
}

int64_t FitnessWatch::MeasureApplyLagNs(const raft::NodeStatus& status) {
  if (unapplied_.size() < kMaxUnappliedSamples) unapplied_.emplace_back(0, now_ns_);
  unapplied_.back().first = status.commit_index;
  while (!unapplied_.empty() && unapplied_.front().first <= status.applied_index) {
    unapplied_.pop_front();
  }
  return unapplied_.empty() ? 0 : now_ns_ - unapplied_.front().second;
}

void FitnessWatch::UpdateReport(const Diagnosis& diagnosis, const raft::NodeStatus& status) {
  if (diagnosis.condition <= report_.condition || now_ns_ >= condition_ends_ns_) {
    report_.condition = diagnosis.condition;
    // Every node is unable until it has connected, which is no reason to distrust it.
    const bool is_starting = condition_ends_ns_ == 0 && report_.condition == Condition::kUnable;
    if (!is_starting) condition_ends_ns_ = now_ns_ + kRecoveryNs;
  }
  if (succession_.IsOnProbation(now_ns_)) {
    report_.condition = std::min(report_.condition, Condition::kSlow);
  }
  report_.working_links = diagnosis.working_links;
  report_.delays_ns = diagnosis.delays_ns;
  report_.applied_index = status.applied_index;
  if (options_.placement) report_.placement = options_.placement();
}

std::vector<Candidate> FitnessWatch::Candidates(const raft::Node& node,
                                                const raft::NodeStatus& status,
                                                const Links& links) const {
  std::vector<Candidate> candidates;
  for (const auto& [id, link] : links) {
    // The next election happens when the present leader is gone.
    if (id == status.leader || !raft::IsVoter(node.membership(), id) || !link.fitness) continue;
    const auto peer = std::ranges::find(status.peers, id, &raft::PeerStatus::id);
    const bool follows = peer != status.peers.end() && peer->active;
    Candidate& candidate = candidates.emplace_back(Candidate{id, *link.fitness});
    uint32_t& priority = candidate.fitness.placement.priority;
    if (priority != 0 && failed_leaders_.IsOnProbation(id, now_ns_)) priority = UINT32_MAX;
    if (!follows) continue;
    candidate.match_index = peer->match_index;
    candidate.is_ready = link.works() && peer->match_index >= ready_index_ &&
                         candidate.fitness.applied_index >= ready_index_;
  }
  return candidates;
}

void FitnessWatch::Lead(RaftDriver* driver, const Diagnosis& diagnosis,
                        const std::vector<Candidate>& candidates,
                        const Succession::Timing& timing) {
  Fitness own = report_;
  own.condition = diagnosis.condition;
  const auto [successor, action] = succession_.Lead(own, candidates, timing);
  driver->SetSuccessor(successor == nullptr ? raft::kNoNode : successor->id);
  if (action == Succession::Action::kStay) return;
  has_acted_ = true;
  std::string cause = "that node's replica-priority is preferred";
  if (successor->fitness.condition > own.condition ||
      successor->fitness.state_health < own.state_health) {
    cause = "this node is less fit: " + diagnosis.cause;
  } else if (successor->fitness.working_links > own.working_links) {
    cause = "that node has working links to more voters";
  }
  log::warn("transferring leadership to node {}, because {}", successor->id, cause);
  if (action == Succession::Action::kResign) return driver->Resign(successor->id);
  transferee_ = successor->id;
  driver->TransferLeadership(transferee_);
}

}  // namespace metastore::replica
