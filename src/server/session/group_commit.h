// GroupCommit: when an io loop hands over the batch that the writes of its clients make up.
//
// Clients that send their next command when they have the reply to the last one fall into groups:
// while the batch of one group is under way that of the next gathers, in turns. Each of them costs
// its syncs and wake-ups, as one batch of all clients would. So a small batch, most of whose
// clients nearly always come back at once, waits for others like them that are still to come,
// unless these are few. A wait is in vain when all are answered and then the loop has nothing to do
// for longer than a batch takes; then others wait for nobody, the more of them the more often that
// happens. (PostgreSQL's commit_delay waits whoever is to come.)
//
// Times are boot times in ns. io role.
#pragma once

#include <cstddef>
#include <cstdint>

namespace metastore::server {

// So long a batch waits at most for the answer to the one under way: where batches take longer,
// each goes alone. The loop's timer may be late for this and the next.
inline constexpr int64_t kAnswerNs = 3'000'000;
// So long for clients that have their answers. Who takes longer has not come back at once.
inline constexpr int64_t kGatherNs = 1'000'000;
// So often a client has come back at once: it is expected to do so again. Twice as many are
// counted, and one time that it did not halves them.
inline constexpr uint32_t kQuickReturns = 8;
// Fewer than one to so many that are in the batch are not waited for.
inline constexpr size_t kFewOf = 32;
// For more bytes a batch costs more than its syncs and wake-ups.
inline constexpr size_t kMaxGatheredBytes = 32 << 10;
// After a wait in vain 2^level - 1 batches wait for nobody. Each such wait raises the level by one,
// and so many others behind each other lower it by one.
inline constexpr uint32_t kMaxLevel = 10;
inline constexpr uint32_t kGoodWaitsPerLevel = 16;
// After so many batches in a row without a client that only reads, none is expected.
inline constexpr uint32_t kBatchesOfAll = 16;

class GroupCommit {
 public:
  // What is known of a client: a part of its session.
  class Client {
    friend class GroupCommit;
    int64_t answered_ns_ = 0;
    uint32_t quick_returns_ = 0;
    uint64_t heard_in_ = 0;    // batch
    uint64_t joined_in_ = 0;   // batch
    uint64_t awaited_in_ = 0;  // round
  };

  // The loop goes to work, and has no more to do.
  void TurnBegins(int64_t now_ns);
  void TurnEnds(int64_t now_ns) { free_since_ns_ = now_ns; }

  // The client has sent a command, which may be a write: then it joins the open batch.
  void Heard(Client* client);
  void Joined(Client* client);
  void Answered(Client* client) { client->answered_ns_ = now_ns_; }
  // It is gone, or waits for something else than its batch.
  void Gone(Client* client);

  // At the end of a turn: whether the open batch is to wait for another one.
  bool Waits(size_t bytes);
  // It is handed over. `alone`: no other batch of the loop is under way.
  void Closed(bool alone);
  // The batch that was closed last is answered.
  void LastAnswered();
  // When a turn is due because the batch has waited long enough; INT64_MAX: it does not wait.
  int64_t deadline_ns() const { return deadline_ns_; }
  // Whoever has sent anything lately is in the batch that was closed last: until that is answered
  // the loop has nothing to do.
  bool all_wait() const { return alone_ && batches_of_all_ >= kBatchesOfAll; }

 private:
  void StopAwaiting(Client* client);
  void WaitedInVain();
  bool WasIdle() const { return idle_ns_ > batch_ns_; }

  int64_t now_ns_ = 0;  // as of this turn
  int64_t free_since_ns_ = 0;
  int64_t idle_ns_ = 0;     // before this turn
  bool under_way_ = false;  // the batch that was closed last
  bool alone_ = false;      // no other batch was in flight when that one was closed
  int64_t closed_ns_ = 0;
  int64_t batch_ns_ = kGatherNs;  // what a batch takes

  uint64_t batch_ = 1;  // the open one
  uint64_t round_ = 1;  // until a wait is in vain
  size_t heard_ = 0;    // clients since the last batch was closed
  size_t joined_ = 0;   // of them, those in the open batch, and the quick ones
  size_t joined_quick_ = 0;
  size_t awaited_ = 0;  // quick ones of earlier batches that have not come back
  int64_t deadline_ns_ = INT64_MAX;
  uint32_t level_ = 0;
  uint32_t good_waits_ = 0;
  uint32_t batches_without_wait_ = 0;  // that are to come
  uint32_t batches_of_all_ = 0;
};

}  // namespace metastore::server
