// The HTTP API across shards: forwarded requests, listings and merged watches.
#pragma once

#include <memory>

#include "net/http_extension.h"

namespace metastore::sharding {

std::unique_ptr<net::HttpExtension> MakeShardedHttp(net::IoLoop* loop, net::HttpServer* http);

}  // namespace metastore::sharding
