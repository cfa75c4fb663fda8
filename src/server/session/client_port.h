// The kind of port that a client came through. Each kind presents the node in its own way.
#pragma once

#include <cstdint>

namespace metastore::server {

enum class ClientPort : uint8_t {
  kRedis,     // redis-port, tls-port or the Unix socket
  kSentinel,  // sentinel-port
  kBalancer,  // balancer-port
};

}  // namespace metastore::server
