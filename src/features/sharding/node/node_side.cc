#include "features/sharding/node/node_side.h"

#include <algorithm>

#include "config/config.h"
#include "disk/volumes.h"
#include "features/backup/node/options.h"
#include "features/sharding/node/claim.h"
#include "features/sharding/node/commands/forwarding.h"
#include "features/sharding/node/commands/migration_commands.h"
#include "features/sharding/node/commands/recovery_commands.h"
#include "features/sharding/node/commands/shard_commands.h"
#include "features/sharding/node/options.h"
#include "features/sharding/node/service.h"
#include "replica/roles/disk_room.h"

namespace metastore::sharding {
namespace {

Service::Options OptionsOf(const server::NodeParts& parts) {
  server::Server* const server = &parts.server;
  const auto facts = [server, own_per_s = parts.commands_per_s] {
    const std::shared_ptr<const server::Settings> settings = server->config().settings();
    uint64_t commands_per_s = own_per_s();
    for (const replica::PeerInfo& peer : server->replica().Info().peers) {
      commands_per_s += peer.commands_per_s.value_or(0);
    }
    const uint64_t free = replica::FreeDiskBytes(engine::FullestVolume(settings->data_dir));
    const auto reserve = static_cast<uint64_t>(settings->disk_reserve_bytes);
    return NodeFacts{.move_batch_bytes =
                         static_cast<uint64_t>(settings->Of<OptionValues>().shard_move_batch_bytes),
                     .move_bytes_per_s =
                         static_cast<uint64_t>(settings->Of<OptionValues>().shard_move_bytes_per_s),
                     .commands_per_s = commands_per_s,
                     .disk_nearly_full = server->DiskNearlyFull(),
                     .disk_room_bytes = free - std::min(free, reserve),
                     .directory = settings->data_dir};
  };
  const auto archive = server->config().settings()->Of<backup::OptionValues>();
  return {.link_defaults = [server] { return ShardLinkDefaults(*server->config().settings()); },
          .facts = facts,
          .log_archive_interval_ms = archive.log_archive ? archive.log_archive_interval_ms : 0,
          .make_claim = std::bind_front(MakeClaim, std::ref(*server))};
}

class NodeSide final : public server::NodeService {
 public:
  explicit NodeSide(const server::NodeParts& parts)
      : service_(&parts.server.replica(), parts.new_lane(), OptionsOf(parts)),
        forwarding_(&parts.server) {
    parts.server.Provide(&service_);
    parts.server.Provide<server::ShardForwarding>(&forwarding_);
  }

  void Start() override { service_.StartIfSharded(); }
  void EverySecond() override { service_.StartIfSharded(); }
  void Stop() override { service_.Stop(); }

 private:
  Service service_;
  ForwardingToShard0 forwarding_;
};

}  // namespace

void AddCommands(server::CommandGroups* groups) {
  groups->Add(ShardCommands());
  groups->AddSubcommands("archive", ArchiveSubcommands());
  groups->AddSubcommands("cluster", ClusterSubcommands());
}

std::unique_ptr<server::NodeService> MakeService(const server::NodeParts& parts) {
  return std::make_unique<NodeSide>(parts);
}

}  // namespace metastore::sharding
