// The HTTP API across shards: forwarded requests, listings and merged watches.
#pragma once

#include <memory>

#include "net/http_extension.h"

namespace metastore::net {

std::unique_ptr<HttpExtension> MakeShardedHttp(IoLoop* loop, HttpServer* http);

}  // namespace metastore::net
