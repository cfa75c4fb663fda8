// ReplyRouter: gives each request exactly one answer, at the lane or the callback that waits for
// it, and in time even if the role that should answer is stuck on the disk. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "machine/batch.h"
#include "raft/types.h"
#include "replica/callbacks.h"
#include "replica/open_requests.h"

namespace metastore::replica {

// Where the answer to a request goes.
struct ReplyAddress {
  Lane lane = kNoLane;
  uint64_t ticket = 0;
};

class ReplyRouter {
 public:
  explicit ReplyRouter(const Clock* clock, size_t max_overdue = kMaxOverdueRequests)
      : clock_(clock),

        open_reads_(max_overdue),
        open_writes_(max_overdue) {}

  // Before any request.
  void SetLane(Lane lane, LaneSink* sink);
  const std::vector<LaneSink*>& lanes() const { return lanes_; }

  // The address for a request that this node makes for itself. Its answer calls `done`.
  ReplyAddress OwnWrite(Callbacks<BatchReply>::Callback done);
  ReplyAddress OwnRead(Callbacks<ReadPermission>::Callback done);

  // Starts the timeout of a request. False: too many are overdue, so this one has been refused.
  bool OpenWrite(Lane lane, uint64_t ticket);
  bool OpenRead(Lane lane, uint64_t ticket);
  void CancelRead(Lane lane, uint64_t ticket) { open_reads_.Close(lane, ticket); }

  // An answer to a request that has timed out is dropped.
  void Deliver(Lane lane, BatchReply reply);
  void Deliver(Lane lane, ReadPermission permission);
  void Refuse(Lane lane, uint64_t ticket) {
    if (open_writes_.Close(lane, ticket)) Fail(lane, ticket, BatchOutcome::kNotApplied);
  }
  // To all lanes, which get the events of all threads in one order.
  void Deliver(const std::shared_ptr<const engine::CommitEvents>& events);
  // The same, unless the events of an entry after `index` have been delivered. False: they have.
  bool DeliverUnlessPast(raft::Index index,
                         const std::shared_ptr<const engine::CommitEvents>& events);
  // Answers like a batch of one command.
  void Reply(Lane lane, uint64_t ticket, std::string encoded);
  // Answers Replica::LogTime, whose tickets are not those of reads.
  void OnTimeLogged(Lane lane, uint64_t ticket, bool ok) {
    Route(lane, ReadPermission{ticket, ok, /*logs_time=*/true});
  }

  // Fails the requests that began by then, because apply is stuck. The driver times out what waits
  // for a majority.
  void TimeOut(int64_t began_ns);

  // Batches of this node's clients that failed.
  uint64_t not_applied() const { return not_applied_; }
  uint64_t unknown() const { return unknown_; }

 private:
  void Fail(Lane lane, uint64_t ticket, BatchOutcome outcome);
  void Route(Lane lane, BatchReply reply);
  void Route(Lane lane, ReadPermission permission);

  const Clock* const clock_;
  std::vector<LaneSink*> lanes_;
  Mutex events_mutex_;
  raft::Index events_index_ GUARDED_BY(events_mutex_) = 0;
  Callbacks<ReadPermission> own_reads_;
  Callbacks<BatchReply> own_writes_;
  OpenRequests open_reads_;
  OpenRequests open_writes_;
  std::atomic<uint64_t> not_applied_{0};
  std::atomic<uint64_t> unknown_{0};
};

}  // namespace metastore::replica
