// Sends changes of users and shared options to shard 0 (shared/copier.h).
#pragma once

#include <string>

#include "server/options/shard_forwarding.h"

namespace metastore::server {

class ForwardingToShard0 final : public ShardForwarding {
 public:
  explicit ForwardingToShard0(Server* server) : server_(*server) {}

  LocalContext::Ask ForwardUserChanges(std::string items) override;
  bool SetsOptionOfAllShards(commands::Args args) const override;
  Status SetOnAllShards(LocalContext& ctx, commands::Args args, CheckOptions check,
                        SetOptions set) override;

 private:
  bool HasOtherShards() const override;

  Server& server_;
};

}  // namespace metastore::server
