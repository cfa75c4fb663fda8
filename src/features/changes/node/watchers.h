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

#include "features/changes/node/watcher_set.h"
#include "server/offload/disk_task.h"
#include "server/session/event_listener.h"

namespace metastore::changes {

// Work per event-loop iteration and group.
inline constexpr size_t kMaxWatchedChanges = 4096;
inline constexpr size_t kMaxWatchOutputBytes = 4 << 20;  // the last change may double it
// Sent to one watcher at a time, plus one event.
inline constexpr size_t kWatchChunkBytes = 32 << 10;

// A watcher is in a group, or waits for one, or is backed up. Outside a group, its position is
// `after` of its request.
struct LocalPlace {
  enum Group : uint8_t { kNone, kLive, kSweep };
  Group group = kNone;
};

class Watchers final : public WatcherSet<LocalPlace>, private server::EventListener {
 public:
  Watchers(net::IoLoop* loop, net::HttpServer* http);

  bool Serves(const net::WatchRequest& request) const override { return request.position.empty(); }
  void OnWatcherDrained(uint64_t id) override;
  bool HasRunnable() const override;
  void Run() override;
  void Tick() override;

 private:
  using Index = std::map<std::string, std::set<Watcher*>, std::less<>>;
  struct Group {
    bool empty() const { return by_key.empty() && by_prefix.empty(); }
    // The members that watch the key, or all of them.
    std::vector<Watcher*> Find(std::optional<std::string_view> key = {}) const;

    LocalPlace::Group name;
    types::StreamId position = {};
    server::DiskTask loader = {};  // of the changes after the position
    Index by_key = {};
    std::map<size_t, Index> by_prefix = {};  // by its length
  };

  size_t Handle(const engine::Event& event) override;
  void OnAdded(Watcher* watcher) override;
  void OnRemoving(Watcher* watcher) override;
  void OnBackedUp(Watcher* watcher) override { Detach(watcher); }
  std::string EventIdOf(const Watcher& watcher) const override;

  // Like ReadChanges, but stops at a change that is not in memory and starts to load it.
  ReadEnd Read(const types::Stream& stream, Group* group,
               const std::function<bool(types::StreamId, const Change&)>& visit);
  ReadEnd Serve(const types::Stream& stream, Group* group);
  void Sweep(const types::Stream& stream);
  // Adds the watchers that wait at the group's position.
  void PickUp(Group* group);
  void Wait(Watcher* watcher);
  void Detach(Watcher* watcher);
  bool NodeIsCurrent();

  net::HttpServer* const http_;
  const server::DiskThreads disk_;
  Group live_ = {LocalPlace::kLive};
  Group sweep_ = {LocalPlace::kSweep};
  std::set<std::pair<uint64_t, uint64_t>> waiting_;  // sequence number and watcher ID

  server::DiskTask stream_loader_;
  std::string stream_key_;
  bool stream_changed_ = false;
  int64_t current_at_ms_ = 0;
  uint64_t applied_index_ = 0;
};

}  // namespace metastore::changes
