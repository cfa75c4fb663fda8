// Watchers: turns the change stream into server-sent events.
//
// Watchers that are caught up share one position, so each change is read and formatted once and
// costs nothing for those that it does not concern. One that resumes or reads slowly has a position
// of its own and is served from the stream as its socket drains: no queue grows. Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "changes/change.h"
#include "server/node/server.h"
#include "server/session/event_listener.h"
#include "server/session/session.h"

namespace metastore::net {

// Keeps proxies from closing an idle watch, and its Last-Event-ID within retention.
inline constexpr int64_t kWatchHeartbeatMs = 5000;
// Work per event-loop iteration, for the shared position and for all others together.
inline constexpr size_t kMaxWatchedChanges = 4096;
inline constexpr size_t kMaxWatchOutputBytes = 8 << 20;
// Sent to one watcher at a time, plus one event.
inline constexpr size_t kWatchChunkBytes = 32 << 10;

inline constexpr std::string_view kMissedChangesError =
    "the change stream lacks changes after this event ID, because it was trimmed or reconfigured; "
    "read the keys again and watch from the new event ID";

struct WatchRequest {
  std::string key;
  bool is_prefix = false;
  types::StreamId after;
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
  explicit Watchers(server::Server* server) : server_(server) {}

  // `client` stands for the watcher in CLIENT LIST, CLIENT KILL and maxclients.
  void Add(uint64_t id, WatchConnection* connection, WatchRequest request,
           std::unique_ptr<server::Session> client);
  // Idempotent.
  void Remove(uint64_t id);
  void OnDrained(uint64_t id);
  void EndAll(std::string_view why);
  size_t size() const { return watchers_.size(); }

  size_t Handle(const engine::Event& event) override;
  bool HasRunnable() const { return stream_changed_ || !behind_.empty(); }
  // Once per event-loop iteration.
  void Run();
  // Sends heartbeats, and ends the watches that this node must not continue.
  void Tick(int64_t now_ms);

 private:
  enum class State : uint8_t { kCaughtUp, kBehind, kBackedUp };
  struct Watcher {
    uint64_t id = 0;
    WatchConnection* connection = nullptr;
    WatchRequest request;  // `after` is its position, unless it is caught up
    std::unique_ptr<server::Session> client;
    server::UserRef user;  // null until its first turn
    State state = State::kBehind;
    std::string output;
    int64_t sent_ms = 0;
  };
  using Index = std::map<std::string, std::set<Watcher*>, std::less<>>;

  void ServeCaughtUp(const types::Stream& stream);
  void ServeBehind(const types::Stream& stream);
  void FindReceivers(const changes::Change& change, std::vector<Watcher*>* receivers) const;
  void SetState(Watcher* watcher, State state);
  // These three may remove the watcher.
  void Send(Watcher* watcher);
  void End(Watcher* watcher, std::string_view error, std::string_view why);
  bool Authorize(Watcher* watcher);
  void CheckAccess();
  // `visit` may remove the watcher that it is given.
  void ForEach(const std::function<void(Watcher*)>& visit);

  server::Server* const server_;
  std::map<uint64_t, Watcher> watchers_;
  std::deque<uint64_t> behind_;
  // Of those that are caught up.
  types::StreamId position_;
  Index by_key_;
  std::map<size_t, Index> by_prefix_;  // by its length

  std::string stream_key_;
  bool stream_changed_ = false;
  uint64_t users_version_ = 0;
  uint64_t limits_version_ = 0;
  int64_t now_ms_ = 0;
  int64_t leader_seen_ms_ = 0;
};

}  // namespace metastore::net
