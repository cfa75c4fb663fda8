// Reads: the reads that an io loop runs itself, from their taking to their answers.
//
// Those of a turn gather in a group and run at its end on one View, where the replica says that
// this is linearizable. Else the group waits for permission, which is asked for once for all of it.
// A read runs only while its client has less than kMaxReplyBytes of replies to receive; what is
// left of the client's reads is parked until they have drained, so a reply is made only when it has
// a place. One whose reply may be of any size (kLargeReply) runs like the others while its reply is
// short. Beyond that it becomes a ReplyStream, and the client's further reads are parked behind it.
// A read that meets a key which is due by the clock, but not by the log, is parked until an entry
// has brought the log's time up to date. One that would wait for the disk is parked while a ReadJob
// runs it. Local reads (server/dispatch/local_reads.h) leave the
// group first, and run on a View of their own. So does each read that apply has deferred. Owning
// loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "commands/core/command_spec.h"
#include "engine/core/view.h"
#include "replica/replica.h"
#include "server/dispatch/executor.h"
#include "server/dispatch/parked_reads.h"
#include "server/dispatch/read_group.h"
#include "server/dispatch/reply_streams.h"
#include "server/dispatch/waits.h"
#include "server/node/server.h"
#include "server/offload/disk_task.h"
#include "server/routing/known_slots.h"
#include "server/session/loop_sessions.h"
#include "server/session/queued_read.h"
#include "server/session/turn_clock.h"

namespace metastore::server {

class Reads {
 public:
  // The pointers outlive the object.
  Reads(Server* server, replica::Lane lane, const Settings* settings, const TurnClock* turn,
        LoopSessions* sessions, Waits* waits, Executor* executor, Batches* batches,
        const KnownSlots* slots);

  // The arguments are copied. The read gets the consistency that its session has chosen.
  void Add(QueuedRead&& read, commands::Args args);
  // The same for a read that brings its own View.
  void AddDeferred(QueuedRead read, commands::Args args);
  // Moves the session's trials to the log untried, if they are all its reads and have just been
  // added. False: it still has reads.
  bool LogTrials(Session* session);
  // Runs the reads of the turn, or asks for permission, and goes on with large replies.
  void EndOfTurn();
  void Handle(replica::ReadPermission permission);
  // Asks for a permission on behalf of others, because a lane has one sequence of tickets.
  uint64_t RequestPermission() {
    replica_->RequestRead(lane_, next_ticket_);
    return next_ticket_++;
  }

  ReplyStreams& streams() { return streams_; }
  const ReplyStreams& streams() const { return streams_; }
  // Some parked reads or streams may go on now.
  bool HasRunnable() const { return streams_.MayResume() || parked_.HasRunnable(); }

  // Whether a trial may enter the log although clients are paused.
  bool has_trials() const { return trials_ > parked_.trials(); }
  // Reads that are not answered, and what they count for.
  size_t commands() const { return reads_ + streams_.size(); }
  uint64_t counted_bytes() const {
    return next_.counted_bytes() + deferred_.counted_bytes() + waiting_bytes_ +
           parked_.counted_bytes() + streams_.counted_bytes();
  }

 private:
  struct Waiting {
    uint64_t ticket;
    ReadGroup group;
  };

  // Answers the reads of the turn that need no permission.
  void RunLocalReads();
  void AskForPermission();
  // Runs the waiting reads that a partial permission covers.
  void Overtake(const replica::ReadPermission& permission);
  // Whether it covers the read whose arguments are in args_.
  bool MayOvertake(const replica::ReadPermission& permission, const engine::View& view,
                   const commands::CommandSpec& spec);
  ReadGroup TakeNext();
  // The group does not wait for permission any more.
  ReadGroup TakeWaiting(std::deque<Waiting>::iterator waiting);
  // `view` is null if all reads of the group are deferred.
  void Run(const std::shared_ptr<const engine::View>& view, ReadGroup group);
  // With shards: the error if the View does not serve the read whose arguments are in args_.
  Status CheckSlots(const engine::SlotStates& states, const QueuedRead& read) const;
  // Answers the read whose arguments are in args_, and advances *clock_ns from its start to its
  // end. False: it has to await the time, and had no effect.
  bool Serve(const std::shared_ptr<const engine::View>& view, QueuedRead& read, int64_t* clock_ns);
  // The same where the reply is known to be a large one: the read becomes a stream, or is parked
  // until there is a place for that.
  void ServeLarge(const std::shared_ptr<const engine::View>& view, QueuedRead read);
  // Answers the write on trial whose arguments are in args_, parks it or moves it to the log.
  // `is_late`: the group has used its time.
  void ServeTrial(const engine::View& view, QueuedRead& trial, bool is_late, int64_t* clock_ns);
  void LogTrial(QueuedRead& trial);
  void TrialEnded(Session* session);
  void Refuse(ReadGroup group);
  void Refuse(QueuedRead& read);
  // With kNotApplied, a blocked client keeps waiting.
  void RefuseWith(QueuedRead& read, const Status& why,
                  replica::BatchOutcome outcome = replica::BatchOutcome::kNotApplied);
  void AwaitTime(QueuedRead read);
  // The read has been answered, or dropped, or has become a stream.
  void Ended(Session* session);
  void Recycle(ReadGroup group);

  Server* const server_;
  replica::Replica* const replica_;
  const replica::Lane lane_;
  const Settings* const settings_;
  const TurnClock* const turn_;
  LoopSessions* const sessions_;
  Waits* const waits_;
  Executor* const executor_;
  Batches* const batches_;
  const KnownSlots* const slots_;

  ReadGroup next_;               // for the end of this turn
  ReadGroup deferred_;           // likewise
  bool may_have_local_ = false;  // in next_
  std::deque<Waiting> waiting_;  // for permission, in order of tickets
  uint64_t waiting_bytes_ = 0;
  uint64_t next_ticket_ = 1;
  // Tickets of Replica::LogTime, of which one is in flight at a time.
  uint64_t time_wanted_ = 0;
  uint64_t time_requested_ = 0;
  uint64_t time_logged_ = 0;
  ReplyStreams streams_;
  ParkedReads parked_;
  DiskTask overtake_load_;
  uint32_t postponed_ = 0;  // see QueuedRead::postponed
  size_t trials_ = 0;
  size_t reads_ = 0;  // in all of these but streams_
  Random seeds_;      // one for each read

  std::vector<ReadGroup> spare_groups_;
  std::vector<std::string_view> args_;
};

}  // namespace metastore::server
