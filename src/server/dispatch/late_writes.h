// LateWrites: keeps a write from running after its client may have given up on it. While the
// replica takes no writes (replica/intake/intake.h), they stay in their connections, where they are
// withdrawn if the client leaves. Owning loop only.
#pragma once

#include <cstdint>
#include <utility>

#include "replica/patience.h"
#include "resp/refusal.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

// A write that has waited for this long, more than an ordinary failover, counts as held.
inline constexpr int64_t kLongWaitNs = 1'500'000'000;

// For a write of a client that connected before this node's last absence.
inline const resp::Refusal& WasAway(const Session& session) {
  static constexpr resp::Refusal kAfterEffect = resp::PartialPipeline(resp::kWasAway.reason);
  const bool has_effect = session.pipeline.has_effect() && session.kind() == SessionKind::kResp;
  return has_effect ? kAfterEffect : resp::kWasAway;
}

// What a write has waited for on this node.
struct Delay {
  WaitsFor cause = WaitsFor::kNothing;
  int64_t since_ns = 0;  // 0: it has not waited
};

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
    return !is_open_ || (phase_ != Phase::kNone &&
                         (phase_ == Phase::kHolding || !session.pipeline.in_write_pipeline()));
  }
  bool HasTimedOut(const Session& session) const {
    const int64_t since_ns = session.pipeline.delayed_since_ns();
    return since_ns != 0 && since_ns <= intake_->timed_out_ns;
  }

  // The refusal for a write that has waited like that, or null if it may run. A close alone
  // withdraws nothing, because on a healthy node a client may send its commands and close at once.
  const resp::Refusal* Judge(const Session& session, Delay delay) const {
    using enum WaitsFor;
    const auto [cause, since_ns] = delay;
    const bool was_long = turn_->boot_ns() - since_ns > replica::PatienceNs(*replica_, kLongWaitNs);
    // Without peers, the client cannot have gone on elsewhere.
    const bool has_peers = intake_->open_until_ns != INT64_MAX || cause == kSlots;
    // A Sentinel client has had replies to its handshake, unlike one that only sends and closes.
    const bool may_have_switched = since_ns <= handover_ns_ && session.pipeline.had_replies();
    const bool was_held = cause == kPause || since_ns <= intake_->cut_off_ns || may_have_switched ||
                          (was_long && (has_peers || cause == kIntake));
    if (was_held && session.HasLeft()) return &resp::kClientLeft;
    const bool awaited_apply =
        cause == kNothing || cause == kReads || cause == kReplies || cause == kLog;
    return was_long && awaited_apply && since_ns <= intake_->catching_up_ns ? &resp::kCatchingUp
                                                                            : nullptr;
  }

  // The session's next command no longer waits. The verdict holds for all that have arrived.
  void OnResume(Session* session) {
    Pipeline& pipeline = session->pipeline;
    if (pipeline.delayed_since_ns() == 0) return;
    if (pipeline.waits_for() == WaitsFor::kIntake && HasTimedOut(*session)) {
      pipeline.RefuseWrites(&resp::kWriteTimedOut);
      ++intake_->timeouts;
    }
    const Delay delay = {pipeline.waits_for(), pipeline.StopDelay()};
    if (const resp::Refusal* refusal = Judge(*session, delay)) pipeline.RefuseWrites(refusal);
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
