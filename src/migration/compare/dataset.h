// One side of a comparison: a server, or all masters of a Redis Cluster. It only reads.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/client.h"
#include "migration/compare/fingerprint.h"

namespace metastore::compare {

class Dataset {
 public:
  using Keys = std::vector<std::string>;
  // The versions of each library's code; masters of a cluster may disagree.
  using Libraries = std::map<std::string, std::set<std::string>>;

  Status Connect(const client::Endpoint& endpoint, bool whole_cluster);

  // Adds the databases that hold keys.
  Status ListDatabases(std::set<uint64_t>* databases);
  Result<Libraries> ListLibraries();
  // A database that the server lacks counts as empty.
  Status Select(uint64_t db);
  Status Scan(const std::string& pattern, const std::function<Status(const Keys&)>& visit);
  Result<std::vector<Fingerprint>> Read(const Keys& keys, Depth depth);

 private:
  struct Shard {
    // Errors name the server and the command.
    Result<resp::Value> Call(client::Client::ArgList args) const;

    std::unique_ptr<client::Client> client;
    std::string slots;
    bool has_database = true;
  };

  Status AddShard(const client::Endpoint& endpoint, const std::string& slots);

  std::vector<Shard> shards_;
};

}  // namespace metastore::compare
