// Early elections after the connection to the leader was closed.
//
// A closed connection is only a hint: a proxy or a firewall can close it while the leader lives and
// serves reads under its lease. The hint therefore never shortens a promise. It only removes the
// rest of the election timeout, which exists to tolerate a slow leader. Each voter needs a hint of
// its own to take part, so a minority of broken links cannot depose a leader.
#include <algorithm>

#include "raft/node_impl.h"

namespace metastore::raft {
namespace {

// A voter's turn lasts this fraction of a promise, so turns grow with the configured timeouts.
constexpr int kTurnsPerPromise = 12;

}  // namespace

int ShortPromiseTicks(const Config& config) {
  const int margin = config.election_ticks - config.lease_ticks;
  const int lease = std::max(3 * config.heartbeat_ticks, config.lease_ticks / 3);
  return std::min(config.election_ticks, lease + margin);
}

void Node::Impl::OnDisconnected(NodeId peer) {
  if (role_ != Role::kFollower || peer != leader_ || peer == kNoNode) return;
  disconnection_ = {.leader = peer,
                    .term = term_,
                    .credible_at = ticks_ + static_cast<uint64_t>(last_promise_ticks_ / 2)};
  // One more tick lets the promises of the other voters end too: nodes do not tick in phase.
  disconnection_->ticks_to_turn = 1 + TurnTicksBefore(id_);
}

void Node::Impl::ReviewDisconnection(NodeId leader) {
  if (!disconnection_) return;
  // The last messages of a dead leader can arrive after the hint, on another connection.
  const bool may_be_late = leader == disconnection_->leader && term_ == disconnection_->term &&
                           ticks_ < disconnection_->credible_at;
  if (!may_be_late) disconnection_.reset();
}

bool Node::Impl::HasLostLeader() const {
  if (!disconnection_) return false;
  if (Breaks(Fault::kDisconnectionEndsPromise)) return true;
  const auto grace = static_cast<uint64_t>(std::max(grace_ticks_, leaders_grace_ticks_));
  return ticks_ >= std::max(promised_until_, disconnection_->credible_at) + grace;
}

int Node::Impl::TurnTicksBefore(NodeId limit) const {
  const Membership& membership = memberships_.current();
  const auto voters = std::ranges::count_if(Members(membership), [&](NodeId id) {
    return id < limit && id != disconnection_->leader && IsVoter(membership, id);
  });
  return static_cast<int>(voters) * std::max(1, last_promise_ticks_ / kTurnsPerPromise);
}

void Node::Impl::TickDisconnection() {
  // Once an election has begun, or the election timeout has passed, the random timeouts take over.
  if (!HasLostLeader() || term_ != disconnection_->term) return;
  if (leader_silence_ >= config_.election_ticks || !IsPromotable() || DeferralTicks() > 0) return;
  if (disconnection_->ticks_to_turn-- > 0 || ticks_ < awaits_election_until_) return;
  // Turns repeat, because a voter whose promise has not ended yet ignores the request.
  disconnection_->ticks_to_turn = TurnTicksBefore(UINT64_MAX) - 1;
  // A failed attempt must not delay the election that silence alone would start.
  const int elapsed = election_elapsed_;
  const int timeout = election_timeout_;
  reason_ = "the connection to the leader was closed";
  StartPreVote();
  election_elapsed_ = elapsed;
  election_timeout_ = timeout;
}

// The candidate needs time to sync its vote before it asks for this node's.
void Node::Impl::YieldTurn() {
  disconnection_->ticks_to_turn = TurnTicksBefore(UINT64_MAX) + TurnTicksBefore(id_);
}

}  // namespace metastore::raft
