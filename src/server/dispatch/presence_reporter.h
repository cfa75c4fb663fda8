// PresenceReporter: keeps the replicated record of this node's blocked clients and subscribers
// (machine/presence/presence.h) up to date, and holds the replies that depend on it. The first loop
// also does the node's periodic work. Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include "machine/presence/status.h"
#include "server/dispatch/batches.h"
#include "server/dispatch/held_replies.h"
#include "server/node/server.h"
#include "server/pubsub/pubsub.h"
#include "server/session/event_listener.h"

namespace metastore::server {

// How long a round waits for a node before and again after a probe has shown that the log advances.
inline constexpr int64_t kRoundPatienceNs = 250'000'000;
// The clients of a node no longer count when the leader has not heard from it for this long.
inline constexpr int64_t kForgetNodeAfterMs = 2000;
inline constexpr size_t kMaxReportBytes = 256 << 10;

class PresenceReporter : public EventListener {
 public:
  // The pointers outlive the object.
  PresenceReporter(Server* server, replica::Lane lane, const TurnClock* turn,
                   LoopSessions* sessions, Batches* batches, PubSub* pubsub);

  // Whether the replica records clients.
  bool active() const { return status_ != nullptr; }
  // Requires active().
  const replica::PresenceStatus::Summary& summary();

  // Holds the client's output until the rounds that are open now have ended.
  void AwaitRounds(Session* session) { held_.AwaitRounds(session, summary().newest_round); }
  // Calls `run` for SUBSCRIBE or a related command, and holds its reply until every node can know
  // of the change. False: the command has to wait for the client's earlier ones.
  bool ChangeSubscriptions(Session* session, const std::function<void()>& run);
  // After each change. Outside ChangeSubscriptions, it holds the client's whole output.
  void OnSubscriptionsChanged(Session* session);
  // Whether this node knows the subscriptions that were confirmed before the client's command
  // arrived, as far as it can. If not, the client is held until it does.
  bool CatchUp(Session* session);
  void Close(Session* session) { held_.Close(session); }

  // Comes before each batch, whose scripts then see the subscriptions so far.
  void ReportSubscribers();
  size_t Handle(const engine::Event& event) override;
  void EndOfTurn();

 private:
  const replica::ReplicaInfo& Cluster();
  bool HasPeersAndLeader() { return !Cluster().peers.empty() && Cluster().leader != 0; }
  bool MayReport() { return active() && Cluster().leader != 0 && turn_->boot_ns() >= retry_at_ns_; }
  bool OthersMustKnow();
  void AwaitBarrier(Session* session);
  void OnReached(uint64_t barrier);
  void Submit(const Subscriptions::Report& report);
  void Confirm();
  void ExtendPause();

  void Maintain();
  void WatchOldestRound();
  void ForgetUnreachable();
  bool IsUnreachable(uint64_t node);
  // At most one of these reports is in flight.
  void SubmitChore(const std::string& report);

  Server* const server_;
  const replica::Lane lane_;
  const TurnClock* const turn_;
  Batches* const batches_;
  PubSub* const pubsub_;
  const replica::PresenceStatus* const status_;
  HeldReplies held_;

  replica::PresenceStatus::Summary summary_;
  uint64_t summary_version_ = 0;
  replica::ReplicaInfo cluster_;
  int64_t cluster_valid_until_ns_ = 0;

  bool* has_changed_ = nullptr;  // while ChangeSubscriptions runs a command
  bool wants_barrier_ = false;
  uint64_t barriers_sent_ = 0;
  uint64_t barriers_answered_ = 0;
  int64_t retry_at_ns_ = 0;  // after a report has failed
  int64_t extend_pause_at_ns_ = 0;

  int64_t maintain_at_ns_ = 0;
  bool chore_in_flight_ = false;
  uint64_t seen_resets_ = 0;
  uint64_t watched_round_ = 0;  // the rounds up to this index
  int64_t watched_since_ns_ = 0;
  bool probed_ = false;
};

}  // namespace metastore::server
