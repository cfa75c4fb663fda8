// INFO: what a node says of itself, in Redis's sections and field names, and a section of Raft's.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "base/redis_version.h"
#include "server/session/client_port.h"

namespace metastore::engine {
struct EngineStats;
}

namespace metastore::server {

class Server;
struct MemoryInfo;

// The text of INFO with these arguments (section names in any case; none: the default sections),
// for a client that came by TLS or not. The Sentinel port has only the sections of a Sentinel.
std::string InfoText(Server& server, std::span<const std::string_view> sections,
                     bool by_tls = false, ClientPort port = ClientPort::kRedis);

// Of the allocated memory what holds data, which is a copy of what is on disk: caches, and
// memtables until they are flushed.
uint64_t DatasetBytes(const MemoryInfo& memory, const engine::EngineStats& engine);

}  // namespace metastore::server
