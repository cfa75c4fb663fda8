// HttpServer: accepts HTTP clients in loop 0, schedules their connections and enforces the limits
// that they share. The routes are in http_exchange.h.
// Loop thread only, except for construction and destruction.
#pragma once

#include <event2/event.h>
#include <event2/event_struct.h>
#include <event2/listener.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <unordered_map>
#include <vector>

#include "base/status.h"
#include "net/http_extension.h"
#include "net/keys/watch.h"
#include "net/tls.h"
#include "server/session/session.h"

namespace metastore::net {

class HttpConnection;
class HttpExchange;
class IoLoop;

// While others wait for memory, the largest body is dropped if its client sends nothing for this
// long.
inline constexpr int64_t kHttpStallMs = 10'000;
// GETs in flight: each may bring a value of any size before the loop checks what is unsent. Those
// that wait for the disk do not count; the number of disk readers bounds them.
inline constexpr size_t kMaxHttpGets = 32;

class HttpServer {
 public:
  // Owns the sockets. `tls` is null without TLS.
  HttpServer(IoLoop* loop, const std::vector<int>& sockets, size_t max_connections,
             const TlsCredentials* tls);
  ~HttpServer();

  // The session's reply is complete or its output has grown.
  void OnReply(server::Session* session);
  // Resumes the scheduled connections, oldest first. Once per event-loop iteration.
  void Retry();
  // Ten times a second, unless it is idle.
  void Tick();
  // A shard takes a long gap between two ticks for a pause of the process.
  bool IsIdle() const { return connections_.empty() && accepting_ && !IsSplit(); }
  // Accepts no more connections; requests that come on open ones are answered 503.
  void Stop();
  // Accepts or closes every client that has connected so far.
  void EmptyQueues();
  // Whether Retry has work to do without a further event.
  bool HasRunnable() const;
  // Moves unsent responses to disk. Returns whether that has freed memory.
  bool Spill();
  size_t MostUnsent() const;  // of one connection
  // Closes the connection with the most unsent bytes if they are more than `bytes`.
  bool CloseWorstReader(size_t bytes);
  // Not yet answered.
  size_t requests() const;
  // Those of the requests, which are not in the ClientRegistry.
  std::vector<const server::Session*> Sessions() const;

  // The rest is for connections and their exchanges.
  void Schedule(uint64_t connection_id) { scheduled_.push_back(connection_id); }
  void RunAgain() { run_again_ = true; }
  void OnClosed(uint64_t connection_id);
  void AnswerChange(uint64_t connection_id, const Status& result);
  bool MayReceive(const HttpConnection& connection) const;
  bool IsMemoryShort() const;
  // For the rest of a body that would otherwise wait for the largest one, whose client may be slow.
  size_t ReservableBytes() const;
  // These also charge the memory of all clients.
  void AddBuffered(size_t bytes);
  void RemoveBuffered(size_t bytes) { AddBuffered(-bytes); }
  size_t& large_head_bytes() { return large_head_bytes_; }
  // Refuses incomplete requests until the large heads fit their limit: first those with unfinished
  // heads, and of those the one that has been silent longest, so idle clients keep nobody out.
  void LimitHeads();
  bool TakeGetSlot(const HttpExchange* exchange);
  void ReleaseGetSlot(const HttpExchange* exchange) { std::erase(gets_, exchange); }
  // Those that wait for a slot time out only while the holders get no values either.
  void OnGetServed() { get_served_ms_ = NowMs(); }
  int64_t get_served_ms() const { return get_served_ms_; }
  void AddWatcher(uint64_t id, WatchConnection* connection, WatchRequest request,
                  std::unique_ptr<server::Session> client);
  void OnWatcherDrained(uint64_t id);
  std::unique_ptr<HttpExchange> NewExchange(HttpCaller* caller);
  std::unique_ptr<HttpRoute> NewRoute(const HttpTarget& target, HttpExchange* exchange);
  std::optional<BodyRule> RuleOfExtensions(const HttpTarget& target);
  size_t max_connections() const { return max_connections_; }
  // Whether other Raft groups have some of the keys.
  bool IsSplit() const { return std::ranges::any_of(extensions_, &HttpExtension::IsSplit); }
  // Whether the connections have reached their limit.
  bool IsFull() const;
  bool stopping() const { return stopping_; }
  int64_t NowMs() const;  // monotonic

  // Logs why /-/may-stop says no: when the reason changes, and once a minute.
  void ReportWait(const std::string& reason);

 private:
  static void OnAccept(evconnlistener*, evutil_socket_t fd, sockaddr* address, int size,
                       void* self);
  static void OnAcceptError(evconnlistener*, void* self);
  std::vector<HttpConnection*> AllConnections() const;
  // Bytes of bodies that have arrived and are not yet answered, of all connections. Above it only
  // the connection that has received most goes on being read, and those that have reserved the rest
  // of their bodies. They may take as much again.
  size_t MaxBufferedBytes() const;
  HttpConnection* LargestBody() const;  // null without connections
  void ResumeReading();
  // At the limit, closes the connection that has been silent longest, if it may yield.
  void FreeConnection();
  void UpdateAccepting();
  size_t Sum(size_t (HttpExtension::*count)() const) const;

  IoLoop* const loop_;
  const size_t max_connections_;
  const TlsCredentials* const tls_;
  std::vector<evconnlistener*> listeners_;
  bool accepting_ = true;
  bool resting_ = false;  // descriptors are used up; until the next tick
  bool stopping_ = false;
  bool run_again_ = false;
  uint64_t next_id_ = 1;
  std::unordered_map<uint64_t, std::unique_ptr<HttpConnection>> connections_;
  std::vector<std::unique_ptr<HttpConnection>> closed_;  // until the next Retry
  std::vector<uint64_t> scheduled_;                      // each connection at most once
  size_t buffered_bytes_ = 0;
  size_t large_head_bytes_ = 0;
  std::vector<const HttpExchange*> gets_;
  int64_t get_served_ms_ = 0;
  // Last, because their exchanges use the members above.
  std::vector<std::unique_ptr<HttpExtension>> extensions_;
  std::string wait_reason_;
  int64_t wait_reported_ms_ = 0;
};

}  // namespace metastore::net
