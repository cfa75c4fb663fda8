// Collects what `metaStore doctor` judges. It connects only to the given node and to the client
// address that this node reports for each member of each shard, and it changes nothing.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "client/endpoint.h"

namespace metastore::doctor {

inline constexpr char kNothingAnnounced[] = "it has announced no client port yet";

struct Node {
  // Of INFO diagnosis. A missing field is 0.
  int64_t Number(const std::string& field) const;
  std::string Field(const std::string& field) const;
  // Empty if the node does not have the option.
  std::string Option(const std::string& name) const;

  std::string id;
  std::optional<int64_t> shard;  // none in a cluster without a shard map
  client::Endpoint endpoint;
  std::string address;
  std::string error;  // why it could not be examined; the fields below are then empty
  std::map<std::string, std::string> fields;
  std::map<std::string, std::string> options;
  // Its wall clock minus a monotonic clock of this machine, and the possible error of that.
  int64_t clock_offset_us = 0;
  int64_t clock_error_us = 0;
  bool serves_anonymous_clients = false;
  bool has_stale_map = false;  // it did not receive another node's newer shard map in time
};

// announced := host ' ' port ' ' tls_port
// The credentials never travel without TLS if the first node was reached with it.
Result<Node> ExamineMember(const std::string& id, const std::string& announced,
                           client::Endpoint endpoint);
// A member that was not examined has only its identity and the reason.
Node Listed(const Result<Node>& member, const std::string& id, std::optional<int64_t> shard);
// Only the fields, as they are now. Empty if the node does not answer.
Node Rediagnose(const Node& node);

// Fails only if the node at `first` cannot be examined.
Result<std::vector<Node>> Survey(const client::Endpoint& first);

}  // namespace metastore::doctor
