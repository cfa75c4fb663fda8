// Sends an HTTP request to the shard that owns its slot. The receiver never forwards it again: it
// names the owner instead, which means that nothing ran.
//
//   message := Method::kHttp user:bytes user_id max_staleness event_id:bytes method:bytes
//              target:bytes if_match:field if_none_match:field idempotency_key:field body
//   field   := 0 | 1 bytes
//   reply   := 0 owner | status content_type:bytes error_code:bytes headers:bytes body
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "features/sharding/node/http/shard_calls.h"
#include "net/http_caller.h"
#include "net/http_response.h"

namespace metastore::sharding {

// Follows the slot through moves for up to the request timeout.
void Forward(ShardCalls* calls, int slot, const net::HttpRequest& request, std::string_view body,
             const net::Forwarding& forwarding, std::function<void(net::HttpResponse)> done);

// For the receiver.
struct ForwardedRequest {
  // `bytes` follow the method.
  static std::optional<ForwardedRequest> Decode(std::string_view bytes);

  net::Forwarding forwarding;
  net::HttpRequest request;
  std::string_view body;
};
std::string EncodeResponse(const net::HttpResponse& response);
std::string EncodeRedirect(shards::ShardId owner);

// A 503 for a request that has had no effect.
net::HttpResponse ShardUnavailable(shards::ShardId shard, std::string_view cause);

}  // namespace metastore::sharding
