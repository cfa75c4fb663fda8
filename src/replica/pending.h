// Pending: the batches this node accepted and has not yet seen applied, oldest first. It gives
// each its place in the node's session when it is first handed to a leader, hands all of them out
// again when the leader changes, and forgets them as the state machine reports them applied.
// With the session table of the state machine this is what makes a command apply exactly once.
// raft role.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "machine/proposal.h"
#include "replica/replica.h"

namespace metastore::replica {

// A batch that got no answer in time.
struct ExpiredBatch {
  Lane lane = 0;
  uint64_t ticket = 0;
  uint64_t seq = 0;  // 0: it was never handed to a leader
  BatchOutcome outcome = BatchOutcome::kNotApplied;
};

class Pending {
 public:
  Pending(raft::NodeId node, uint64_t incarnation) : node_(node), incarnation_(incarnation) {}

  void Add(Lane lane, uint64_t ticket, std::string body, uint32_t count, int64_t deadline_ns);

  // Whether a batch with this body has neither been applied nor expired.
  bool Holds(std::string_view body) const { return HoldsFrom(0, body); }
  // The same, and the present leader has not been given it.
  bool HoldsUnsent(std::string_view body) const { return HoldsFrom(handed_, body); }

  // The next batch that the present leader has not been given, encoded; null when there is none.
  // Good until the next call that is not const.
  const std::string* Next();
  // That batch is handed to the leader. Returns it.
  raft::Payload Advance();
  // What the batches that Next has still to give out take in an entry, rounded up; `most` or more
  // where it is that much.
  size_t WaitingBytes(size_t most) const;
  // The leader or the link to it changed: what is not committed must be handed over again.
  void Rewind() { handed_ = committed_; }
  // The last `count` of them were refused.
  void Rewind(size_t count) { handed_ -= count; }

  // A committed entry holds the batch `seq`. True if the state machine will apply it from there: it
  // is then neither handed over again nor expired.
  bool OnCommitted(uint64_t seq);
  // The state machine applied everything of this session up to `seq`; true if that was news. With
  // `replies_lost` (a snapshot jumped over them) the unanswered ones are added to *unknown.
  bool OnApplied(uint64_t seq, bool replies_lost, std::vector<ExpiredBatch>* unknown);

  // Batches whose deadline has passed. One that was never handed to any leader is dropped:
  // certainly not applied. One that was is answered kUnknown and shrinks to an empty batch that
  // keeps its place in the sequence, so that a later hand-over cannot apply it.
  void Expire(int64_t now_ns, std::vector<ExpiredBatch>* expired);

  // Takes back the clients' uncommitted batches. One that a leader was given becomes an empty
  // batch, and the state machine answers it according to which of the two it applies.
  void Withdraw(std::vector<ExpiredBatch>* dropped);

  // Everything unanswered, at shutdown.
  void ExpireAll(std::vector<ExpiredBatch>* expired);

  // Of the newest batch that was given its place.
  uint64_t last_seq() const { return last_seq_; }
  // Some batch was handed to the present leader and is not committed.
  bool awaits_leader() const { return handed_ > committed_; }
  size_t committed_bytes() const { return committed_bytes_; }
  size_t size() const { return batches_.size(); }
  size_t bytes() const { return bytes_; }

 private:
  struct Batch {
    uint64_t seq = 0;  // 0: never handed to a leader
    Lane lane = 0;
    uint64_t ticket = 0;
    uint32_t count = 0;
    bool answered = false;
    int64_t deadline_ns = 0;
    // The body until it has a seq. From then on the encoded batch, which a link's queue may share.
    std::shared_ptr<std::string> bytes;
    size_t freed_bytes = 0;  // their size, once a committed batch has let go of them
  };

  bool HoldsFrom(size_t first, std::string_view body) const;
  void MakeEmpty(Batch* batch);

  const raft::NodeId node_;
  const uint64_t incarnation_;
  uint64_t last_seq_ = 0;
  // Batches with a seq stand before those without one; seqs and deadlines rise.
  std::deque<Batch> batches_;
  size_t handed_ = 0;     // that many from the front were given to the present leader
  size_t committed_ = 0;  // that many from the front are committed
  size_t unexpired_ = 0;  // index of the first one that may yet expire
  size_t committed_bytes_ = 0;
  size_t bytes_ = 0;
};

}  // namespace metastore::replica
