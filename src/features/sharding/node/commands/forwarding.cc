#include "features/sharding/node/commands/forwarding.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "config/config.h"
#include "features/sharding/node/service.h"
#include "features/sharding/node/shared/copier.h"
#include "machine/shards/published.h"
#include "machine/shards/removed_shard.h"

namespace metastore::sharding {
namespace {

template <class Change>
server::ShardForwarding::Ask AskShards(server::Server& server, Change change) {
  return
      [shards = server.Find<Service>(), timeout_ms = server.config().settings()->request_timeout_ms,
       change = std::move(change)](replica::Replica&, replica::Lane lane, uint64_t ticket) {
        shards->Run([=](Port& port) { return change(port, timeout_ms); }, lane, ticket);
      };
}

}  // namespace

bool ForwardingToShard0::HasOtherShards() const {
  const std::shared_ptr<const shards::ShardMap> map =
      shards::PublishedOf(server_.replica().interest()).map();
  // A removed shard gets no more copies, so its users may have been revoked.
  return map != nullptr && !map->detached && !shards::IsRemoved(*map, map->own) &&
         std::ranges::any_of(map->shards, [&map](const shards::Shard& shard) {
           return shard.id != map->own && shard.status != shards::ShardStatus::kRemoved;
         });
}

server::ShardForwarding::Ask ForwardingToShard0::ForwardUserChanges(std::string items) {
  return AskShards(server_, [items = std::move(items)](Port& port, int64_t timeout_ms) {
    return ChangeUsersEverywhere(port, items, timeout_ms);
  });
}

server::ShardForwarding::Ask ForwardingToShard0::ForwardOptions(engine::SettingValues values) {
  return AskShards(server_, [values = std::move(values)](Port& port, int64_t timeout_ms) {
    return ChangeOptionsEverywhere(port, values, timeout_ms);
  });
}

}  // namespace metastore::sharding
