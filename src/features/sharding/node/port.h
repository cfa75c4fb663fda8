// Port: all that the duties of a shard need from their node. Duties are sequential code that may
// block in these calls. In the server each has a thread and a Port of its own; in the simulator
// each runs on a fiber. They must therefore use no other clock, thread or socket.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "base/status.h"
#include "engine/core/events.h"
#include "engine/core/view.h"
#include "machine/batch.h"
#include "machine/shards/shard_map.h"

namespace metastore::sharding {

using shards::ShardId;

inline constexpr int64_t kCallTimeoutMs = 5000;

// Options and conditions of the node, as of now.
struct NodeFacts {
  uint64_t move_batch_bytes = uint64_t{1} << 30;
  uint64_t move_bytes_per_s = 0;  // 0: adapt to the load
  uint64_t commands_per_s = 0;    // of all members of this shard
  bool disk_nearly_full = false;
  uint64_t disk_room_bytes = UINT64_MAX;  // above disk-reserve
  std::string directory;                  // for temporary files; empty: keep them in memory
};

// kReply and kBusy are answers (machine/shards/items.h). Any other error of a Port means that the
// request may or may not have had its effect, or may still have it.
inline bool IsAnswer(const Status& status) {
  return status.ok() || status.code() == Code::kReply || status.code() == Code::kBusy;
}

class Port {
 public:
  using CallId = uint64_t;

  virtual ~Port() = default;

  // Puts an item into the own shard's log, and returns its reply once this node has applied it.
  virtual Result<std::string> Propose(replica::ItemKind kind, std::string_view request) = 0;
  // A View that shows every entry that was committed before the call.
  virtual Result<std::unique_ptr<engine::View>> Read() = 0;
  // Waits briefly until the reachable members of the own shard have applied what is committed.
  virtual void AwaitMembers() {}
  // The visible state, without waiting.
  virtual std::unique_ptr<engine::View> Peek() = 0;

  // Sends a message (messages.h) to a member of another shard, preferably its leader, without
  // waiting for the network. The messages of one Port to one shard usually arrive in order.
  virtual CallId Send(ShardId to, std::string message) = 0;
  // Call it once for each Send. With a timeout of 0 it only forgets the call. Any other
  // timeout is for a nearby shard, and is extended by a few times RoundMs.
  virtual Result<std::string> Await(CallId call, int64_t timeout_ms) = 0;
  Result<std::string> Call(ShardId to, std::string message, int64_t timeout_ms = kCallTimeoutMs) {
    return Await(Send(to, std::move(message)), timeout_ms);
  }
  // How long a write to the own shard and then one to that shard have lately taken.
  virtual int64_t RoundMs(ShardId /*to*/) { return 0; }
  // False while Await would block. A Port that cannot tell says true.
  virtual bool MayAwait(CallId /*call*/) { return true; }

  // False if the duty should return, because the node stops or no longer leads.
  virtual bool Leads() = 0;
  // Both return Leads(). The second also ends when shards::Published::version is not `seen`.
  virtual bool Sleep(int64_t ms) = 0;
  virtual bool AwaitChange(uint64_t seen, int64_t ms) = 0;
  // Like Sleep, but it may end when a call to another shard is answered or the Waker has run.
  virtual bool AwaitWake(int64_t ms) { return Sleep(ms); }
  // For any thread. It may outlive the Port, and may be null.
  virtual std::function<void()> Waker() { return nullptr; }
  virtual int64_t now_ns() = 0;  // monotonic

  virtual const engine::Interest& interest() = 0;
  virtual NodeFacts facts() = 0;
};

}  // namespace metastore::sharding
