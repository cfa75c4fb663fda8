// Decides from the head of a request how much of its body is worth keeping. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>

#include "net/http_response.h"

namespace metastore::net {

class HttpServer;
class IoLoop;
struct HttpAccess;
struct HttpPeer;
struct HttpRequest;

struct BodyRule {
  uint64_t max_bytes = 0;
  // The response to a longer body, of which so many bytes are announced. Null: the response does
  // not depend on the body, which is discarded.
  std::function<HttpResponse(uint64_t bytes)> refuse;
};

// For a request that `access` admits. The arguments must outlive the rule.
BodyRule RuleForBody(IoLoop* loop, HttpServer* http, const HttpPeer& peer,
                     const HttpRequest& request, const HttpAccess& access);

}  // namespace metastore::net
