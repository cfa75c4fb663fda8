#include "server/dispatch/queued_waits.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/coding.h"
#include "machine/presence/items.h"
#include "machine/presence/wait_queues.h"
#include "resp/refusal.h"

namespace metastore::server {

QueuedWaits::QueuedWaits(const replica::PresenceStatus* status, QueuedWaitIds* ids,
                         const TurnClock* turn, Batches* batches, PresenceReporter* reporter,
                         OnLeft on_left)
    : status_(status),
      ids_(ids),
      turn_(turn),
      batches_(batches),
      reporter_(reporter),
      on_left_(std::move(on_left)) {}

bool QueuedWaits::Accepts(const commands::CommandSpec& spec, commands::Args args) const {
  return reporter_->active() && commands::UsesWaitQueue(spec) &&
         replica::WaitBytes(args) <= replica::kMaxWaitBytes;
}

bool QueuedWaits::Open(Waiter* waiter) {
  CHECK(waiter->Is<waiting::Unqueued>());
  const uint64_t id = ids_->Open();
  if (id == 0) return false;
  waiter->state = waiting::Joining{id};
  waiter->joined_variation = waiter->variation;
  waiters_[id] = waiter;
  waiter->session->signals.queued_wait_id = id;
  return true;
}

void QueuedWaits::OnQueued(Waiter* waiter) {
  const waiting::Joining joined = std::get<waiting::Joining>(std::move(waiter->state));
  waiter->state = waiting::Queued{joined.id};
  if (joined.early_reply) return Finish(waiter, *joined.early_reply);
  if (waiter->end != Waiter::End::kNone) Leave(waiter);
}

void QueuedWaits::Leave(Waiter* waiter) {
  Cancel(waiter);
  if (NothingCanBeServed()) Finish(waiter, {});
}

void QueuedWaits::Rest(Waiter* waiter) {
  const uint64_t id = std::get<waiting::Queued>(waiter->state).id;
  if (resting_.empty()) shared_keys_ = reporter_->summary().shared_keys;
  // Another thread that has taken the ID is about to cancel the wait.
  if (!status_->contested().OrderFor(waiter->db, waiter->keys) ||
      waiter->session->signals.queued_wait_id.exchange(0) != id) {
    return Leave(waiter);
  }
  // As in Leave, later batches must be ruled out before the earlier ones are checked.
  ids_->Rest(id);
  if (!NothingCanBeServed()) {
    CancelResting(id);
    waiter->state = waiting::Leaving{id, last_cancellation_};
    waiter->session->signals.queued_wait_id = id;
    return;
  }
  resting_.Add(waiter->shape, {id, waiter->joined_variation, turn_->boot_ns() + kMaxRestNs});
  waiters_.erase(id);
  waiter->state = waiting::Unqueued{};
  on_left_(waiter, {});
}

void QueuedWaits::CancelResting(uint64_t id) {
  last_cancellation_ = ids_->CancelResting(id);
  report_at_ns_ = turn_->boot_ns();
}

const RestingWaits::Wait* QueuedWaits::FindResting(const std::string& shape) {
  while (const RestingWaits::Wait* wait = resting_.Find(shape)) {
    const uint64_t id = wait->id;
    if (ids_->IsResting(id)) return wait;
    resting_.Remove(id);  // The caller's try repeats the cancellation.
  }
  return nullptr;
}

bool QueuedWaits::MayRenew(const Waiter& waiter) {
  return FindResting(waiter.shape) != nullptr &&
         status_->contested().OrderFor(waiter.db, waiter.keys).has_value();
}

bool QueuedWaits::Renew(Waiter* waiter) {
  CHECK(waiter->Is<waiting::Untried>());
  const RestingWaits::Wait* wait = FindResting(waiter->shape);
  if (wait == nullptr) return false;
  const std::optional<uint64_t> order = status_->contested().OrderFor(waiter->db, waiter->keys);
  // An event that this loop has yet to see may be the end of that wait.
  if (!order || reporter_->summary().ended_waits != ended_waits_) return false;
  const uint64_t id = wait->id;
  const bool varies = waiter->variation != wait->joined_variation;
  if (!ids_->Renew(id, *order, varies ? waiter->variation : std::string())) return false;
  waiter->joined_variation = wait->joined_variation;
  resting_.Remove(id);
  waiter->state = waiting::Queued{id};
  waiters_[id] = waiter;
  waiter->session->signals.queued_wait_id = id;
  if (ids_->has_many_renewals()) report_at_ns_ = turn_->boot_ns();
  return true;
}

void QueuedWaits::Abandon(Waiter* waiter) {
  Cancel(waiter);
  Remove(waiter);
}

void QueuedWaits::Cancel(Waiter* waiter) {
  if (waiter->Is<waiting::Leaving>()) return;
  last_cancellation_ = ids_->Cancel(waiter->wait_id());
  waiter->state = waiting::Leaving{waiter->wait_id(), last_cancellation_};
  report_at_ns_ = turn_->boot_ns();
}

void QueuedWaits::Remove(Waiter* waiter) {
  if (!waiter->Is<waiting::Leaving>()) ids_->Close();
  CHECK_EQ(waiters_.erase(waiter->wait_id()), 1u);
  waiter->state = waiting::Unqueued{};
  waiter->session->signals.queued_wait_id = 0;
}

void QueuedWaits::Finish(Waiter* waiter, std::string_view reply) {
  Remove(waiter);
  // A BLMOVE is itself a write that wakes others.
  if (!reply.empty() && waiter->blocking->first_key_only) reporter_->AwaitRounds(waiter->session);
  on_left_(waiter, reply);
}

// Lets a timeout end without the log, and so without a quorum. Later batches carry the
// cancellation. Earlier ones are checked along their path: in flight, in a round, as an event.
bool QueuedWaits::NothingCanBeServed() {
  if (ids_->is_vouching()) return false;
  const replica::PresenceStatus::Summary& summary = reporter_->summary();
  return summary.oldest_round == 0 && summary.ended_waits == ended_waits_;
}

size_t QueuedWaits::Handle(const engine::Event& event) {
  if (event.kind != engine::EventKind::kWaitEnded) return 0;
  const uint64_t id = ReadBig64(event.key.data());
  if (id >= replica::kFirstStreamReaderId) return 0;
  ++ended_waits_;
  if (resting_.Remove(id)) ids_->CloseResting(id);
  const auto found = waiters_.find(id);
  if (found == waiters_.end()) return 0;
  if (auto* joining = std::get_if<waiting::Joining>(&found->second->state)) {
    joining->early_reply = event.message;
  } else {
    Finish(found->second, event.message);
  }
  return event.message.size();
}

void QueuedWaits::EndOfTurn() {
  if (!resting_.empty()) {
    // A resting wait must not hold up the waits of another node.
    const uint64_t shared_keys = reporter_->summary().shared_keys;
    const bool all = std::exchange(shared_keys_, shared_keys) != shared_keys;
    for (const uint64_t id : resting_.TakeExpired(all ? INT64_MAX : turn_->boot_ns())) {
      CancelResting(id);
    }
  }
  if (report_in_flight_ || turn_->boot_ns() < report_at_ns_) return;
  report_at_ns_ = INT64_MAX;
  report_in_flight_ = true;
  // Batches adds the cancellations and renewals.
  batches_->Report({replica::EncodeReport(replica::PresenceOp::kCancel)}, /*vouches=*/false,
                   [this, last = last_cancellation_](bool applied) {
                     report_in_flight_ = false;
                     if (!applied) OnReportFailed(last);
                   });
}

void QueuedWaits::OnReportFailed(uint64_t last_cancellation) {
  report_at_ns_ = turn_->boot_ns() + kReportRetryNs;
  std::vector<Waiter*> leaving;
  for (const auto& [id, waiter] : waiters_) {
    const auto* state = std::get_if<waiting::Leaving>(&waiter->state);
    if (state != nullptr && state->cancellation <= last_cancellation) leaving.push_back(waiter);
  }
  const std::string reply = NothingCanBeServed() ? "" : resp::kLostWait.Reply();
  for (Waiter* waiter : leaving) {
    Remove(waiter);
    on_left_(waiter, reply);
  }
}

}  // namespace metastore::server
