// ShardCalls: lets the HTTP server send messages to shards without waiting. Each shard has a queue
// of its own, so one that hangs delays no other. Loop thread only, including the callbacks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"
#include "machine/shards/published.h"
#include "server/node/server.h"

namespace metastore::net {
class IoLoop;
}  // namespace metastore::net

namespace metastore::sharding {

// Each may bring a value of any size. The number of connections bounds those that wait.
inline constexpr size_t kMaxCallsPerShard = 32;

// Lets other threads run tasks on the loop while the HTTP server exists. Any thread.
class LoopDoor {
 public:
  explicit LoopDoor(net::IoLoop* loop) : loop_(loop) {}
  // False: the task will not run. It may also be dropped later, when the loop stops.
  static bool Post(const std::shared_ptr<LoopDoor>& door, std::function<void()> task);
  void Close();

 private:
  bool is_open();

  Mutex mutex_;
  net::IoLoop* loop_ GUARDED_BY(mutex_);
};

class ShardCalls {
 public:
  // The errors are those of Port. With Code::kBusy the message had no effect.
  using Done = std::function<void(Result<std::string>)>;

  explicit ShardCalls(net::IoLoop* loop);
  ~ShardCalls() { door_->Close(); }
  ShardCalls(const ShardCalls&) = delete;
  ShardCalls& operator=(const ShardCalls&) = delete;

  // Null unless this group is, or has been, one of several shards.
  const shards::ShardMap* map();
  // Whether this shard serves the slot, is about to, or did before it was restored.
  bool HasSlot(int slot);

  // See LinkCall for `expires_ms`.
  void Call(shards::ShardId to, std::string message, Done done, int64_t expires_ms = 0);
  void AtNextTick(std::function<void()> task) { later_.push_back(std::move(task)); }
  void Tick();

  int64_t now_ms() const;  // monotonic
  int64_t request_timeout_ms() const;
  // For how long a client's write may be on its way to its shard.
  int64_t write_lifetime_ms() const;
  // Whether this node has been paused since that time. The other shards have served meanwhile.
  bool WasPausedSince(int64_t since_ms);
  const std::shared_ptr<LoopDoor>& door() const { return door_; }

 private:
  struct Waiting {
    std::string message;
    Done done;
    int64_t deadline_ms;
    int64_t expires_ms;
  };
  struct Sent {
    std::function<void()> abandon;
    Done done;
    int64_t deadline_ms;
  };
  struct Queue {
    std::map<uint64_t, Sent> in_flight;
    std::deque<Waiting> waiting;
  };

  void Refresh();
  void NoticePause();
  void SendWaiting(shards::ShardId to);
  void End(shards::ShardId to, uint64_t id, Result<std::string> reply);

  server::Server* const server_;
  const std::shared_ptr<LoopDoor> door_;  // shared with calls in flight
  uint64_t next_id_ = 0;
  int64_t ran_ms_ = now_ms();
  int64_t resumed_ms_ = 0;
  uint64_t version_ = 0;
  std::shared_ptr<const shards::ShardMap> map_;
  engine::SlotStates::Pointer states_;
  std::map<shards::ShardId, Queue> queues_;
  std::vector<std::function<void()>> later_;
};

}  // namespace metastore::sharding
