// QueuedWaits: this loop's clients in the replicated wait queues (machine/presence/wait_queues.h).
//
// A wait enters with a try that finds nothing, and leaves with an event that carries its reply. To
// leave earlier it must be cancelled through the log, since a write in flight may still serve it.
// Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "server/dispatch/batches.h"
#include "server/dispatch/presence_reporter.h"
#include "server/session/blocked.h"
#include "server/session/event_listener.h"

namespace metastore::server {

class QueuedWaits : public EventListener {
 public:
  // The waiter has left its queue with this reply; if that is empty, its command has not run.
  using OnLeft = std::function<void(Waiter* waiter, std::string_view reply)>;

  // The pointers outlive the object.
  QueuedWaits(QueuedWaitIds* ids, const TurnClock* turn, Batches* batches,
              PresenceReporter* reporter, OnLeft on_left);

  bool Accepts(const commands::CommandSpec& spec, commands::Args args) const;
  // Gives the waiter a wait_id for its next try. False: the node has too many.
  bool Open(Waiter* waiter);
  // The try has put the waiter into its queues. Calls OnLeft if it has already left them.
  void OnQueued(Waiter* waiter);
  // The try has certainly not put it there.
  void OnNotQueued(Waiter* waiter);
  // The waiter wants to leave. OnLeft follows, possibly at once.
  void Leave(Waiter* waiter);
  // Nobody wants the result any more.
  void Abandon(Waiter* waiter);

  size_t Handle(const engine::Event& event) override;
  void EndOfTurn();
  int64_t next_deadline_ns() const { return report_in_flight_ ? INT64_MAX : report_at_ns_; }

 private:
  struct Entry {
    Waiter* waiter = nullptr;
    uint64_t cancellation = 0;  // its serial number
    // The events of a commit come before its replies, so a wait can end before its try does.
    std::optional<std::string> early_reply;
  };

  void Cancel(Entry* entry);
  void Remove(Waiter* waiter);
  void Finish(Waiter* waiter, std::string_view reply);
  bool NothingCanBeServed();
  void OnReportFailed(uint64_t last_cancellation);

  QueuedWaitIds* const ids_;
  const TurnClock* const turn_;
  Batches* const batches_;
  PresenceReporter* const reporter_;
  const OnLeft on_left_;
  std::unordered_map<uint64_t, Entry> entries_;  // by wait_id
  uint64_t ended_waits_ = 0;                     // events seen, also those for other loops
  uint64_t last_cancellation_ = 0;
  bool report_in_flight_ = false;
  int64_t report_at_ns_ = INT64_MAX;
};

}  // namespace metastore::server
