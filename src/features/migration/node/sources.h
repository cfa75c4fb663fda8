// How a node reaches other servers, and what it asks a source beside PSYNC.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "client/client.h"
#include "commands/core/command_spec.h"
#include "features/migration/state/records.h"
#include "replica/log_access.h"

namespace metastore::migration {

// What the threads of REPLICAOF and MIGRATE use of their node. Any thread.
struct ImportNode {
  bool UsesTls() const { return defaults().uses_tls; }
  // With the TLS options of this node, and without credentials.
  client::Endpoint EndpointOf(const std::string& host, uint16_t port) const;
  client::Endpoint EndpointOf(const Plan& plan, size_t source) const;
  // Waits end when the node stops.
  Result<std::unique_ptr<client::Client>> Connect(const client::Endpoint& endpoint) const;

  replica::LogAccess* log = nullptr;
  std::string cluster;
  commands::CommandFinder find_command = nullptr;
  // The node's current outbound timeout, TLS options and credentials, without an address.
  std::function<client::Endpoint()> defaults;
  client::Endpoint defaults_at_start;
};

// The limit on a reply to a command that returns no data.
inline constexpr size_t kMaxControlReplyBytes = 4 << 20;

struct Position {
  std::string replication_id;
  uint64_t offset = 0;
  bool is_shutting_down = false;
};

// The end of the source's replication stream. kCorruption: a merged source no longer has `slots`.
Result<Position> ProbeSource(client::Client* source, std::string_view slots);

Result<client::ClusterNodes> AskClusterNodes(client::Client* source);

}  // namespace metastore::migration
