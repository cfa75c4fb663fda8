// Three shards of three real nodes each, the networks within and between them, and a client that
// follows their redirects.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "tests/cluster/clients.h"
#include "tests/cluster/harness.h"
#include "tests/cluster/proxy.h"
#include "tests/cluster/shard_links.h"

namespace metastore::cluster_test {

using Command = std::vector<std::string>;

// The parts of SHARD STATUS that the tests use.
struct ShardReport {
  bool has_orders = false;
  bool has_open_move = false;
  int64_t released = 0;
  int64_t aborted = 0;
  std::string owners;  // the slots of each shard
  std::string json;
};

class ShardedCluster {
 public:
  static constexpr int kShards = 3;
  static constexpr int kMembers = 3;

  explicit ShardedCluster(const std::vector<std::string>& flags);

  // Starts the nodes and registers the shards, as an operator would. Shard 0 has all slots.
  void Found();

  Cluster& shard(int id) { return *shards_.at(static_cast<size_t>(id)); }
  Proxy& peers(int id) { return *proxies_.at(static_cast<size_t>(id)); }
  ShardLinks& links() { return *links_; }

  // The rest may be called from any thread.
  int Port(int shard, int member) const;
  // The node that a MOVED error names; 0 if there is none.
  int PortIn(const Reply& moved) const;
  // Of the same shard as the given node.
  int AnyPortBeside(int port, Random* random) const;
  // None if the node does not answer.
  std::optional<ShardReport> Report(int shard, int member) const;

 private:
  std::array<std::unique_ptr<Cluster>, kShards> shards_;
  std::array<std::unique_ptr<Proxy>, kShards> proxies_;
  std::unique_ptr<ShardLinks> links_;
};

inline bool IsMoved(const Reply& reply) {
  return reply.error() && reply.text.starts_with("MOVED ");
}

// Unlike a real client it asks any member of a slot's shard, and sometimes any node at all. That
// reaches the followers and the deposed leaders of former owners. One thread.
class ShardClient {
 public:
  ShardClient(const ShardedCluster* cluster, uint64_t seed) : cluster_(cluster), random_(seed) {}

  // A connection for commands on the key, valid until the next call. Null: its node is down.
  Client* Route(std::string_view key);
  // Sends a pipeline, and learns from its redirects.
  std::vector<Reply> Send(Client* connection, const std::vector<Command>& commands);
  // Follows some redirects. A command that could not be sent gets CLUSTERDOWN.
  Reply Run(std::string_view key, const Command& command);

 private:
  const ShardedCluster* const cluster_;
  Random random_;
  std::map<int, int> ports_;                            // by slot
  std::map<int, std::unique_ptr<Client>> connections_;  // by port
};

}  // namespace metastore::cluster_test
