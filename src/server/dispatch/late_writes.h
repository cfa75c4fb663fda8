// LateWrites: keeps a write from running after its client may have given up on it. While the
// replica takes no writes (replica/intake/intake.h), they stay in their connections, where they are
// withdrawn if the client leaves. Owning loop only.
#pragma once

#include <cstdint>
#include <utility>

#include "replica/patience.h"
#include "server/dispatch/batch_replies.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

inline constexpr std::string_view kWasAwayError =
    "CLUSTERDOWN this node was away while the others served; the command was not applied";
inline constexpr std::string_view kCatchingUpError =
    "CLUSTERDOWN this node is catching up with the cluster; the command was not applied";
inline constexpr std::string_view kClientLeftError =
    "CLUSTERDOWN the client closed its connection while the command waited; it was not applied";

// A write that has waited for this long, more than an ordinary failover, counts as held.
inline constexpr int64_t kLongWaitNs = 1'500'000'000;

class LateWrites {
 public:
  using Phase = replica::HandoverPhase;

  LateWrites(replica::Replica* replica, const TurnClock* turn)
      : replica_(replica), intake_(&replica->intake()), turn_(turn) {}

  void BeginTurn() {
    is_open_ = turn_->boot_ns() < intake_->open_until_ns;
    phase_ = intake_->handover;
    if (phase_ == Phase::kHolding) handover_ns_ = turn_->boot_ns();
  }
  bool is_open() const { return is_open_; }
  // Whether the node has been paused, and may not have heard yet that it was away.
  bool IsResuming() const {
    return !is_open_ && (intake_->open_until_ns != 0 || intake_->is_resuming);
  }
  // Whether the node has just been working off what it missed while it was away.
  bool IsCatchingUp() const {
    const int64_t at_ns = intake_->catching_up_ns;
    return at_ns != 0 && turn_->boot_ns() - at_ns < kLongWaitNs;
  }
  Phase phase() const { return phase_; }

  // A library repeats a whole pipeline, so a handover lets one finish that has begun to write.
  bool Holds(const Session& session) const {
    return !is_open_ ||
           (phase_ != Phase::kNone && (phase_ == Phase::kHolding || !session.in_write_pipeline));
  }
  bool HasTimedOut(const Session& session) const {
    return session.waits_since_ns != 0 && session.waits_since_ns <= intake_->timed_out_ns;
  }

  // The session's next command is no longer postponed. A close alone withdraws nothing, because on
  // a healthy node a client may send its commands and close at once.
  void OnResume(Session* session) {
    using enum Session::WaitsFor;
    const Session::WaitsFor cause = session->waits_for;
    if (cause == kIntake && HasTimedOut(*session)) {
      session->refusal = kNotAppliedError;
      ++intake_->timeouts;
    }
    const int64_t since_ns = std::exchange(session->waits_since_ns, 0);
    if (since_ns == 0) return;
    const bool was_long = turn_->boot_ns() - since_ns > replica::PatienceNs(*replica_, kLongWaitNs);
    const bool awaited_apply = cause == kReads || cause == kReplies || cause == kLog;
    if (was_long && awaited_apply && since_ns <= intake_->catching_up_ns) {
      session->refusal = kCatchingUpError;
    }
    if (session->has_hung_up == nullptr) return;
    const bool has_peers = intake_->open_until_ns != INT64_MAX;
    // A Sentinel client has had replies to its handshake, unlike one that only sends and closes.
    const bool may_have_switched = since_ns <= handover_ns_ && session->had_replies;
    const bool was_held = cause == kPause || since_ns <= intake_->cut_off_ns ||
                          (cause == kIntake && (was_long || may_have_switched)) ||
                          (was_long && (cause == kSlots || (cause == kReads && has_peers)));
    if (was_held && session->has_hung_up(session->fd)) session->refusal = kClientLeftError;
  }

 private:
  const replica::Replica* const replica_;
  replica::Intake* const intake_;
  const TurnClock* const turn_;
  bool is_open_ = true;
  Phase phase_ = Phase::kNone;
  int64_t handover_ns_ = 0;  // the last turn in which a handover held all writes
};

}  // namespace metastore::server
