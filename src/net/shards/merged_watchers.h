// MergedWatchers: turns the change streams of several shards into server-sent events, in the order
// that sharding::WatchPosition allows. It takes the place of Watchers once there is a shard map.
//
// It polls each shard at every tick, and at once while more is waiting. Watchers at the same
// position share a request, and a page serves every watcher whose cursor lies in it. Nothing is
// kept for a watcher that is backed up or waits at a marker: it reads the page again. Loop thread
// only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "net/keys/watchers.h"
#include "net/shards/shard_calls.h"
#include "sharding/shared/change_feed.h"

namespace metastore::net {

inline constexpr size_t kMaxPollsPerShard = 8;

class MergedWatchers {
 public:
  MergedWatchers(server::Server* server, ShardCalls* calls) : server_(server), calls_(calls) {}

  // These are as in Watchers. The request has a position.
  void Add(uint64_t id, WatchConnection* connection, WatchRequest request,
           std::unique_ptr<server::Session> client);
  void Remove(uint64_t id);
  void OnDrained() { has_work_ = true; }
  void EndAll(std::string_view why);
  size_t size() const { return watchers_.size(); }
  bool HasRunnable() const { return has_work_; }
  void Run();
  void Tick();

 private:
  using ShardId = shards::ShardId;
  using Position = sharding::WatchPosition;
  using Poll = std::pair<ShardId, std::string>;  // a message of sharding/shared/change_feed.h

  // A marker that a cursor cannot pass yet.
  struct Stop {
    Position::Need need;
    ShardId other;  // the source or the target
    Position::Cursor at_marker;
  };
  struct Watcher {
    Position& position() { return *request.position; }

    uint64_t id = 0;
    WatchConnection* connection = nullptr;
    WatchRequest request;
    std::unique_ptr<server::Session> client;
    server::UserRef user;
    std::map<ShardId, Stop> stops;
    int64_t sent_ms = 0;
  };

  // What the watcher's cursor in that shard needs next, if anything.
  std::optional<Poll> PollFor(Watcher* watcher, ShardId shard);
  // Calls `visit` with each cursor that needs this poll. It may remove the watcher.
  void ForEachWaiting(const Poll& poll, const std::function<void(Watcher*, ShardId)>& visit);
  void OnPage(const Poll& poll, types::StreamId after, const Result<std::string>& reply);
  void OnArrival(const Poll& poll, const Result<std::string>& reply);
  // False: the poll has failed, and that has been dealt with.
  bool EndPoll(const Poll& poll, const Status& status);
  // The next four may remove the watcher.
  void Serve(Watcher* watcher, ShardId shard, std::span<const sharding::FeedPage::Entry> entries);
  void Send(Watcher* watcher, std::string_view events);
  void End(Watcher* watcher, std::string_view error, std::string_view why);
  bool Authorize(Watcher* watcher);
  void CheckAccess();
  void ForEach(const std::function<void(Watcher*)>& visit);

  server::Server* const server_;
  ShardCalls* const calls_;
  std::map<uint64_t, Watcher> watchers_;
  std::map<ShardId, std::set<std::string>> in_flight_;
  std::set<Poll> resting_;  // until the next tick
  std::map<ShardId, int64_t> failing_since_ms_;
  uint64_t last_polled_ = 0;  // the watchers after it go first, so that none starves
  bool has_work_ = false;
  uint64_t users_version_ = 0;
  uint64_t limits_version_ = 0;
  int64_t had_leader_ms_ = 0;
};

}  // namespace metastore::net
