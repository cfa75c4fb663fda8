// Finds every server of the Redis that is being left, starting from any one address: a master, a
// replica, a Sentinel or a node of a Redis Cluster. One node stands for a whole metaStore cluster.
// It only reads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/endpoint.h"
#include "features/migration/cli/cutover/info_text.h"
#include "features/migration/cli/cutover/members.h"

namespace metastore::migration {

inline constexpr size_t kMaxServers = 1024;

struct Server {
  client::Endpoint endpoint;
  bool holds_data = false;  // a master; in a Redis Cluster, one with slots
  bool is_master = false;   // the role that the rest of the deployment expects of it
  std::string info = {};    // empty if it did not answer
  Status failure = {};      // why it did not
  bool is_standby = false;  // a fenced master that follows a cluster
};

struct Deployment {
  std::vector<const Server*> Masters() const;
  uint64_t Keys() const;
  // Such as "1 master and 2 replicas, monitored by Sentinel as 'app'".
  std::string Describe() const;
  // kBusy if a server's role is not the expected one, as during a failover.
  Status CheckRoles() const;

  bool is_cluster = false;
  bool is_metastore = false;
  std::string sentinel_name;  // empty without Sentinel
  std::vector<client::Endpoint> sentinels;
  std::vector<Server> servers;
  Members members;  // of a metaStore cluster
};

struct SourceOptions {
  client::Endpoint endpoint;
  // Needed only if the address is that of a Sentinel with several masters.
  std::string master_name;
  // By default, Sentinels are tried with the credentials of `endpoint`, and then without any.
  std::string sentinel_user;
  std::string sentinel_password;
};

// Remembers the servers and the Sentinel that it has seen, so it outlives the loss of the first
// address.
class Explorer {
 public:
  explicit Explorer(const SourceOptions& options);

  // Servers that do not answer are part of the result.
  Result<Deployment> Explore();

 private:
  client::Endpoint At(const std::string& host, std::string_view port) const;
  Result<Remote> ConnectToSentinel(client::Endpoint endpoint) const;
  Result<Deployment> ExploreFrom(const client::Endpoint& seed);
  Result<Deployment> ExploreSentinel();
  Result<Deployment> ExploreCluster(Remote* node) const;
  Result<Deployment> ExploreReplication(client::Endpoint endpoint, std::string info);
  Status ListenForSentinel(const client::Endpoint& server);
  Status Visit(Deployment* deployment) const;

  const SourceOptions options_;
  std::string master_name_;
  std::optional<client::Endpoint> sentinel_;
  std::vector<client::Endpoint> seeds_;
};

}  // namespace metastore::migration
