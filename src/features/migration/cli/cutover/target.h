// The metaStore side of a migration: what its live import is doing, and the commands that steer it.
// Each shard has an import of its own, so an interrupted start or cutover leaves only some running.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>
#include <vector>

#include "features/migration/cli/cutover/deployment.h"
#include "features/migration/cli/cutover/fence.h"
#include "features/migration/cli/cutover/info_text.h"
#include "features/migration/cli/transfer/shard_layout.h"

namespace metastore::migration {

struct ImportLink {
  std::string source;  // HOST:PORT
  std::string state;
  std::string error;
  uint64_t offset = 0;
  uint64_t snapshots = 0;
  uint64_t snapshot_keys = 0;
  uint64_t index_refusals = 0;
  std::string index_refusal;  // the latest
};

struct TargetState {
  // Whether every shard imports, and together they read exactly the current masters.
  bool Follows(const Deployment& source) const;
  // Whether it reads this deployment at all, perhaps a former master.
  bool Imports(const Deployment& source) const;
  // The same, or whether it reads another node of the same metaStore cluster.
  bool ImportsAnyNode(const Deployment& source) const;
  // Whether it has applied everything that the masters had written when they were explored.
  bool HasReached(const Deployment& source) const;
  // Whether some shards import and others do not.
  bool IsPartial() const;
  bool Raised(FenceTag fence) const { return fence == tag || fence == released_tag; }

  std::string id;
  std::string identity;       // the cluster's ID and history
  std::string stream_prefix;  // of the replication IDs of its standbys
  FenceTag tag = 0;
  FenceTag released_tag = 0;  // without the history, as earlier releases made it
  std::vector<std::string> replication_ids;
  std::vector<ImportLink> links;  // of all shards; empty without an import
  bool skips_unsupported = false;
  std::vector<bool> imports;  // for each shard
};

// Connections to all shards. They are opened on demand.
class Target {
 public:
  explicit Target(const ShardLayout& layout);
  Target(const ShardLayout& layout, std::chrono::milliseconds timeout);

  // The state is at least as new as the call.
  Result<TargetState> Read();
  Result<uint64_t> CountKeys();
  Remote& first_shard() { return shards_.front(); }

  // Starts the import, or points it at the current masters. `flush` applies only to the shards that
  // import according to `state`. Without `sends_password`, the nodes use their masterauth.
  // kAlreadyExists: only a flush would let an import continue.
  Status StartImport(const Deployment& source, const TargetState& state, bool flush,
                     bool sends_password, bool skips_unsupported);
  // These try every shard and return the first failure. They can be repeated.
  Status EndImport() { return CallAll({"REPLICAOF", "NO", "ONE"}); }
  Status CancelImport() { return CallAll({"REPLICAOF", "NO", "ONE", "FORCE"}); }

 private:
  Status CheckEmpty(const TargetState& state);
  Status CallAll(client::Client::ArgList args);

  std::vector<Remote> shards_;
};

// Failures of connections and elections pass, as do failovers of the source.
bool MayPass(const Status& status);

// Makes the node's group import from this server.
Status Follow(Remote* shard, const client::Endpoint& master, bool is_cluster, bool flush,
              bool sends_password, bool skips_unsupported = false);

// The layout of the cluster that has this node. With `confirmed`, every shard must answer.
Result<ShardLayout> FindShards(const client::Endpoint& node, bool confirmed);

}  // namespace metastore::migration
