// HttpExtension: lets a feature serve routes of its own, watches, and HTTP requests whose keys are
// not in this Raft group. Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>

#include "net/http_body_rule.h"
#include "net/keys/watch.h"
#include "server/session/session.h"

namespace metastore::net {

class HttpCaller;
class HttpExchange;
class HttpServer;
class IoLoop;
struct HttpTarget;

// Serves one request for its HttpExchange, which has checked the access, and ends with
// HttpExchange::Finish.
class HttpRoute {
 public:
  virtual ~HttpRoute() = default;

  // Called at first, when the session's output may have grown, and in every event-loop iteration
  // while needs_advance().
  virtual void Advance() = 0;
  virtual bool needs_advance() const = 0;
  // The client has sent something, or has closed. Only the first such event is reported.
  virtual void OnInput() = 0;
  virtual void Tick() = 0;
};

class HttpExtension {
 public:
  virtual ~HttpExtension() = default;

  // A subclass of HttpExchange can override how a request is routed. Null: there is none.
  virtual std::unique_ptr<HttpExchange> NewExchange(IoLoop* loop, HttpServer* http,
                                                    HttpCaller* caller);
  // Null if the target is not the extension's.
  virtual std::unique_ptr<HttpRoute> NewRoute(const HttpTarget& /*target*/,
                                              HttpExchange* /*exchange*/) {
    return nullptr;
  }
  // Likewise.
  virtual std::optional<BodyRule> RuleForBody(const HttpTarget& /*target*/) { return {}; }
  // Whether other groups have some of the keys.
  virtual bool IsSplit() { return false; }
  // Those that it serves without a connection.
  virtual size_t requests() const { return 0; }

  // `client` stands for the watcher in CLIENT LIST, CLIENT KILL and maxclients. The other calls may
  // name a watcher that the extension does not have.
  virtual bool Serves(const WatchRequest& /*request*/) const { return false; }
  virtual void AddWatcher(uint64_t /*id*/, WatchConnection* /*connection*/,
                          WatchRequest&& /*request*/, std::unique_ptr<server::Session> /*client*/) {
  }
  virtual void RemoveWatcher(uint64_t /*id*/) {}
  virtual void OnWatcherDrained(uint64_t /*id*/) {}
  virtual void EndWatchers(std::string_view /*why*/) {}
  virtual size_t watchers() const { return 0; }

  virtual bool HasRunnable() const { return false; }
  // Once per event-loop iteration, and at the server's timer.
  virtual void Run() {}
  virtual void Tick() {}
};

}  // namespace metastore::net
