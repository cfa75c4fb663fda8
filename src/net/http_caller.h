// HttpCaller: where an HttpExchange gets its request. That is a client's connection, or a node of
// another shard that has forwarded it. Loop thread only.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "config/staleness.h"
#include "net/http_access.h"
#include "net/http_parser.h"

namespace metastore::net {

// What a forwarding node adds to the request. It has authenticated the client.
struct Forwarding {
  std::string user;
  uint64_t user_id = 0;
  std::string credential;  // what has admitted the client, because that node's users may be old
  server::MaxStaleness max_staleness = server::kLinearizable;  // with that node's default applied
  std::string event_id;                                        // for the first page of a listing
};

class HttpCaller {
 public:
  virtual ~HttpCaller() = default;

  virtual uint64_t id() const = 0;
  virtual const HttpPeer& peer() const = 0;
  virtual const HttpRequest& request() const = 0;
  virtual std::string_view body() const = 0;
  // Frees the body, which is then empty, if the caller can.
  virtual void DropBody() {}
  // Null for a client of this node.
  virtual const Forwarding* forwarding() const { return nullptr; }
  // The output of the exchange's session may have grown.
  virtual void OnReply() = 0;
  virtual int fd() const { return -1; }

  uint64_t absences = 0;        // see Session
  int64_t connected_ms = 0;     // monotonic
  bool must_reconnect = false;  // after this response
  uint64_t catch_up = 0;        // of this request; see Permissions::AwaitsCatchUp
};

}  // namespace metastore::net
