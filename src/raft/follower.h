// What a leader knows about one follower, and which append that follower is due next.
//
// The thesis gives a leader two numbers per follower (3.5): match_index, which is proven, and
// next_index, which is an assumption. FollowerLog records what the assumption rests on, and
// NextAppend derives from that record what to send. No mode is stored: "probe", "replicate" and
// "snapshot" only describe the record to an operator.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string_view>

#include "raft/types.h"

namespace metastore::raft {

enum class AppendKind : uint8_t {
  kEntries,  // entries from next_index on
  kCheck,    // no entries; the reply shows whether the follower has everything before next_index
  kCommit,   // no entries and no reply; only the commit index is new
};

// Bounds on the unacknowledged appends to one follower. A single append is always allowed.
struct PipelineLimits {
  size_t bytes = 0;
  size_t appends = 0;
};

// The leader's knowledge of a follower's log. Messages may be lost, repeated or reordered, so every
// On... method accepts stale reports. Belongs to the thread of its Node.
class FollowerLog {
 public:
  // Starts from the assumption that the follower has the leader's whole log.
  FollowerLog(Index leader_last_index, PipelineLimits limits)
      : limits_(limits), next_index_(leader_last_index + 1) {}

  // The follower's durable log equals the leader's up to here. Never decreases.
  Index match_index() const { return match_index_; }
  // Always above match_index.
  Index next_index() const { return next_index_; }
  // The state that INFO shows.
  std::string_view Describe() const;

  // What to send now, if anything, given the leader's log. Report the sending with OnAppendSent.
  std::optional<AppendKind> NextAppend(Index last_index, Index commit_index) const;
  void OnAppendSent(size_t entry_count, size_t bytes, Index commit_index);

  // The follower has everything up to `index`. False means that match_index is unchanged.
  bool OnAcknowledged(Index index);
  // The follower lacks the entry at `index`, and the logs agree up to `upper_bound` at most.
  void OnRefused(Index index, Index upper_bound);
  // Heartbeat replies are the only retransmission timer, so a dead follower is sent no retries.
  void OnHeartbeatReply(Index last_index);

  // No append is due until the transfer ends or the follower acknowledges `least_index`.
  void OnTransferStarted(Index least_index);
  // `delivered_index` is the index of the snapshot that arrived, or 0 if the transfer failed.
  void OnTransferEnded(Index delivered_index);

 private:
  struct Unacknowledged {
    Index last_index;
    uint64_t stream_offset;  // stream_bytes_ before this append
  };

  bool IsPipelineFull() const;
  void Assume(Index agreed_index);

  PipelineLimits limits_;
  Index match_index_ = 0;
  Index next_index_;
  // The commit index that the follower will know once everything in flight has arrived.
  Index commit_sent_ = 0;

  // Whether next_index continues from an acknowledgement, with no refusal since. Only then may
  // appends overlap (thesis 10.2.2); a guess is tested with one append at a time.
  bool anchored_ = false;
  // Whether the leader should ask where the follower's log ends. Any append asks that.
  bool question_due_ = true;
  // The guess was tested with entries. They may take longer than a heartbeat interval, and copies
  // of them would fill the link, so retries carry none.
  bool guessed_with_entries_ = false;
  Index match_at_last_heartbeat_ = 0;
  std::optional<Index> transfer_index_;  // the least index of the snapshot in flight
  // Of the last snapshot that arrived. A slow follower may still acknowledge earlier entries, and
  // continuing from those would need another snapshot.
  Index delivered_index_ = 0;

  std::deque<Unacknowledged> pipeline_;  // oldest first; empty unless anchored
  uint64_t stream_bytes_ = 0;            // of all entries ever pipelined
};

// A member other than the leader, as the leader sees it.
struct Follower {
  NodeId id;
  FollowerLog log;
  bool learner = false;
  bool news_can_wait = false;  // from its last reply (Message::news_can_wait)
  bool active = true;          // heard from since the last quorum check
  bool was_active = true;      // heard from in the interval before that check
  uint64_t acked_round = 0;    // the newest heartbeat round that it answered
  int promise_ticks = 0;       // from its reply to that round

  // Covers two intervals, because nobody has been heard from right after a quorum check.
  bool Alive() const { return active || was_active; }
};

}  // namespace metastore::raft
