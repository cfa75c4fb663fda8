// ParkedReads: reads that were taken, but whose replies have no place for now, because their client
// has many others to receive, or a large one on its way, or because a large one needs a place among
// the streams. Reads that follow a failed trial wait here for its reply. A client's parked reads
// run before anything else of it. Owning loop only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <unordered_map>
#include <vector>

#include "commands/core/command_spec.h"
#include "server/dispatch/read_group.h"
#include "server/dispatch/reply_streams.h"
#include "server/session/session.h"

namespace metastore::server {

class ParkedReads {
 public:
  // `streams` outlives the object.
  explicit ParkedReads(ReplyStreams* streams) : streams_(streams) {}

  // Whether the read is to be parked in place of running.
  static bool HoldsUp(const QueuedRead& read) {
    const Session& session = *read.session;
    if (session.in_flight.reads_parked || session.in_flight.has_logged_trial ||
        session.replies.stream() != nullptr) {
      return true;
    }
    if (!session.replies.IsFirst(read.slot)) return session.replies.reply_bytes() >= kMaxReplyBytes;
    return session.replies.output().bytes() >= kMaxReplyBytes && WaitsForClient(read);
  }
  // A deferred read holds a View, and a job its reply. Such a reply may go to disk instead, like
  // that of a write.
  static bool WaitsForClient(const QueuedRead& read) {
    return !read.is_deferred() && read.session->in_flight.job == nullptr;
  }
  // The read stays under way; a later View serves it as well, since it is taken later.
  void Park(QueuedRead&& read, commands::Args args, int64_t now_ns);
  // Whether others have waited longer for a place among the streams.
  bool want_places() const { return !place_waiters_.empty(); }

  // The last Replica::LogTime that was answered (QueuedRead::awaits_time).
  uint64_t time_answered() const { return time_answered_; }
  void set_time_answered(uint64_t ticket) { time_answered_ = ticket; }

  // Parked trials, which cannot enter the log. While they are held, their clients' reads stay here.
  size_t trials() const { return trials_; }
  void HoldTrials(bool hold) { holds_trials_ = hold; }

  // Whether some may run now.
  bool HasRunnable() const;
  // Moves to *group the reads of clients that have room again, and of those that are gone. Those
  // that are deferred or postponed, or waited for a job, and need no new permission go to
  // *permitted instead.
  void Unpark(ReadGroup* group, ReadGroup* permitted, int64_t now_ns);

  size_t clients() const { return parked_.size(); }
  uint64_t counted_bytes() const { return bytes_; }

 private:
  bool MayRun(const ReadGroup& parked) const;

  ReplyStreams* const streams_;
  std::unordered_map<Session*, ReadGroup> parked_;
  std::vector<Session*> place_waiters_;  // their first parked read wants one; first come first
  uint64_t bytes_ = 0;
  uint64_t time_answered_ = 0;
  size_t trials_ = 0;
  bool holds_trials_ = false;
};

}  // namespace metastore::server
