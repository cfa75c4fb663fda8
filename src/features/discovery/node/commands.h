// The command groups of discovery, and what other features need to extend CLUSTER.
#pragma once

#include <span>
#include <string_view>

#include "server/dispatch/local_spec.h"

namespace metastore::server {
std::span<const commands::CommandSpec> ClusterCommands();
std::span<const commands::CommandSpec> SentinelCommands();
}  // namespace metastore::server

namespace metastore::discovery {

std::span<const commands::CommandSpec> MaintenanceSubcommands();  // of CLIENT

// slot_commands.cc
Status ClusterSlotStats(server::LocalContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterFlushSlot(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply);
Status ClusterScan(commands::ReadContext& ctx, commands::Args args, resp::Writer& reply);

inline constexpr uint32_t kAdminister =
    commands::kStale | commands::kNeedsCluster | commands::kAdmin | commands::kNoAsyncLoading;

// A row for a subcommand of CLUSTER that state machine 9 introduced.
constexpr commands::CommandSpec CurrentRow(commands::Signature signature, int arity, uint32_t flags,
                                           commands::Handler handler, std::string_view since,
                                           std::string_view summary,
                                           std::string_view complexity = "O(1)",
                                           uint32_t categories = 0) {
  commands::CommandSpec spec =
      server::LocalSpec(signature, arity, flags | commands::kNeedsCluster, categories, nullptr,
                        "cluster", since, complexity, summary);
  spec.handler = handler;
  return spec.Since(engine::kCurrentRedis);
}

}  // namespace metastore::discovery
