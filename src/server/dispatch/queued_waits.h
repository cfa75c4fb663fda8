// QueuedWaits: this loop's clients in the replicated wait queues (machine/presence/wait_queues.h).
//
// A wait enters with a try that finds nothing, and leaves with an event that carries its reply. To
// leave earlier it must be cancelled through the log, since a write in flight may still serve it.
//
// A pop that times out can instead leave its wait resting in the queues, where the next poll of the
// same shape renews it. That needs no log entry while none of its keys is contested
// (machine/presence/contested_keys.h). Owning loop only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <string_view>
#include <unordered_map>

#include "server/dispatch/batches.h"
#include "server/dispatch/presence_reporter.h"
#include "server/polling/resting_waits.h"
#include "server/session/waiter.h"

namespace metastore::server {

class QueuedWaits {
 public:
  // The waiter has left its queue with this reply; if that is empty, its command has not run.
  using OnLeft = std::function<void(Waiter* waiter, std::string_view reply)>;

  // The pointers outlive the object.
  QueuedWaits(const replica::PresenceStatus* status, QueuedWaitIds* ids, const TurnClock* turn,
              Batches* batches, PresenceReporter* reporter, OnLeft on_left);

  bool Accepts(const commands::CommandSpec& spec, commands::Args args) const;
  // Unqueued -> Joining, before a try. False: the node has too many waits.
  bool Open(Waiter* waiter);
  // Joining -> Queued, after the try. Calls OnLeft if it has already left its queues.
  void OnQueued(Waiter* waiter);
  // Queued -> Leaving. OnLeft follows, possibly at once.
  void Leave(Waiter* waiter);
  // Like Leave, for a pop that has timed out and is likely to be repeated.
  void Rest(Waiter* waiter);
  // Whether Renew would succeed now.
  bool MayRenew(const Waiter& waiter);
  // Untried -> Queued, in a resting wait. This node must have applied all that was committed when
  // the command arrived. False: the command needs a try.
  bool Renew(Waiter* waiter);
  // -> Unqueued, for a waiter that is certainly in no queue.
  void Remove(Waiter* waiter);
  // -> Unqueued, for one that may be in a queue but whose result nobody wants.
  void Abandon(Waiter* waiter);

  size_t Handle(const engine::Event& event);
  void EndOfTurn();
  int64_t next_deadline_ns() const {
    return std::min(report_in_flight_ ? INT64_MAX : report_at_ns_, resting_.next_deadline_ns());
  }

 private:
  void Cancel(Waiter* waiter);
  void Finish(Waiter* waiter, std::string_view reply);
  // Returns a wait of the shape that no batch has cancelled, or null.
  const RestingWaits::Wait* FindResting(const std::string& shape);
  void CancelResting(uint64_t id);
  bool NothingCanBeServed();
  void OnReportFailed(uint64_t last_cancellation);

  const replica::PresenceStatus* const status_;
  QueuedWaitIds* const ids_;
  const TurnClock* const turn_;
  Batches* const batches_;
  PresenceReporter* const reporter_;
  const OnLeft on_left_;
  std::unordered_map<uint64_t, Waiter*> waiters_;  // by wait_id
  uint64_t ended_waits_ = 0;                       // events seen, also those for other loops
  RestingWaits resting_;
  uint64_t shared_keys_ = 0;  // of the summary, when the resting waits were last checked
  uint64_t last_cancellation_ = 0;
  bool report_in_flight_ = false;
  int64_t report_at_ns_ = INT64_MAX;
};

}  // namespace metastore::server
