// MergedWatchers: turns the change streams of several shards into server-sent events, in the order
// that WatchPosition allows. It takes the place of Watchers once there is a shard map.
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

#include "features/changes/node/watcher_set.h"
#include "features/sharding/node/http/shard_calls.h"
#include "features/sharding/node/http/watch_position.h"
#include "features/sharding/node/shared/change_feed.h"

namespace metastore::sharding {

inline constexpr size_t kMaxPollsPerShard = 8;

struct MergedPlace {
  // A marker that a cursor cannot pass yet.
  struct Stop {
    WatchPosition::Need need;
    shards::ShardId other;  // the source or the target
    WatchPosition::Cursor at_marker;
  };

  WatchPosition position;
  std::map<shards::ShardId, Stop> stops;
};

class MergedWatchers : public changes::WatcherSet<MergedPlace> {
 public:
  explicit MergedWatchers(net::IoLoop* loop);

  bool Serves(const net::WatchRequest& request) const override { return !request.position.empty(); }
  void OnWatcherDrained(uint64_t /*id*/) override { has_work_ = has_work_ || !watchers_.empty(); }
  bool HasRunnable() const override { return has_work_; }
  void Run() override;
  void Tick() override;

 protected:
  ShardCalls calls_;

 private:
  using ShardId = shards::ShardId;
  using Position = WatchPosition;
  using Stop = MergedPlace::Stop;
  using Poll = std::pair<ShardId, std::string>;  // a message of change_feed.h

  void OnAdded(Watcher* watcher) override {
    watcher->position = Position::Parse(watcher->request.position).value();
    has_work_ = true;
  }
  std::string EventIdOf(const Watcher& watcher) const override {
    return watcher.position.ToString();
  }

  // What the watcher's cursor in that shard needs next, if anything.
  std::optional<Poll> PollFor(Watcher* watcher, ShardId shard);
  // Calls `visit` with each cursor that needs this poll. It may remove the watcher.
  void ForEachWaiting(const Poll& poll, const std::function<void(Watcher*, ShardId)>& visit);
  void OnPage(const Poll& poll, types::StreamId after, const Result<std::string>& reply);
  void OnArrival(const Poll& poll, const Result<std::string>& reply);
  // False: the poll has failed, and that has been dealt with.
  bool EndPoll(const Poll& poll, const Status& status);
  // It may remove the watcher.
  void Serve(Watcher* watcher, ShardId shard, std::span<const FeedPage::Entry> entries);

  std::map<ShardId, std::set<std::string>> in_flight_;
  std::set<Poll> resting_;  // until the next tick
  std::map<ShardId, int64_t> failing_since_ms_;
  uint64_t last_polled_ = 0;  // the watchers after it go first, so that none starves
  bool has_work_ = false;
  int64_t had_leader_ms_ = 0;
};

}  // namespace metastore::sharding
