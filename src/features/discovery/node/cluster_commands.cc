// CLUSTER, READONLY, READWRITE and ASKING: what clients of Redis Cluster ask for. The replies
// show a ClusterView, which covers all shards.
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "features/discovery/node/commands.h"
#include "machine/shards/published.h"
#include "resp/refusal.h"
#include "server/commands/admin_commands.h"
#include "server/dispatch/local_spec.h"
#include "server/node/cluster_view.h"
#include "types/core/keyspace.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using discovery::ClusterFlushSlot;
using discovery::ClusterScan;
using discovery::ClusterSlotStats;
using discovery::CurrentRow;
using discovery::kAdminister;
using resp::Writer;

Status Error(std::string_view line) { return errors::Custom(line); }

struct Source {
  replica::ReplicaInfo info;
  ClusterView view;
};

Source Look(LocalContext& ctx) {
  Source source;
  source.info = ctx.replica().Info();
  source.view = ViewForClients(ctx.server(), source.info, ctx.session().identity.by_tls);
  return source;
}

// The others may have replaced a leader that is cut off. Clients that ask a random node for the
// slots would keep returning to it.
Status CheckSlotsAreKnown(LocalContext& ctx) {
  if (!ctx.server().was_cut_off) return Status::Ok();
  const replica::ReplicaInfo info = ctx.replica().Info();
  if (info.cluster->topology.leader != info.id) return Status::Ok();
  return resp::Refusal{resp::Cause::kClusterDown,
                       "this node is cut off and may have lost its slots", "ask another node"}
      .ToStatus();
}

// The nodes that clients may read from instead of this one.
std::vector<const NodeView*> ReplicasOfNode(const ClusterView& view, const NodeView& node) {
  std::vector<const NodeView*> replicas;
  for (const NodeView& other : view.nodes) {
    if (other.master == node.name) replicas.push_back(&other);
  }
  return replicas;
}

// A restored shard serves nothing until it has compared its slots with the other shards.
bool AwaitsVerification(LocalContext& ctx) {
  const auto states = shards::PublishedOf(ctx.replica().interest()).states();
  return states != nullptr && states->Any(engine::SlotState::kUnverified);
}

// The state is that of this node's shard. Clients refuse a cluster that has failed, although the
// failure of another shard affects only its slots.
Status ClusterInfo(LocalContext& ctx, Args, Writer& reply) {
  const Source source = Look(ctx);
  const auto& nodes = source.view.nodes;
  const auto owners = std::count_if(nodes.begin(), nodes.end(),
                                    [](const NodeView& node) { return !node.slots.empty(); });
  const int slots = owners > 0 ? kSlots : 0;
  const bool ok = owners > 0 && source.info.leader != raft::kNoNode && !AwaitsVerification(ctx);
  uint64_t current_epoch = source.view.epoch;
  for (const NodeView& node : nodes) current_epoch = std::max(current_epoch, node.epoch);
  reply.Verbatim(fmt::format(
      "cluster_state:{}\r\n"
      "cluster_slots_assigned:{}\r\n"
      "cluster_slots_ok:{}\r\n"
      "cluster_slots_pfail:0\r\n"
      "cluster_slots_fail:0\r\n"
      "cluster_known_nodes:{}\r\n"
      "cluster_size:{}\r\n"
      "cluster_current_epoch:{}\r\n"
      "cluster_my_epoch:{}\r\n"
      "cluster_stats_messages_sent:0\r\n"
      "cluster_stats_messages_received:0\r\n"
      "total_cluster_links_buffer_limit_exceeded:0\r\n",
      ok ? "ok" : "fail", slots, slots, nodes.size(), owners, current_epoch, source.view.epoch));
  return Status::Ok();
}

Status ClusterMyId(LocalContext& ctx, Args, Writer& reply) {
  reply.Bulk(ctx.replica().Info().name);
  return Status::Ok();
}

Status ClusterMyShardId(LocalContext& ctx, Args, Writer& reply) {
  const Source source = Look(ctx);
  const NodeView* self = source.view.FindName(source.info.name);
  reply.Bulk(self != nullptr ? self->shard : source.info.name);
  return Status::Ok();
}

// A line of CLUSTER NODES.
std::string NodeLine(const NodeView& node, int64_t now_ms) {
  const bool connected = node.in_other_shard ? !node.down : node.self || node.linked_since_ms > 0;
  const bool heard = !node.self && node.last_contact_ms >= 0;
  std::string line = fmt::format(
      "{} {}:{}@{} {}{}{} {} 0 {} {} {}", node.name, node.host, node.port, node.peer_port,
      node.self ? "myself," : "", node.replica ? "slave" : "master", node.down ? ",fail" : "",
      node.master.empty() ? "-" : node.master, heard ? now_ms - node.last_contact_ms : 0,
      node.epoch, connected ? "connected" : "disconnected");
  for (const SlotRange& range : node.slots) {
    line += ' ' + std::to_string(range.first);
    if (range.last != range.first) line += '-' + std::to_string(range.last);
  }
  return line;
}

Status ClusterNodes(LocalContext& ctx, Args, Writer& reply) {
  RETURN_IF_ERROR(CheckSlotsAreKnown(ctx));
  const ClusterView view = Look(ctx).view;
  std::string text;
  for (const NodeView& node : view.nodes) text += NodeLine(node, ctx.now_ms()) + '\n';
  reply.Verbatim(text);
  return Status::Ok();
}

// CLUSTER REPLICAS and its older name, CLUSTER SLAVES.
Status ClusterReplicas(LocalContext& ctx, Args args, Writer& reply) {
  const ClusterView view = Look(ctx).view;
  const NodeView* node = view.FindName(args[2]);
  if (node == nullptr) return Error("ERR Unknown node " + std::string(args[2]));
  if (node->replica) return Error("ERR The specified node is not a master");
  const std::vector<const NodeView*> replicas = ReplicasOfNode(view, *node);
  reply.Array(replicas.size());
  for (const NodeView* replica : replicas) reply.Bulk(NodeLine(*replica, ctx.now_ms()));
  return Status::Ok();
}

void WriteSlotsNode(const NodeView& node, Writer& reply) {
  reply.Array(4);
  reply.Bulk(node.host);
  reply.Integer(node.port);
  reply.Bulk(node.name);
  const std::string& zone = node.placement.zone;
  reply.Map(zone.empty() ? 0 : 1);
  if (!zone.empty()) WriteField("availability-zone", zone, reply);
}

Status ClusterSlots(LocalContext& ctx, Args, Writer& reply) {
  RETURN_IF_ERROR(CheckSlotsAreKnown(ctx));
  const ClusterView view = Look(ctx).view;
  std::vector<std::pair<SlotRange, const NodeView*>> ranges;
  for (const NodeView& node : view.nodes) {
    for (const SlotRange& range : node.slots) ranges.emplace_back(range, &node);
  }
  std::ranges::sort(ranges, {}, [](const auto& entry) { return entry.first.first; });
  reply.Array(ranges.size());
  for (const auto& [range, master] : ranges) {
    std::vector<const NodeView*> replicas = ReplicasOfNode(view, *master);
    std::erase_if(replicas, [](const NodeView* replica) { return replica->down; });
    reply.Array(3 + replicas.size());
    reply.Integer(range.first);
    reply.Integer(range.last);
    WriteSlotsNode(*master, reply);
    for (const NodeView* replica : replicas) WriteSlotsNode(*replica, reply);
  }
  return Status::Ok();
}

void WriteShardsNode(const Source& source, const NodeView& node, Writer& reply) {
  const std::string& zone = node.placement.zone;
  reply.Map(6 + (node.plain_port != 0) + (node.tls_port != 0) + (zone.empty() ? 0 : 1));
  WriteField("id", node.name, reply);
  if (node.plain_port != 0) WriteField("port", node.plain_port, reply);
  if (node.tls_port != 0) WriteField("tls-port", node.tls_port, reply);
  WriteField("ip", node.host, reply);
  WriteField("endpoint", node.host, reply);
  WriteField("role", node.replica ? "replica" : "master", reply);
  WriteField("replication-offset",
             static_cast<int64_t>(node.self ? source.info.applied_index : node.match_index), reply);
  reply.Bulk("health");
  const bool loading = node.self && source.info.loading;
  reply.Bulk(node.down ? "fail" : loading ? "loading" : "online");
  if (!zone.empty()) WriteField("availability-zone", zone, reply);
}

Status ClusterShards(LocalContext& ctx, Args, Writer& reply) {
  RETURN_IF_ERROR(CheckSlotsAreKnown(ctx));
  const Source source = Look(ctx);
  const auto& nodes = source.view.nodes;
  reply.Array(static_cast<size_t>(std::count_if(
      nodes.begin(), nodes.end(), [](const NodeView& node) { return !node.replica; })));
  for (const NodeView& node : nodes) {
    if (node.replica) continue;
    reply.Map(2);
    reply.Bulk("slots");
    reply.Array(2 * node.slots.size());
    for (const SlotRange& range : node.slots) {
      reply.Integer(range.first);
      reply.Integer(range.last);
    }
    reply.Bulk("nodes");
    const std::vector<const NodeView*> replicas = ReplicasOfNode(source.view, node);
    reply.Array(1 + replicas.size());
    WriteShardsNode(source, node, reply);
    for (const NodeView* replica : replicas) WriteShardsNode(source, *replica, reply);
  }
  return Status::Ok();
}

// The connections that this node made for Raft's messages.
Status ClusterLinks(LocalContext& ctx, Args, Writer& reply) {
  std::vector<NodeView> nodes = Look(ctx).view.nodes;
  std::erase_if(nodes, [](const NodeView& node) { return node.linked_since_ms == 0; });
  reply.Array(nodes.size());
  for (const NodeView& node : nodes) {
    reply.Map(6);
    WriteField("direction", "to", reply);
    WriteField("node", node.name, reply);
    WriteField("create-time", node.linked_since_ms, reply);
    WriteField("events", "rw", reply);
    WriteField("send-buffer-allocated", 0, reply);
    WriteField("send-buffer-used", 0, reply);
  }
  return Status::Ok();
}

Status ClusterKeySlot(LocalContext&, Args args, Writer& reply) {
  reply.Integer(KeySlot(args[2]));
  return Status::Ok();
}

// Nobody reports failures: the leader sees them itself.
Status ClusterCountFailureReports(LocalContext& ctx, Args args, Writer& reply) {
  if (Look(ctx).view.FindName(args[2]) == nullptr) {
    return Error("ERR Unknown node " + std::string(args[2]));
  }
  reply.Integer(0);
  return Status::Ok();
}

Status ClusterCountKeysInSlot(ReadContext& ctx, Args args, Writer& reply) {
  int64_t slot;
  if (!ParseInt64(args[2], &slot)) return Status(Code::kNotInteger);
  if (slot < 0 || slot >= kSlots) return Error("ERR Invalid slot");
  reply.Integer(
      static_cast<int64_t>(types::CountKeysInSlot(ctx.view(), ctx.db(), static_cast<int>(slot))));
  return Status::Ok();
}

Status ClusterGetKeysInSlot(ReadContext& ctx, Args args, Writer& reply) {
  int64_t slot, count;
  if (!ParseInt64(args[2], &slot)) return Status(Code::kNotInteger);
  if (!ParseInt64(args[3], &count)) return Status(Code::kNotInteger);
  if (slot < 0 || slot >= kSlots || count < 0) return Error("ERR Invalid slot or number of keys");
  const std::vector<std::string> keys =
      types::KeysInSlot(ctx.view(), ctx.db(), static_cast<int>(slot), static_cast<uint64_t>(count));
  WriteStrings(keys, reply);
  return Status::Ok();
}

// CLUSTER SAVECONFIG has nothing to do, because the topology is replicated state and is durable
// already. Neither has ASKING, which precedes a command after ASK, because no node sends ASK.
Status ReplyOk(LocalContext&, Args, Writer& reply) {
  reply.Ok();
  return Status::Ok();
}

// A slot that was assigned by hand could end up with two owners, or without its keys.
Status ClusterSetSlot(LocalContext&, Args, Writer&) {
  return Error(
      "ERR slots cannot be assigned by hand; move them with 'metaStore shard rebalance' or SHARD "
      "MOVE");
}

// Reads are as good on this node as on any other: the connection only shows what it asked for.
template <bool kOn>
Status SetReadOnly(LocalContext& ctx, Args, Writer& reply) {
  ctx.session().readonly = kOn;
  reply.Ok();
  return Status::Ok();
}

constexpr std::string_view kGroup = "cluster";
constexpr std::string_view kPerNode = "O(N) in the cluster's size.";
constexpr uint32_t kPlain = kStale | kNeedsCluster;

constexpr CommandSpec SlotRead(Signature signature, int arity, ReadHandler handler,
                               std::string_view complexity, std::string_view summary) {
  CommandSpec spec =
      LocalSpec(signature, arity, kPlain, 0, nullptr, kGroup, "3.0.0", complexity, summary);
  spec.handler = Handler(handler);
  return spec;
}

constexpr CommandSpec kClusterSubcommands[] = {
    CurrentRow("bumpepoch", 2, kAdminister, ClusterBumpEpoch, "3.0.0",
               "Returns the configuration epoch of this node's shard without changing it.")
        .Tips("nondeterministic_output"),
    CurrentRow(
        "failover [options(FORCE|TAKEOVER)]", -2, kAdminister, ClusterFailover, "3.0.0",
        "Transfers leadership to this node. A majority is required, even with FORCE or TAKEOVER.")
        .With(commands::Trait::kAudited)
        .With(Trait::kMovesLeader),
    CurrentRow("flushslot slot [flush-type(ASYNC|SYNC)]", -3, kWrite | kAdmin | kNoAsyncLoading,
               ClusterFlushSlot, "9.0.0", "Deletes the keys of a slot.",
               "O(N) in the keys of the slot.", kAclKeyspace)
        .With(commands::Trait::kAudited)
        .With(commands::Trait::kNamesSlot)
        .Sends(commands::StandbyForm::kRestart),
    CurrentRow("forget node-id", 3, kAdminister, ClusterForget, "3.0.0",
               "Always fails; remove a member with RAFT REMOVE."),
    CurrentRow("meet ip port:integer [cluster-bus-port:integer@4.0.0]", -4, kAdminister,
               ClusterMeet, "3.0.0",
               "Succeeds if the address belongs to a member; add members with RAFT ADD."),
    CurrentRow("replicate node-id", 3, kAdminister, ClusterReplicate, "3.0.0",
               "Succeeds without effect if the given node is the leader."),
    CurrentRow("reset [reset-type(HARD|SOFT)]", -2, kPlain | kAdmin | kNoscript, ClusterReset,
               "3.0.0", "Always fails; remove a member with RAFT REMOVE."),
    CurrentRow("saveconfig", 2, kAdminister, ReplyOk, "3.0.0",
               "Has no effect, because the topology is always on disk."),
    CurrentRow("set-config-epoch config-epoch:integer", 3, kAdminister, ClusterSetConfigEpoch,
               "3.0.0", "Always fails, because the epoch is never zero."),
    CurrentRow("setslot slot subcommand(IMPORTING importing|MIGRATING migrating|NODE node|STABLE)",
               -4, kAdminister, ClusterSetSlot, "3.0.0",
               "Always fails; move slots with `metaStore shard`.")
        .With(commands::Trait::kAudited)
        .Since(engine::kSharding),
    CurrentRow("slot-stats filter(SLOTSRANGE slotsrange(start-slot:integer "
               "end-slot:integer)|ORDERBY orderby(metric [LIMIT limit] [order(ASC|DESC)]))",
               -4, kAnyTime | kAfterReplies, ClusterSlotStats, "8.2.0",
               "Reports the key count and load of this node's slots.",
               "O(N) in the keys of the slots.")
        .Tips("nondeterministic_output request_policy:all_shards"),
    LocalSpec("count-failure-reports node-id", 3, kPlain | kAdmin, 0, ClusterCountFailureReports,
              kGroup, "3.0.0", kPerNode, "Returns 0: no node reports failures of another.")
        .Tips("nondeterministic_output"),
    SlotRead("countkeysinslot slot", 3, ClusterCountKeysInSlot, "O(N) in the slot's keys.",
             "Counts the keys that hash to a slot."),
    SlotRead("getkeysinslot slot count", 4, ClusterGetKeysInSlot, "O(N) in the keys returned.",
             "Lists up to the given number of keys that hash to a slot.")
        .Tips("nondeterministic_output"),
    HelpSpec(kGroup, "5.0.0", 0, kNeedsCluster),
    LocalSpec("info", 2, kPlain, 0, ClusterInfo, kGroup, "3.0.0", "O(1)",
              "Reports the cluster's health, size and epoch.")
        .Tips("nondeterministic_output"),
    LocalSpec("keyslot key:string", 3, kPlain, 0, ClusterKeySlot, kGroup, "3.0.0",
              "O(N) in the key's length.", "Computes the slot to which a key hashes."),
    LocalSpec("links", 2, kPlain, 0, ClusterLinks, kGroup, "7.0.0", kPerNode,
              "Lists this node's connections to others.")
        .Tips("nondeterministic_output"),
    LocalSpec("myid", 2, kPlain, 0, ClusterMyId, kGroup, "3.0.0", "O(1)",
              "Returns this node's 40-character ID."),
    LocalSpec("myshardid", 2, kPlain, 0, ClusterMyShardId, kGroup, "7.2.0", "O(1)",
              "Returns the ID shared by all nodes in this node's shard.")
        .Tips("nondeterministic_output"),
    LocalSpec("nodes", 2, kPlain, 0, ClusterNodes, kGroup, "3.0.0", kPerNode,
              "Lists each node's ID, address, role and slots, one node per line.")
        .Tips("nondeterministic_output"),
    LocalSpec("replicas node-id", 3, kPlain | kAdmin, 0, ClusterReplicas, kGroup, "5.0.0", kPerNode,
              "Lists the nodes that are shown as replicas of the given node.")
        .Tips("nondeterministic_output"),
    LocalSpec("shards", 2, kAnyTime | kNeedsCluster, 0, ClusterShards, kGroup, "7.0.0", kPerNode,
              "Lists each shard's slots, nodes and their health.")
        .Tips("nondeterministic_output"),
    LocalSpec("slaves node-id", 3, kPlain | kAdmin, 0, ClusterReplicas, kGroup, "3.0.0", kPerNode,
              "Lists the nodes that are shown as replicas of the given node.")
        .Tips("nondeterministic_output"),
    LocalSpec("slots", 2, kAnyTime | kNeedsCluster, 0, ClusterSlots, kGroup, "3.0.0", kPerNode,
              "Lists each slot range and the nodes that serve it.")
        .Tips("nondeterministic_output"),
};

constexpr uint32_t kOfConnection = kFast | kNeedsCluster;

constexpr CommandSpec kTable[] = {
    ContainerSpec("cluster", kGroup, "3.0.0", "Describes the topology to Redis Cluster clients.",
                  kClusterSubcommands),
    CurrentRow("clusterscan cursor:string [MATCH pattern] [COUNT count] [TYPE type] [SLOT slot]",
               -2, kReadonly, ClusterScan, "9.1.0",
               "Iterates over the keys of the cluster or of a slot.", "O(COUNT) for each call.",
               kAclKeyspace)
        .With(commands::Trait::kNamesSlot),
    LocalSpec("asking", 1, kOfConnection, kAclConnection, ReplyOk, kGroup, "3.0.0", "O(1)",
              "Has no effect, because nodes never reply with ASK."),
    LocalSpec("readonly", 1, kOfConnection | kAnyTime, kAclConnection, SetReadOnly<true>, kGroup,
              "3.0.0", "O(1)", "Marks this connection as reading from replicas."),
    LocalSpec("readwrite", 1, kOfConnection | kAnyTime, kAclConnection, SetReadOnly<false>, kGroup,
              "3.0.0", "O(1)", "Cancels READONLY."),
};

}  // namespace

std::span<const CommandSpec> ClusterCommands() { return kTable; }

}  // namespace metastore::server
