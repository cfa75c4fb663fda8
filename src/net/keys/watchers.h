// Watchers: turns the change stream into server-sent events.
//
// Watchers at the same position form a group, for which each change is read and formatted once. One
// group follows the end of the stream. Another sweeps over older entries and picks up the watchers
// that resumed or read slowly, so a thousand of them catch up in one pass and no queue grows.
// Loop thread only.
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
#include <vector>

#include "machine/changes/change.h"
#include "server/node/server.h"
#include "server/offload/disk_task.h"
#include "server/session/event_listener.h"
#include "server/session/session.h"
#include "sharding/shared/watch_position.h"

namespace metastore::net {

// Keeps proxies from closing an idle watch, and its Last-Event-ID within retention.
inline constexpr int64_t kWatchHeartbeatMs = 5000;
// Work per event-loop iteration and group.
inline constexpr size_t kMaxWatchedChanges = 4096;
inline constexpr size_t kMaxWatchOutputBytes = 4 << 20;  // the last change may double it
// Sent to one watcher at a time, plus one event.
inline constexpr size_t kWatchChunkBytes = 32 << 10;

inline constexpr std::string_view kMissedChangesError =
    "the change stream lacks changes after this event ID, because it was trimmed or reconfigured; "
    "read the keys again and watch from the new event ID";

inline constexpr std::string_view kNoStreamError =
    "watching needs the change stream; turn it on with CONFIG SET change-stream KEY";
inline constexpr std::string_view kWatchRevokedError =
    "the credentials or permissions of this watch were revoked";

// A flush names its shard, if there are several.
std::string FormatEvent(std::string_view id, const changes::Change& change,
                        std::optional<shards::ShardId> shard = {});
// Without data it is no event, but clients take over the ID.
std::string FormatPosition(std::string_view id);
std::string FormatError(std::string_view error, std::string_view why);

struct WatchRequest {
  std::string key;
  bool is_prefix = false;
  types::StreamId after;
  std::optional<sharding::WatchPosition> position = {};  // instead, with several shards
};

class WatchConnection {
 public:
  virtual ~WatchConnection() = default;
  // These two may call Watchers::Remove.
  virtual void SendEvents(std::string_view events) = 0;
  virtual void EndEvents(std::string_view last_event) = 0;
  virtual bool IsBackedUp() const = 0;
  // Checks the request's credentials and permissions again. Null if they no longer suffice.
  virtual server::UserRef Authorize(const WatchRequest& request) = 0;
};

class Watchers : public server::EventListener {
 public:
  // All watches end when `is_sharded` becomes true, before they can pass the marker of a move.
  Watchers(
      server::Server* server, server::DiskThreads disk,
      std::function<bool()> is_sharded = [] { return false; })
      : server_(server), disk_(std::move(disk)), is_sharded_(std::move(is_sharded)) {}

  // The stream must continue without a gap at `request.after`.
  // `client` stands for the watcher in CLIENT LIST, CLIENT KILL and maxclients.
  void Add(uint64_t id, WatchConnection* connection, WatchRequest request,
           std::unique_ptr<server::Session> client);
  // Idempotent.
  void Remove(uint64_t id);
  void OnDrained(uint64_t id);
  void EndAll(std::string_view why);
  size_t size() const { return watchers_.size(); }

  size_t Handle(const engine::Event& event) override;
  bool HasRunnable() const;
  // Once per event-loop iteration.
  void Run();
  // Sends heartbeats, and ends the watches that this node must not continue.
  void Tick(int64_t now_ms);

 private:
  struct Group;
  // It is in a group, or in waiting_, or backed up.
  struct Watcher {
    uint64_t id = 0;
    WatchConnection* connection = nullptr;
    WatchRequest request;  // outside a group, `after` is its position
    std::unique_ptr<server::Session> client;
    server::UserRef user;
    Group* group = nullptr;
    std::string output;
    int64_t sent_ms = 0;
  };
  using Index = std::map<std::string, std::set<Watcher*>, std::less<>>;
  struct Group {
    bool empty() const { return by_key.empty() && by_prefix.empty(); }
    // The members that watch the key, or all of them.
    std::vector<Watcher*> Find(std::optional<std::string_view> key = {}) const;

    types::StreamId position;
    server::CacheLoader loader;  // of the changes after the position
    Index by_key;
    std::map<size_t, Index> by_prefix;  // by its length
  };

  // Like changes::ReadChanges, but stops at a change that is not in memory and starts to load it.
  changes::ReadEnd Read(const types::Stream& stream, Group* group,
                        const std::function<bool(types::StreamId, const changes::Change&)>& visit);
  changes::ReadEnd Serve(const types::Stream& stream, Group* group);
  void Sweep(const types::Stream& stream);
  // Adds the watchers that wait at the group's position.
  void PickUp(Group* group);
  void Wait(Watcher* watcher);
  void Detach(Watcher* watcher);
  bool NodeIsCurrent();
  // These three may remove the watcher.
  void Send(Watcher* watcher);
  void End(Watcher* watcher, std::string_view error, std::string_view why);
  bool Authorize(Watcher* watcher);
  void CheckAccess();
  // `visit` may remove the watcher that it is given.
  void ForEach(const std::function<void(Watcher*)>& visit);

  server::Server* const server_;
  const server::DiskThreads disk_;
  const std::function<bool()> is_sharded_;
  std::map<uint64_t, Watcher> watchers_;
  Group live_;
  Group sweep_;
  std::set<std::pair<uint64_t, uint64_t>> waiting_;  // sequence number and watcher ID

  server::CacheLoader stream_loader_;
  std::string stream_key_;
  bool stream_changed_ = false;
  uint64_t users_version_ = 0;
  uint64_t limits_version_ = 0;
  int64_t now_ms_ = 0;
  int64_t current_at_ms_ = 0;
  uint64_t applied_index_ = 0;
};

}  // namespace metastore::net
