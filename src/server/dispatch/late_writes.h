// LateWrites: keeps a write from running after its client may have given up on it. While the
// replica takes no writes (replica/intake/intake.h), they stay in their connections, where they are
// withdrawn if the client leaves. Owning loop only.
#pragma once

#include <cstdint>
#include <utility>

#include "replica/patience.h"
#include "server/session/session.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

inline constexpr std::string_view kNotAppliedError =
    "CLUSTERDOWN no quorum within the request timeout; the command was not applied";
inline constexpr std::string_view kWasAwayCause = "this node was away while the others served";
inline constexpr std::string_view kWasAwayError =
    "CLUSTERDOWN this node was away while the others served; the command was not applied";
inline constexpr std::string_view kCatchingUpError =
    "CLUSTERDOWN this node is catching up with the cluster; the command was not applied";
inline constexpr std::string_view kClientLeftError =
    "CLUSTERDOWN the client closed its connection while the command waited; it was not applied";

// A write that has waited for this long, more than an ordinary failover, counts as held.
inline constexpr int64_t kLongWaitNs = 1'500'000'000;

// For a write of a client that connected before this node's last absence.
inline std::string_view WasAwayError(const Session& session) {
  static const std::string after_effect = PartialPipelineError(kWasAwayCause);
  return session.pipeline.has_effect && session.kind() == SessionKind::kResp ? after_effect
                                                                             : kWasAwayError;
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
                         (phase_ == Phase::kHolding || !session.pipeline.in_write_pipeline));
  }
  bool HasTimedOut(const Session& session) const {
    return session.pipeline.waits_since_ns != 0 &&
           session.pipeline.waits_since_ns <= intake_->timed_out_ns;
  }

  // The error for a write that has waited like that, or nothing if it may run. A close alone
  // withdraws nothing, because on a healthy node a client may send its commands and close at once.
  std::string_view Judge(const Session& session, Delay delay) const {
    using enum WaitsFor;
    const auto [cause, since_ns] = delay;
    const bool was_long = turn_->boot_ns() - since_ns > replica::PatienceNs(*replica_, kLongWaitNs);
    // Without peers, the client cannot have gone on elsewhere.
    const bool has_peers = intake_->open_until_ns != INT64_MAX || cause == kSlots;
    // A Sentinel client has had replies to its handshake, unlike one that only sends and closes.
    const bool may_have_switched = since_ns <= handover_ns_ && session.pipeline.had_replies;
    const bool was_held = cause == kPause || since_ns <= intake_->cut_off_ns || may_have_switched ||
                          (was_long && (has_peers || cause == kIntake));
    if (was_held && session.HasLeft()) return kClientLeftError;
    const bool awaited_apply =
        cause == kNothing || cause == kReads || cause == kReplies || cause == kLog;
    return was_long && awaited_apply && since_ns <= intake_->catching_up_ns ? kCatchingUpError : "";
  }

  // The session's next command no longer waits. The verdict holds for all that have arrived.
  void OnResume(Session* session) {
    Pipeline& pipeline = session->pipeline;
    if (pipeline.waits_since_ns == 0) return;
    if (pipeline.waits_for == WaitsFor::kIntake && HasTimedOut(*session)) {
      pipeline.refusal = kNotAppliedError;
      ++intake_->timeouts;
    }
    const Delay delay = {pipeline.waits_for, std::exchange(pipeline.waits_since_ns, 0)};
    if (const std::string_view error = Judge(*session, delay); !error.empty())
      pipeline.refusal = error;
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
