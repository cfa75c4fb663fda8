// One side of a comparison: a server, all masters of a Redis Cluster, or all shards of a metaStore
// cluster. Only Delete writes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "features/migration/cli/compare/fingerprint.h"
#include "features/migration/cli/transfer/shard_layout.h"

namespace metastore::migration {

class Dataset {
 public:
  using Keys = std::vector<std::string>;
  // The versions of each library's code; masters of a cluster may disagree.
  using Libraries = std::map<std::string, std::set<std::string>>;

  // `whole_cluster` matters only for Redis and Valkey. A metaStore node stands for all shards.
  Status Connect(const client::Endpoint& endpoint, bool whole_cluster);
  // kBusy if slots have moved between metaStore's shards, so that keys may have been missed.
  Status CheckUnmoved() const { return layout_ ? layout_->Confirm() : Status::Ok(); }

  // Of database 0. Each cluster and shard records its own changes.
  bool IsChangeStream(std::string_view key) const { return !key.empty() && key == change_stream_; }

  // Adds the databases that hold keys.
  Status ListDatabases(std::set<uint64_t>* databases);
  Result<Libraries> ListLibraries();
  // A database that the server lacks counts as empty.
  Status Select(uint64_t db);
  Status Scan(const std::string& pattern, const std::function<Status(const Keys&)>& visit);
  Result<std::vector<Fingerprint>> Read(const Keys& keys, Depth depth);
  Status Delete(const Keys& keys);

 private:
  struct Shard {
    client::Remote remote;
    SlotSet slots;
    bool has_database = true;
  };

  Status AddShard(client::Remote remote, const SlotSet& slots);
  Status ConnectToMasters();
  Status ConnectToShards();

  std::vector<Shard> shards_;
  std::optional<ShardLayout> layout_;
  std::string change_stream_;
};

}  // namespace metastore::migration
