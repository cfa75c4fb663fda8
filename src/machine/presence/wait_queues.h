// WaitQueues: the blocked clients of all nodes, per key in order of arrival. The state machine runs
// their commands right after the write that wakes them (docs/using/messaging.md).
//
// Only a client's own node knows whether it is still connected, so a wait is served only if that
// node vouches for it. A write starts a round for its key, with the word of the writer's node. If
// the next wait belongs to another node, the round stays open until that node confirms or a peer
// gives up on it. A crashed node thus consumes nothing.
//
// The queues are replicated state (wait_records.h), indexed here in memory. Apply role.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "commands/blocking.h"
#include "engine/engine.h"
#include "machine/presence/contested_keys.h"
#include "machine/presence/items.h"
#include "machine/presence/wait_records.h"

namespace metastore::replica {

// Constants of the state machine. A wait beyond them is left to its node, which retries the
// command.
inline constexpr size_t kMaxWaitBytes = 64 << 10;
inline constexpr size_t kMaxWaitQueueBytes = 64 << 20;
inline constexpr size_t kMaxServedBytesPerEntry = 16 << 20;
// A further shape replaces the node's oldest.
inline constexpr size_t kMaxShapesPerNode = 256;

// What a wait counts for, which approximates its memory.
size_t WaitBytes(commands::Args args);

class WaitQueues {
 public:
  // Runs the command and returns its reply. Its effects stay only if `keep` accepts the reply.
  // Returns nothing if the entry has no capacity left.
  using Keep = std::function<bool(std::string_view reply)>;
  using Runner = std::function<std::optional<std::string>(const Wait& wait, const Keep& keep)>;

  WaitQueues(engine::Engine* engine, commands::CommandFinder find_command, ContestedKeys* contested,
             Runner run);
  ~WaitQueues();

  // The waits of this node belong to this process and end with kWaitEnded events; 0: none do.
  void set_own_node(uint64_t node) { own_node_ = node; }
  void Reload();
  void BeginEntry(uint64_t index);
  void OnTouch(int db, std::string_view key);
  void OnTouchDatabase(int db);

  // False: a limit is reached.
  bool Add(Wait wait);
  // Ignores a renewal that is not newer than the wait's last, because batches repeat them.
  void Renew(uint64_t node, const Renewal& renewal);
  void Cancel(WaitId id);
  void CancelAll(uint64_t node);
  // Cancels the waits whose commands this shard may not run now (machine/routing).
  void CancelUnservable();
  void Confirm(uint64_t node, uint64_t index);
  void GiveUp(uint64_t index);
  // Follows every item, outside of any save point. `voucher` is the node that vouches in the item's
  // batch, or 0. True: the item has left a round open.
  bool Serve(uint64_t voucher) {
    if (!users_.empty() && txn().events().touches_users()) users_.clear();
    return (!touched_.empty() || !ready_.empty()) && ServeReady(voucher);
  }

  // A shape is a command that later items refer to (variations.h). It is in no queue.
  void AddShape(Wait shape);
  const Wait* FindShape(WaitId id) const;
  bool HasShapes(uint64_t node) const { return shapes_.contains(node); }
  void DropShapes(uint64_t node);

  bool empty() const { return queues_.empty(); }
  bool Has(uint64_t node) const;
  uint64_t oldest_round() const { return open_.empty() ? 0 : open_.begin()->first.first; }
  uint64_t newest_round() const { return open_.empty() ? 0 : open_.rbegin()->first.first; }
  uint64_t last_order() const { return last_order_; }
  uint64_t shared_keys() const { return shared_keys_; }
  uint64_t calls() const { return calls_; }
  uint64_t ended_waits() const { return ended_waits_; }
  bool TakeChanged() { return std::exchange(changed_, false); }

 private:
  struct Queue;
  // The group, and the idle time from which it claims entries. If a reader finds nothing, neither
  // does one of the same group with a longer time.
  using Reader = std::pair<std::string, int64_t>;
  // The shortest time with which a reader of each group has found nothing.
  using Drained = std::map<std::string_view, int64_t>;
  struct Member {
    Wait wait;
    const commands::Blocking* blocking = nullptr;
    std::vector<Queue*> queues;
    std::vector<std::string> exposed;
    Reader reader;  // of XREADGROUP
    bool claims = false;
    size_t bytes = 0;
  };
  struct Queue {
    const WaitKey* key = nullptr;
    std::map<Wait::Place, Member*> members;
    std::map<uint64_t, size_t> nodes;  // the number of members of each
    size_t consumers = 0;              // members that run XREADGROUP
    std::map<Reader, size_t> readers;  // the same, counted by kind
    Round round;
    Round stored;  // equals `round` between items
    bool touched = false;
    bool ready = false;
    // These are not replicated.
    bool called = false;    // this node knows that the round needs it
    bool may_exist = true;  // the key
    bool shared = false;    // by this node and another
    bool contested = false;
  };
  enum class Offer : uint8_t { kNothing, kUnconfirmed, kEnded };

  engine::Txn& txn() { return engine_->txn(); }

  Member& Index(Wait wait);
  // An empty reply means that the command has not run.
  void End(Member* member, std::string_view reply);
  void Expose(const std::string& key, bool more);
  void DropOldestShape(uint64_t node);

  void MarkTouched(Queue* queue);
  void MakeReady(Queue* queue);
  // Starts or extends a round for each key that was written.
  void StartRounds(const Round& cause);
  bool ServeReady(uint64_t voucher);
  // False: it stopped at a wait whose node has not vouched.
  bool ServeQueue(Queue* queue);
  // The member has found nothing. Returns how many more members that rules out.
  static size_t Drain(const Queue& queue, const Member& member, Drained* drained);
  Offer OfferTo(Member* member, const Round& round);
  bool IsServable(const Wait& wait);
  bool IsPermitted(const Wait& wait);
  void StoreRound(Queue* queue);
  void PublishContest(Queue* queue);

  engine::Engine* const engine_;
  const commands::CommandFinder find_command_;
  ContestedKeys* const contested_;
  const Runner run_;

  std::map<WaitId, Member> members_;
  std::map<WaitKey, Queue, WaitKeyOrder> queues_;
  std::map<std::pair<uint64_t, uint64_t>, Queue*> open_;  // by the round's index and order
  std::map<std::string, size_t> exposed_;                 // reference counts
  std::map<uint64_t, uint64_t> served_;                   // by node
  std::map<uint64_t, std::map<uint64_t, Wait>> shapes_;   // by node and ID
  size_t bytes_ = 0;

  // Both are empty between items.
  std::vector<Queue*> touched_;
  std::deque<Queue*> ready_;
  uint64_t index_ = 0;
  size_t served_bytes_ = 0;                      // in this entry
  std::map<std::string, commands::User> users_;  // a cache

  uint64_t own_node_ = 0;
  uint64_t last_order_ = 0;  // no wait has a higher one
  uint64_t shared_keys_ = 0;
  uint64_t calls_ = 0;
  uint64_t ended_waits_ = 0;
  bool changed_ = false;
};

}  // namespace metastore::replica
