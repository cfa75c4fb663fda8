// Redis's commands for the roles of nodes. A failover is a Raft leadership transfer and loses no
// write, whatever its options. The others succeed only if the cluster already is as they ask: tools
// send them freely to a gossip protocol, and must not change a quorum by doing so.
#include <algorithm>
#include <optional>
#include <string>

#include "base/algorithms/crc16.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "config/config.h"
#include "raft/membership.h"
#include "replica/failover.h"
#include "server/commands/admin_commands.h"
#include "server/dispatch/local_context.h"
#include "server/node/cluster_view.h"

namespace metastore::server {

using commands::Args;
using commands::errors::Custom;
using resp::Writer;

namespace {

ClusterView LookAtAllShards(LocalContext& ctx) {
  return ViewForClients(ctx.server(), ctx.replica().Info(), ctx.session().identity.by_tls);
}

// At this node's shard.
ClusterView Look(LocalContext& ctx) {
  return ViewCluster(ctx.replica().Info(), SlotsModeOf(*ctx.config().settings()),
                     ctx.session().identity.by_tls);
}

const NodeView* FindAddress(const ClusterView& view, std::string_view host, int64_t port) {
  const auto found = std::ranges::find_if(view.nodes, [&](const NodeView& node) {
    return EqualsIgnoreCase(node.host, host) && port != 0 &&
           (node.plain_port == port || node.tls_port == port);
  });
  return found == view.nodes.end() ? nullptr : &*found;
}

Status UnknownNode(std::string_view name) {
  return Custom("ERR Unknown node " + std::string(name));
}

// Whether the subcommand has no argument, or one of these two.
bool HasOptional(Args args, std::string_view first, std::string_view second) {
  return args.size() == 2 || (args.size() == 3 && (EqualsIgnoreCase(args[2], first) ||
                                                   EqualsIgnoreCase(args[2], second)));
}

struct FailoverOptions {
  std::optional<std::string_view> host;
  int64_t port = 0;
  int64_t timeout_ms = 0;
  bool force = false;
};

Status ParseFailover(Args args, FailoverOptions* options) {
  for (size_t i = 1; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "TO") && i + 2 < args.size() && !options->host) {
      options->host = args[++i];
      if (!ParseInt64(args[++i], &options->port)) return Status(Code::kNotInteger);
    } else if (EqualsIgnoreCase(args[i], "TIMEOUT") && i + 1 < args.size() &&
               options->timeout_ms == 0) {
      if (!ParseInt64(args[++i], &options->timeout_ms)) return Status(Code::kNotInteger);
      if (options->timeout_ms <= 0) return Custom("ERR FAILOVER timeout must be greater than 0");
    } else if (!EqualsIgnoreCase(args[i], "FORCE") || std::exchange(options->force, true)) {
      return Status(Code::kSyntax);
    }
  }
  return Status::Ok();
}

Result<raft::NodeId> FailoverTarget(LocalContext& ctx, const FailoverOptions& options) {
  const replica::ReplicaInfo info = ctx.replica().Info();
  if (info.role != raft::Role::kLeader)
    return Custom("ERR FAILOVER is not valid when server is a replica.");
  const ClusterView view = Look(ctx);
  const auto may_lead = [&](const NodeView& node) {
    return !node.self && !node.down && raft::IsVoter(info.cluster->membership, node.id);
  };
  if (std::ranges::none_of(view.nodes, may_lead))
    return Custom("ERR FAILOVER requires connected replicas.");
  if (options.force && (!options.host || options.timeout_ms == 0)) {
    return Custom("ERR FAILOVER with force option requires both a timeout and target HOST and IP.");
  }
  if (!options.host) return raft::kNoNode;
  const NodeView* node = FindAddress(view, *options.host, options.port);
  if (node == nullptr || node->self)
    return Custom("ERR FAILOVER target HOST and PORT is not a replica.");
  if (!may_lead(*node))
    return Custom("ERR FAILOVER target is down or a learner; choose a running voter");
  return node->id;
}

}  // namespace

Result<int> ParseSlot(std::string_view text) {
  int64_t slot = 0;
  if (ParseInt64(text, &slot) && slot >= 0 && slot < kSlots) return static_cast<int>(slot);
  return Custom("ERR Invalid or out of range slot");
}

Status Failover(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() == 2 && EqualsIgnoreCase(args[1], "ABORT")) {
    if (!ctx.replica().failover().Abort()) return Custom("ERR No failover in progress.");
  } else {
    FailoverOptions options;
    RETURN_IF_ERROR(ParseFailover(args, &options));
    const Result<raft::NodeId> target = FailoverTarget(ctx, options);
    if (!target.ok()) return target.status();
    if (!ctx.replica().failover().Start(*target, options.timeout_ms,
                                        ctx.server().clock().BootNs())) {
      return Custom("ERR FAILOVER already in progress.");
    }
  }
  reply.Ok();
  return Status::Ok();
}

Status ClusterFailover(LocalContext& ctx, Args args, Writer& reply) {
  if (!HasOptional(args, "FORCE", "TAKEOVER")) return Status(Code::kSyntax);
  const replica::ReplicaInfo info = ctx.replica().Info();
  if (info.role == raft::Role::kLeader)
    return Custom("ERR You should send CLUSTER FAILOVER to a replica");
  replica::MembershipChange change;
  change.transfer = info.id;
  if (ctx.in_transaction()) {
    ctx.replica().ChangeMembership(std::move(change), [](const replica::ChangeResult&) {});
    reply.Ok();
  } else {
    ctx.ChangeMembership(std::move(change));
  }
  return Status::Ok();
}

Status ClusterMeet(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() > 5) return commands::errors::BadSubcommand("CLUSTER", args[1]);
  int64_t port = 0;
  if (!ParseInt64(args[3], &port))
    return Custom("ERR Invalid base port specified: " + std::string(args[3]));
  if (FindAddress(LookAtAllShards(ctx), args[2], port) == nullptr) {
    return Custom("ERR no member has that address; start the node with --join, or use RAFT ADD");
  }
  reply.Ok();
  return Status::Ok();
}

Status ClusterForget(LocalContext& ctx, Args args, Writer&) {
  const ClusterView view = Look(ctx);
  const NodeView* node = view.FindName(args[2]);
  if (node == nullptr) return UnknownNode(args[2]);
  return Custom("ERR forgetting a member would change the quorum; use RAFT REMOVE " +
                std::to_string(node->id));
}

Status ClusterReplicate(LocalContext& ctx, Args args, Writer& reply) {
  const ClusterView view = Look(ctx);
  const NodeView* node = view.FindName(args[2]);
  if (node == nullptr) return UnknownNode(args[2]);
  if (node->self) return Custom("ERR Can't replicate myself");
  if (node->id != view.leader) {
    return Custom("ERR members replicate the leader; send CLUSTER FAILOVER to that node first");
  }
  reply.Ok();
  return Status::Ok();
}

Status ClusterReset(LocalContext&, Args args, Writer&) {
  if (!HasOptional(args, "HARD", "SOFT")) return Status(Code::kSyntax);
  return Custom(
      "ERR a member cannot leave on its own; use RAFT REMOVE, then empty its data directory");
}

// The epoch follows from the replicated state.
Status ClusterBumpEpoch(LocalContext& ctx, Args, Writer& reply) {
  reply.SimpleString("STILL " + std::to_string(LookAtAllShards(ctx).epoch));
  return Status::Ok();
}

Status ClusterSetConfigEpoch(LocalContext&, Args args, Writer&) {
  int64_t epoch = 0;
  if (!ParseInt64(args[2], &epoch)) return Status(Code::kNotInteger);
  if (epoch < 0) return Custom("ERR Invalid config epoch specified: " + std::to_string(epoch));
  return Custom("ERR Node config epoch is already non-zero");
}

}  // namespace metastore::server
