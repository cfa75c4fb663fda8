#include "server/dispatch/presence_reporter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "machine/presence/items.h"
#include "replica/patience.h"

namespace metastore::server {
namespace {

using replica::EncodeReport;
using replica::PresenceOp;

constexpr int64_t kClusterInfoValidNs = 10'000'000;
constexpr int64_t kMaintainIntervalNs = 50'000'000;
constexpr int64_t kPauseRenewalNs = replica::kPauseLeaseMs * 1'000'000 / 4;

}  // namespace

PresenceReporter::PresenceReporter(Server* server, replica::Lane lane, const TurnClock* turn,
                                   LoopSessions* sessions, Batches* batches, PubSub* pubsub)
    : server_(server),
      lane_(lane),
      turn_(turn),
      batches_(batches),
      pubsub_(pubsub),
      status_(server->replica().presence()),
      held_(&server->replica(), turn, sessions) {
  if (status_ != nullptr) seen_resets_ = summary().resets;
}

const replica::PresenceStatus::Summary& PresenceReporter::summary() {
  if (const uint64_t version = status_->version(); version != summary_version_) {
    summary_version_ = version;
    summary_ = status_->summary();
  }
  return summary_;
}

const replica::ReplicaInfo& PresenceReporter::Cluster() {
  // Reports must resume as soon as writes do.
  if (turn_->boot_ns() >= cluster_valid_until_ns_ || cluster_.leader == 0) {
    cluster_ = server_->replica().Info();
    cluster_valid_until_ns_ = turn_->boot_ns() + kClusterInfoValidNs;
  }
  return cluster_;
}

void PresenceReporter::AwaitBarrier(Session* session) {
  wants_barrier_ = true;
  held_.AwaitReport(session, barriers_sent_ + 1);
}

// Without peers, every later command follows the report in this node's own session.
bool PresenceReporter::OthersMustKnow() {
  if (!active()) return false;
  // A node that has just started may not know the leader yet.
  const bool is_starting = !Cluster().peers.empty() && Cluster().leader_changes == 0;
  return is_starting || HasPeersAndLeader();
}

void PresenceReporter::OnSubscriptionsChanged(Session* session) {
  if (has_changed_ != nullptr) {
    *has_changed_ = true;
  } else if (OthersMustKnow()) {
    AwaitBarrier(session);
  }
}

bool PresenceReporter::ChangeSubscriptions(Session* session, const std::function<void()>& run) {
  const bool is_pending = session->listening.subscriptions_report > barriers_answered_;
  const bool follows_log = session->in_flight.in_log > 0 || is_pending;
  if (follows_log && !MayReport()) return false;
  if (follows_log) batches_->Flush();
  const uint64_t report = barriers_sent_ + 1;
  ReplySlot gate = session->replies.AddSlot(/*drop=*/true);
  // In RESP2, a client would take a push before its first confirmation for a reply.
  if (!follows_log ||
      (session->protocol == 2 && session->listening.subscriptions() == 0 && !is_pending)) {
    session->replies.PushesFollow(gate.number() + 1);
  }
  bool has_changed = false;
  has_changed_ = &has_changed;
  pubsub_->ApplyChangesAt(follows_log ? report : 0);
  run();
  pubsub_->ApplyChangesAt(0);
  has_changed_ = nullptr;
  if (!follows_log && !(has_changed && OthersMustKnow())) {
    std::move(gate).Skip();
    return true;
  }
  wants_barrier_ = true;
  held_.AwaitReport(session, std::move(gate), report, follows_log);
  if (follows_log) {
    session->listening.subscriptions_report = report;
    ReportSubscribers();
    if (wants_barrier_) Submit({});
  }
  return true;
}

size_t PresenceReporter::Handle(const engine::Event& event) {
  if (event.kind == engine::EventKind::kReported) batches_->OnReported(event.origin);
  return 0;
}

void PresenceReporter::OnReached(uint64_t barrier) {
  if (barrier <= barriers_answered_) return;
  barriers_answered_ = barrier;
  pubsub_->OnReached(barrier);
  held_.OnReached(barrier);
}

bool PresenceReporter::CatchUp(Session* session) {
  if (!active() || session->pipeline.HasCaughtUp(session->usage.bytes_in)) return true;
  session->pipeline.OnCaughtUp(session->usage.bytes_in);
  if (!HasPeersAndLeader() || server_->replica().MayReadNow()) return true;
  AwaitBarrier(session);
  session->pipeline.HoldAll();
  return false;
}

void PresenceReporter::ReportSubscribers() {
  Subscriptions& subscriptions = server_->subscriptions();
  if (!subscriptions.changed()) return;
  if (!MayReport()) {
    if (!subscriptions.invalid()) subscriptions.Invalidate();
    return;
  }
  subscriptions.TakeReport([this](const Subscriptions::Report& report) { Submit(report); });
}

void PresenceReporter::Submit(const Subscriptions::Report& report) {
  std::vector<std::string> items;
  if (report.complete) items.push_back(EncodeReport(PresenceOp::kResetSubscribers));
  auto next = report.counts.begin();
  do {
    std::string& counts = items.emplace_back(EncodeReport(PresenceOp::kSubscribers));
    while (next != report.counts.end() && counts.size() < kMaxReportBytes) {
      replica::AppendCount(*next++, &counts);
    }
    const bool is_barrier = next == report.counts.end() && std::exchange(wants_barrier_, false);
    const uint64_t barrier = is_barrier ? ++barriers_sent_ : 0;
    batches_->Report(items, /*vouches=*/false, [this, barrier](bool applied) {
      OnReached(barrier);
      if (applied) return;
      retry_at_ns_ = turn_->boot_ns() + kReportRetryNs;
      server_->subscriptions().Invalidate();
    });
    items.clear();
  } while (next != report.counts.end());
}

void PresenceReporter::EndOfTurn() {
  if (status_ == nullptr) return;
  if (lane_ == 0 && turn_->boot_ns() >= maintain_at_ns_) Maintain();
  ReportSubscribers();
  if (wants_barrier_ && !server_->subscriptions().invalid()) Submit({});
  if (server_->pause_mode() == PauseMode::kNone) {
    if (server_->replica().intake().handover != replica::HandoverPhase::kHolding) Confirm();
  } else {
    ExtendPause();
  }
  held_.EndOfTurn(summary().oldest_round, barriers_answered_);
}

void PresenceReporter::Confirm() {
  const replica::PresenceStatus::Summary& now = summary();
  if (now.newest_round == 0 || turn_->boot_ns() < retry_at_ns_) return;
  std::atomic<uint64_t>& answered = server_->queued_wait_ids.answered_calls;
  if (answered.load() >= now.calls || answered.exchange(now.calls) >= now.calls) return;
  batches_->Report({EncodeReport(PresenceOp::kConfirm, {now.newest_round})}, /*vouches=*/true,
                   [this](bool applied) {
                     if (applied) return;
                     retry_at_ns_ = turn_->boot_ns() + kReportRetryNs;
                     server_->queued_wait_ids.answered_calls = 0;
                   });
}

// The leader expires keys, so a paused follower has to ask it not to.
void PresenceReporter::ExtendPause() {
  if (turn_->boot_ns() < extend_pause_at_ns_) return;
  if (Cluster().leader == 0 || Cluster().leader == Cluster().id) return;
  extend_pause_at_ns_ = INT64_MAX;
  // The lease runs from this report's stamp until the next report is applied, which is two writes.
  const auto extra_ms = static_cast<uint64_t>(2 * replica::PatienceMs(server_->replica(), 0));
  batches_->Report({EncodeReport(PresenceOp::kPause, {extra_ms})}, /*vouches=*/false,
                   [this](bool) { extend_pause_at_ns_ = turn_->boot_ns() + kPauseRenewalNs; });
}

void PresenceReporter::Maintain() {
  maintain_at_ns_ = turn_->boot_ns() + kMaintainIntervalNs;
  const uint64_t resets = summary().resets;
  if (std::exchange(seen_resets_, resets) != resets) server_->subscriptions().Invalidate();
  // Any batch of this run drops the clients of the earlier one.
  if (summary().has_earlier_run) SubmitChore(EncodeReport(PresenceOp::kCancel));
  WatchOldestRound();
  ForgetUnreachable();
}

void PresenceReporter::SubmitChore(const std::string& report) {
  if (chore_in_flight_ || Cluster().leader == 0) return;
  chore_in_flight_ = true;
  batches_->Report({report}, /*vouches=*/false, [this](bool applied) {
    chore_in_flight_ = false;
    watched_since_ns_ = turn_->boot_ns();
    probed_ = applied;
  });
}

// An election or a long script delays every node's confirmation. A probe tells that apart from the
// silence of one node: the first report gives up on the rounds up to index 0, which changes
// nothing. Only if that is applied, and a watched round stays open for as long again, does a second
// report cancel the waits of the silent nodes.
void PresenceReporter::WatchOldestRound() {
  const replica::PresenceStatus::Summary& now = summary();
  if (now.oldest_round == 0 || now.oldest_round > watched_round_) {
    watched_round_ = now.newest_round;
    watched_since_ns_ = turn_->boot_ns();
    probed_ = false;
  } else if (turn_->boot_ns() - watched_since_ns_ >=
             replica::PatienceNs(server_->replica(), kRoundPatienceNs)) {
    SubmitChore(EncodeReport(PresenceOp::kGiveUp, {probed_ ? watched_round_ : 0}));
  }
}

void PresenceReporter::ForgetUnreachable() {
  std::vector<uint64_t> nodes = summary().occupied;
  if (nodes.empty() || Cluster().role != raft::Role::kLeader) return;
  std::erase_if(nodes, [this](uint64_t node) { return !IsUnreachable(node); });
  if (!nodes.empty()) SubmitChore(EncodeReport(PresenceOp::kForget, nodes));
}

bool PresenceReporter::IsUnreachable(uint64_t node) {
  const replica::ReplicaInfo& info = Cluster();
  const auto peer = std::ranges::find(info.peers, node, &replica::PeerInfo::id);
  // A node that waits for its repair is in contact, but its clients are gone.
  if (peer == info.peers.end() || peer->state_health == replica::StateHealth::kMissing) return true;
  // The topology allows for a pause of this node itself, which looks like silence of the others.
  const replica::TopologyNode* announced = replica::FindNode(info.cluster->topology, node);
  if (announced != nullptr && !announced->down) return false;
  return peer->last_contact_ms < 0 ||
         peer->last_contact_ms >= replica::PatienceMs(server_->replica(), kForgetNodeAfterMs);
}

}  // namespace metastore::server
