#include "server/dispatch/queued_waits.h"

#include <utility>
#include <vector>

#include "base/coding.h"
#include "machine/presence/items.h"
#include "machine/presence/wait_queues.h"

namespace metastore::server {

QueuedWaits::QueuedWaits(QueuedWaitIds* ids, const TurnClock* turn, Batches* batches,
                         PresenceReporter* reporter, OnLeft on_left)
    : ids_(ids),
      turn_(turn),
      batches_(batches),
      reporter_(reporter),
      on_left_(std::move(on_left)) {}

bool QueuedWaits::Accepts(const commands::CommandSpec& spec, commands::Args args) const {
  return reporter_->active() && commands::UsesWaitQueue(spec) &&
         replica::WaitBytes(args) <= replica::kMaxWaitBytes;
}

bool QueuedWaits::Open(Waiter* waiter) {
  CHECK_EQ(waiter->wait_id, 0u);
  waiter->wait_id = ids_->Open();
  if (waiter->wait_id == 0) return false;
  entries_[waiter->wait_id].waiter = waiter;
  waiter->session->queued_wait_id = waiter->wait_id;
  return true;
}

void QueuedWaits::OnQueued(Waiter* waiter) {
  const std::optional<std::string> reply = std::move(entries_.at(waiter->wait_id).early_reply);
  if (reply) return Finish(waiter, *reply);
  if (waiter->end != Waiter::End::kNone) Leave(waiter);
}

void QueuedWaits::OnNotQueued(Waiter* waiter) { Remove(waiter); }

void QueuedWaits::Leave(Waiter* waiter) {
  Cancel(&entries_.at(waiter->wait_id));
  if (NothingCanBeServed()) Finish(waiter, {});
}

void QueuedWaits::Abandon(Waiter* waiter) {
  // The cancellation must not overtake a try that is still in the open batch.
  if (waiter->under_way) batches_->Flush();
  Cancel(&entries_.at(waiter->wait_id));
  Remove(waiter);
}

void QueuedWaits::Cancel(Entry* entry) {
  if (entry->cancellation != 0) return;
  last_cancellation_ = entry->cancellation = ids_->Cancel(entry->waiter->wait_id);
  report_at_ns_ = turn_->boot_ns();
}

void QueuedWaits::Remove(Waiter* waiter) {
  if (entries_.at(waiter->wait_id).cancellation == 0) ids_->Close();
  entries_.erase(std::exchange(waiter->wait_id, 0));
  waiter->session->queued_wait_id = 0;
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
  const auto found = entries_.find(id);
  if (found == entries_.end()) return 0;
  if (found->second.waiter->under_way) {
    found->second.early_reply = event.message;
  } else {
    Finish(found->second.waiter, event.message);
  }
  return event.message.size();
}

void QueuedWaits::EndOfTurn() {
  if (turn_->boot_ns() < next_deadline_ns()) return;
  report_at_ns_ = INT64_MAX;
  report_in_flight_ = true;
  // Batches adds the cancellations.
  batches_->Report({replica::EncodeReport(replica::PresenceOp::kCancel)}, /*vouches=*/false,
                   [this, last = last_cancellation_](bool applied) {
                     report_in_flight_ = false;
                     if (!applied) OnReportFailed(last);
                   });
}

void QueuedWaits::OnReportFailed(uint64_t last_cancellation) {
  report_at_ns_ = turn_->boot_ns() + kReportRetryNs;
  std::vector<Waiter*> leaving;
  for (const auto& [id, entry] : entries_) {
    if (entry.cancellation != 0 && entry.cancellation <= last_cancellation) {
      leaving.push_back(entry.waiter);
    }
  }
  const std::string_view reply = NothingCanBeServed() ? "" : replica::kLostWaitReply;
  for (Waiter* waiter : leaving) {
    Remove(waiter);
    on_left_(waiter, reply);
  }
}

}  // namespace metastore::server
