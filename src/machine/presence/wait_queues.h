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
#include "machine/presence/wait_records.h"

namespace metastore::replica {

// Constants of the state machine. A wait beyond them is left to its node, which retries the
// command.
inline constexpr size_t kMaxWaitBytes = 64 << 10;
inline constexpr size_t kMaxWaitQueueBytes = 64 << 20;
inline constexpr size_t kMaxServedBytesPerEntry = 16 << 20;

// What a wait counts for, which approximates its memory.
size_t WaitBytes(commands::Args args);

// The reply to a wait that a snapshot has removed.
inline constexpr std::string_view kLostWaitReply =
    "-UNKNOWNOUTCOME the node lost contact with the cluster; the command may have been applied\r\n";

class WaitQueues {
 public:
  // Runs the command and returns its reply. Its effects stay only if `keep` accepts the reply.
  // Returns nothing if the entry has no capacity left.
  using Keep = std::function<bool(std::string_view reply)>;
  using Runner = std::function<std::optional<std::string>(const Wait& wait, const Keep& keep)>;

  WaitQueues(engine::Engine* engine, commands::CommandFinder find_command, Runner run);
  ~WaitQueues();

  // The waits of this node belong to this process and end with kWaitEnded events; 0: none do.
  void set_own_node(uint64_t node) { own_node_ = node; }
  void Reload();
  void BeginEntry(uint64_t index);
  void OnTouch(int db, std::string_view key);
  void OnTouchDatabase(int db);

  // False: a limit is reached.
  bool Add(Wait wait);
  void Cancel(WaitId id);
  void CancelAll(uint64_t node);
  void Confirm(uint64_t node, uint64_t index);
  void GiveUp(uint64_t index);
  // Follows every item, outside of any save point. `voucher` is the node that vouches in the item's
  // batch, or 0. True: the item has left a round open.
  bool Serve(uint64_t voucher) {
    if (!users_.empty() && txn().events().touches_users()) users_.clear();
    return (!touched_.empty() || !ready_.empty()) && ServeReady(voucher);
  }

  bool empty() const { return queues_.empty(); }
  bool Has(uint64_t node) const;
  uint64_t oldest_round() const { return open_.empty() ? 0 : open_.begin()->first.first; }
  uint64_t newest_round() const { return open_.empty() ? 0 : open_.rbegin()->first.first; }
  uint64_t calls() const { return calls_; }
  uint64_t ended_waits() const { return ended_waits_; }
  bool TakeChanged() { return std::exchange(changed_, false); }

 private:
  struct Queue;
  struct Member {
    Wait wait;
    const commands::Blocking* blocking = nullptr;
    std::vector<Queue*> queues;
    std::vector<std::string> exposed;
    std::string group;  // of XREADGROUP
    size_t bytes = 0;
  };
  struct Queue {
    const WaitKey* key = nullptr;
    std::map<uint64_t, Member*> members;  // by Wait::order
    std::map<uint64_t, size_t> nodes;     // the number of members of each
    size_t consumers = 0;                 // members that run XREADGROUP
    Round round;
    Round stored;  // equals `round` between items
    bool touched = false;
    bool ready = false;
    bool called = false;  // this node knows that the round needs it; not replicated
  };
  enum class Offer : uint8_t { kNothing, kUnconfirmed, kEnded };

  engine::Txn& txn() { return engine_->txn(); }

  Member& Index(Wait wait);
  // An empty reply means that the command has not run.
  void End(Member* member, std::string_view reply);
  void Expose(const std::string& key, bool more);

  void MarkTouched(Queue* queue);
  void MakeReady(Queue* queue);
  // Starts or extends a round for each key that was written.
  void StartRounds(const Round& cause);
  bool ServeReady(uint64_t voucher);
  // False: it stopped at a wait whose node has not vouched.
  bool ServeQueue(Queue* queue);
  Offer OfferTo(Member* member, const Round& round);
  bool IsPermitted(const Wait& wait);
  void StoreRound(Queue* queue);

  engine::Engine* const engine_;
  const commands::CommandFinder find_command_;
  const Runner run_;

  std::map<WaitId, Member> members_;
  std::map<WaitKey, Queue, WaitKeyOrder> queues_;
  std::map<std::pair<uint64_t, uint64_t>, Queue*> open_;  // by the round's index and order
  std::map<std::string, size_t> exposed_;                 // reference counts
  std::map<uint64_t, uint64_t> served_;                   // by node
  size_t bytes_ = 0;

  // Both are empty between items.
  std::vector<Queue*> touched_;
  std::deque<Queue*> ready_;
  uint64_t index_ = 0;
  size_t served_bytes_ = 0;                      // in this entry
  std::map<std::string, commands::User> users_;  // a cache

  uint64_t own_node_ = 0;
  uint64_t calls_ = 0;
  uint64_t ended_waits_ = 0;
  bool changed_ = false;
};

}  // namespace metastore::replica
