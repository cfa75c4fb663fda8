// Sends changes of users and shared options to shard 0 (shared/copier.h).
#pragma once

#include <string>

#include "server/node/shard_forwarding.h"

namespace metastore::sharding {

class ForwardingToShard0 final : public server::ShardForwarding {
 public:
  explicit ForwardingToShard0(server::Server* server) : server_(*server) {}

  Ask ForwardUserChanges(std::string items) override;
  Ask ForwardOptions(engine::SettingValues values) override;

 private:
  bool HasOtherShards() const override;

  server::Server& server_;
};

}  // namespace metastore::sharding
