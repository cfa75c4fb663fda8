// WatcherSet: the clients of HTTP watches, with their permissions, heartbeats and ends. A subclass
// finds their events. Loop thread only.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "features/changes/node/events.h"
#include "net/http_extension.h"
#include "server/node/server.h"

namespace metastore::changes {

// Keeps proxies from closing an idle watch, and its Last-Event-ID within retention.
inline constexpr int64_t kWatchHeartbeatMs = 5000;

// `Place` is what the subclass keeps for each watcher.
template <class Place>
class WatcherSet : public net::HttpExtension {
 public:
  explicit WatcherSet(server::Server* server) : server_(server) {}

  void AddWatcher(uint64_t id, net::WatchConnection* connection, net::WatchRequest&& request,
                  std::unique_ptr<server::Session> client) final {
    server_->clients().Add(client.get(), nullptr);
    Watcher& watcher = watchers_[id];
    watcher.id = id;
    watcher.connection = connection;
    watcher.request = std::move(request);
    watcher.client = std::move(client);
    OnAdded(&watcher);
    watcher.output = "retry: 1000\n" + FormatPosition(EventIdOf(watcher));
    if (Authorize(&watcher)) Send(&watcher);
  }
  void RemoveWatcher(uint64_t id) final {
    const auto found = watchers_.find(id);
    if (found == watchers_.end()) return;
    OnRemoving(&found->second);
    server_->clients().Remove(found->second.client.get());
    watchers_.erase(found);
  }
  void EndWatchers(std::string_view why) final {
    ForEach([&](Watcher* watcher) { End(watcher, "service_unavailable", why); });
  }
  size_t watchers() const final { return watchers_.size(); }

 protected:
  struct Watcher : Place {
    uint64_t id = 0;
    net::WatchConnection* connection = nullptr;
    net::WatchRequest request;
    std::unique_ptr<server::Session> client;
    server::UserRef user;
    std::string output;
    int64_t sent_ms = 0;
  };

  virtual void OnAdded(Watcher* watcher) = 0;
  virtual void OnRemoving(Watcher* /*watcher*/) {}
  virtual void OnBackedUp(Watcher* /*watcher*/) {}
  // Where the watcher would resume.
  virtual std::string EventIdOf(const Watcher& watcher) const = 0;

  // The next four may remove watchers.
  void Send(Watcher* watcher) {
    if (watcher->output.empty()) return;
    watcher->sent_ms = NowMs();
    // A connection outlives its watcher, and is not backed up once it is closed.
    net::WatchConnection* const connection = watcher->connection;
    connection->SendEvents(std::exchange(watcher->output, {}));
    if (connection->IsBackedUp()) OnBackedUp(watcher);
  }
  void End(Watcher* watcher, std::string_view error, std::string_view why) {
    const std::string events = watcher->output + FormatError(error, why);
    net::WatchConnection* const connection = watcher->connection;
    RemoveWatcher(watcher->id);
    connection->EndEvents(events);
  }
  // Call it after reading changes, so that none is sent under rules that were revoked before it.
  void CheckAccess() {
    const std::pair versions(server_->replica().interest().users_version(),
                             server_->settings_version());
    if (std::exchange(access_versions_, versions) == versions) return;
    ForEach([this](Watcher* watcher) { Authorize(watcher); });
  }
  // At each tick: sends heartbeats, and ends the watches that may not continue.
  void Maintain() {
    CheckAccess();
    ForEach([this, now_ms = NowMs()](Watcher* watcher) {
      if (watcher->client->signals.kill_requested) {
        return End(watcher, "service_unavailable", "closed by CLIENT KILL");
      }
      if (now_ms - watcher->sent_ms < kWatchHeartbeatMs || watcher->connection->IsBackedUp())
        return;
      watcher->output += FormatPosition(EventIdOf(*watcher));
      Send(watcher);
    });
  }
  // `visit` may remove the watcher that it is given.
  void ForEach(const std::function<void(Watcher*)>& visit) {
    for (auto it = watchers_.begin(); it != watchers_.end();) visit(&(it++)->second);
  }
  int64_t NowMs() const { return server_->clock().BootNs() / 1'000'000; }

  server::Server* const server_;
  std::map<uint64_t, Watcher> watchers_;

 private:
  bool Authorize(Watcher* watcher) {
    watcher->user = watcher->connection->Authorize(watcher->request);
    if (watcher->user == nullptr) {
      End(watcher, "forbidden", kWatchRevokedError);
      return false;
    }
    server_->clients().SetUser(watcher->client.get(), watcher->user->name());
    return true;
  }

  std::pair<uint64_t, uint64_t> access_versions_;  // of the users and the options
};

}  // namespace metastore::changes
