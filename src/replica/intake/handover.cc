#include "replica/intake/handover.h"

#include <algorithm>

#include "replica/patience.h"

namespace metastore::replica {
namespace {

// A client needs this long to read its last replies, and this long to act on +switch-master.
constexpr int64_t kReadRepliesNs = 30'000'000;
constexpr int64_t kLeaveNs = 250'000'000;
// Bounds both the drain and the wait for the announcement.
constexpr int64_t kMaxPhaseNs = 1'000'000'000;

}  // namespace

bool Handover::Drain(int64_t now_ns, int64_t round_ns) {
  using enum HandoverPhase;
  if (intake_->loops.empty()) return true;
  if (intake_->handover == kNone) {
    drain_until_ns_ =
        now_ns + std::min(kMaxPhaseNs, request_timeout_ns_ / 2) + kPatientRounds * round_ns;
    Enter(kDraining, now_ns);
  }
  hold_until_ns_ = now_ns + kReadRepliesNs;
  const bool is_overdue = now_ns >= drain_until_ns_;
  const bool is_idle = std::ranges::all_of(
      intake_->loops, [this](const auto& loop) { return loop.idle_in == intake_->handover; });
  if (!is_idle) busy_ns_ = now_ns;
  if (is_idle || is_overdue) Enter(kHolding, now_ns);
  return is_overdue || now_ns - busy_ns_ >= kReadRepliesNs;
}

// After a loss of the quorum, the successor appears long after this node has stepped down.
void Handover::OnRoleChange(bool leads, int64_t now_ns, int64_t round_ns) {
  if (leads) is_master_ = true;
  if (leads || !is_master_) return;
  hold_until_ns_ = now_ns + kMaxPhaseNs + 2 * kPatientRounds * round_ns;
  Enter(HandoverPhase::kHolding, now_ns);
}

void Handover::OnAnnounced(bool leads, bool clients_leave, int64_t now_ns, int64_t round_ns) {
  is_master_ = leads;
  hold_until_ns_ = now_ns + (leads || !clients_leave ? kReadRepliesNs : kLeaveNs + round_ns);
}

void Handover::OnTurn(const RaftDriver& driver, int64_t now_ns) {
  if (intake_->handover == HandoverPhase::kNone || now_ns < hold_until_ns_) return;
  if (!driver.IsTransferring()) Enter(HandoverPhase::kNone, now_ns);
}

void Handover::Enter(HandoverPhase phase, int64_t now_ns) {
  if (intake_->handover.exchange(phase) == phase) return;
  busy_ns_ = now_ns;
  intake_->WakeLoops();
}

}  // namespace metastore::replica
