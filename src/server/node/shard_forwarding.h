// With several shards, users and the options that nodes share belong to shard 0. ShardForwarding
// sends a client's change there, on any node. A feature provides it through the Server.
#pragma once

#include <functional>
#include <string>

#include "commands/core/context.h"
#include "engine/core/cluster_settings.h"
#include "machine/batch.h"
#include "server/node/server.h"

namespace metastore::server {

inline constexpr std::string_view kSharedChangeInMultiError =
    "ERR with several shards, users cannot change inside MULTI; send the command outside";

class ShardForwarding {
 public:
  // As LocalContext::Ask.
  using Ask = std::function<void(replica::Replica&, replica::Lane, uint64_t ticket)>;

  virtual ~ShardForwarding() = default;
  // Null while this group decides for itself.
  static ShardForwarding* Of(const Server& server) {
    ShardForwarding* const found = server.Find<ShardForwarding>();
    return found != nullptr && found->HasOtherShards() ? found : nullptr;
  }

  // `items` are ACL commands from a BatchBuilder. The answer is the reply to the first.
  virtual Ask ForwardUserChanges(std::string items) = 0;
  Ask ForwardUserChange(commands::Args args) {
    replica::BatchBuilder batch;
    batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
    return ForwardUserChanges(batch.Take());
  }
  virtual Ask ForwardOptions(engine::SettingValues values) = 0;

 private:
  virtual bool HasOtherShards() const = 0;
};

}  // namespace metastore::server
