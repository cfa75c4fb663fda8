// BlockedClients: the clients of one io loop that wait for something to come to a key, and whose
// turn it is when something does.
//
// A client that waits (waits.h) has one command, which gets another try (the same item in the log,
// or the same read) when one of its keys was written, whatever node wrote it: the events of a
// commit say so. Each key has its clients in the order in which they came, and no more of them are
// tried than the key has elements. Of what two nodes try for, the log decides who gets it.
//
// For a client in the replicated queues, this class only counts its keys.
//
// A client is entered before its first try is handed over. So nothing that comes later can be
// missed: it is seen by the try, or its event comes while the try is under way and asks for
// another. Owning loop only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/core/events.h"
#include "engine/core/view.h"
#include "server/offload/disk_task.h"
#include "server/session/event_listener.h"
#include "server/session/waiter.h"

namespace metastore::server {

class BlockedClients : public EventListener {
 public:
  explicit BlockedClients(engine::Interest* interest) : interest_(interest) {}
  ~BlockedClients() override;

  void Add(Waiter* waiter);
  // Whoever waits behind it for the same keys is looked at again.
  void Remove(Waiter* waiter);
  // The replicated queues have not accepted it, so key events wake it from now on.
  void MakeLocal(Waiter* waiter);
  size_t keys() const { return by_key_.size(); }
  // Those of them whose deletion ends a wait, which is one for a consumer group.
  size_t group_keys() const { return group_keys_; }

  // Something may have come to its keys since its last try began.
  void TouchKeysOf(const Waiter& waiter);
  bool any_touched() const { return !touched_.empty(); }
  // The waiters to be tried now, in their order; they are Trying then. A key that is not in memory
  // stays touched while it is loaded.
  std::vector<Waiter*> TakeReady(const engine::View& view, const DiskThreads& disk);

  // Makes the waiters for locks ready whenever their places in the queues need refreshing.
  void RefreshLockWaiters(int64_t now_ns);
  int64_t next_refresh_ns() const { return for_locks_.empty() ? INT64_MAX : next_refresh_ns_; }

  size_t Handle(const engine::Event& event) override;

 private:
  using Key = std::pair<int, std::string>;  // database and name
  using KeyView = std::pair<int, std::string_view>;
  struct Less : std::less<KeyView> {
    using is_transparent = void;
  };

  struct Queue {
    std::map<uint64_t, Waiter*> waiters;
    size_t readers = 0;    // of these, who take nothing from the others
    size_t consumers = 0;  // of these, who read for a consumer group
    size_t for_lock = 0;   // of these, who wait for a lock
    bool touched = false;
    bool refresh_due = false;
    DiskTask loader;
  };
  using Queues = std::map<Key, Queue, Less>;
  void Touch(Queues::value_type& queue);

  engine::Interest* const interest_;
  Queues by_key_;
  // In the order of their changes, in which Redis serves them. Some have nobody waiting any more.
  std::vector<Key> touched_;
  std::set<const Waiter*> for_locks_;
  int64_t next_refresh_ns_ = 0;
  size_t group_keys_ = 0;
  size_t count_ = 0;  // of the waiters that key events wake
};

}  // namespace metastore::server
