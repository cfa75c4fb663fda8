// ForwardedRequests: serves the HTTP requests that nodes of other shards send here (forwarder.h),
// with the same HttpExchange as those of this node's clients. Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/status.h"

namespace metastore::net {
class HttpServer;
class IoLoop;
}  // namespace metastore::net

namespace metastore::sharding {

class ShardCalls;

// Beyond it, senders are told to ask again.
inline constexpr size_t kMaxForwardedRequests = 4096;

class ForwardedRequests {
 public:
  ForwardedRequests(net::IoLoop* loop, net::HttpServer* http, ShardCalls* calls);
  ~ForwardedRequests();
  ForwardedRequests(const ForwardedRequests&) = delete;
  ForwardedRequests& operator=(const ForwardedRequests&) = delete;

  // Once per event-loop iteration.
  void Advance();
  void CheckDeadlines();
  size_t size() const { return requests_.size(); }

 private:
  class Request;
  using Answer = std::function<void(Result<std::string>)>;

  void Begin(std::string message, Answer answer);
  // Ends the request if its exchange is over.
  void Follow(Request* request);
  std::vector<Request*> All() const;

  net::IoLoop* const loop_;
  net::HttpServer* const http_;
  ShardCalls* const calls_;
  uint64_t next_id_ = 0;
  std::map<uint64_t, std::unique_ptr<Request>> requests_;
};

}  // namespace metastore::sharding
