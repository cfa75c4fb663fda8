// SENTINEL: every node answers like a Sentinel that watches this cluster as its one master, so that
// clients which look for the master there find the leader. Any name of a master is this one's.
#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "config/config.h"
#include "features/discovery/node/commands.h"
#include "raft/membership.h"
#include "replica/catch_up.h"
#include "server/dispatch/local_spec.h"
#include "server/node/topology.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

// A member that was heard so lately can be reached: they all speak to each other every second.
constexpr int64_t kHeardMs = 2500;
constexpr int64_t kJustNowNs = 500'000'000;
// Sentinel's default; an election takes less than two seconds as a rule.
constexpr int64_t kFailoverTimeoutMs = 180'000;

struct Source {
  replica::ReplicaInfo info;
  ClusterView view;
  int64_t election_timeout_ms = 0;
  int64_t uptime_ms = 0;
  raft::NodeId leader = raft::kNoNode;  // the last one known
  bool leads = false;                   // it does, as far as this node knows
};

Source Look(LocalContext& ctx) {
  Source source;
  source.info = ctx.replica().Info();
  source.view = ViewCluster(source.info, SlotsMode::kLeader, ctx.session().identity.by_tls);
  source.election_timeout_ms = ctx.config().settings()->election_timeout_ms;
  source.uptime_ms = ctx.now_ms() - ctx.server().start_wall_ms();
  source.leads = source.info.leader != raft::kNoNode;
  source.leader = source.leads ? source.info.leader : source.view.leader;
  return source;
}

// A majority of the voters.
size_t Quorum(const Source& source) {
  return source.info.cluster->membership.voters.size() / 2 + 1;
}

// Pairs of texts, whose number is known at their end.
class Fields {
 public:
  explicit Fields(Writer& reply) : reply_(reply), at_(reply.Position()) {}
  ~Fields() { reply_.MapAt(at_, count_); }
  void Add(std::string_view name, std::string_view value) {
    reply_.Bulk(name);
    reply_.Bulk(value);
    ++count_;
  }
  void Add(std::string_view name, int64_t value) { Add(name, std::to_string(value)); }

 private:
  Writer& reply_;
  const size_t at_;
  size_t count_ = 0;
};

// What Sentinel tells of every instance that it watches.
void AddInstance(const Source& source, const NodeView& node, std::string_view name,
                 std::string_view flags, Fields* fields) {
  const int64_t silent_ms = std::max<int64_t>(0, node.last_contact_ms);
  fields->Add("name", name);
  fields->Add("ip", node.host);
  fields->Add("port", node.port);
  fields->Add("runid", node.name);
  fields->Add("flags", flags);
  fields->Add("link-pending-commands", 0);
  fields->Add("link-refcount", 1);
  fields->Add("last-ping-sent", 0);
  fields->Add("last-ok-ping-reply", silent_ms);
  fields->Add("last-ping-reply", silent_ms);
  if (node.down) fields->Add("s-down-time", silent_ms);
  fields->Add("down-after-milliseconds", source.election_timeout_ms);
}

void AddRole(const Source& source, const NodeView& node, std::string_view role, Fields* fields) {
  fields->Add("info-refresh", std::max<int64_t>(0, node.last_contact_ms));
  fields->Add("role-reported", role);
  fields->Add("role-reported-time", source.uptime_ms);
}

void WriteMaster(const Source& source, std::string_view name, Writer& reply) {
  const NodeView& node = *source.view.Find(source.leader);
  const size_t others = source.view.nodes.size() - 1;
  Fields fields(reply);
  AddInstance(source, node, name, source.leads ? "master" : "s_down,o_down,master", &fields);
  AddRole(source, node, "master", &fields);
  fields.Add("config-epoch", static_cast<int64_t>(source.view.epoch));
  fields.Add("num-slaves", static_cast<int64_t>(others));
  fields.Add("num-other-sentinels", static_cast<int64_t>(others));
  fields.Add("quorum", static_cast<int64_t>(Quorum(source)));
  fields.Add("failover-timeout", kFailoverTimeoutMs);
  fields.Add("parallel-syncs", 1);
}

void WriteReplica(const Source& source, const NodeView& node, Writer& reply) {
  const NodeView* leader = source.view.Find(source.leader);
  Fields fields(reply);
  AddInstance(source, node, node.host + ':' + std::to_string(node.port),
              node.down ? "s_down,slave,disconnected" : "slave", &fields);
  AddRole(source, node, "slave", &fields);
  const bool linked = source.leads && !node.down;
  fields.Add("master-link-down-time", linked ? 0 : std::max<int64_t>(0, node.last_contact_ms));
  fields.Add("master-link-status", linked ? "ok" : "err");
  fields.Add("master-host", leader != nullptr ? leader->host : "?");
  fields.Add("master-port", leader != nullptr ? leader->port : 0);
  fields.Add("slave-priority", int64_t{node.placement.priority});
  fields.Add("slave-repl-offset",
             static_cast<int64_t>(node.self ? source.info.applied_index : node.match_index));
  fields.Add("replica-announced", 1);
}

void WriteSentinel(const Source& source, const NodeView& node, Writer& reply) {
  Fields fields(reply);
  AddInstance(source, node, node.name, node.down ? "s_down,sentinel" : "sentinel", &fields);
  fields.Add("last-hello-message", std::max<int64_t>(0, node.last_contact_ms));
  fields.Add("voted-leader", "?");
  fields.Add("voted-leader-epoch", 0);
}

// Call this before looking the leader up, so that a later change is announced under the name.
void RememberName(LocalContext& ctx, std::string_view name) {
  ctx.replica().interest().sentinels().Ask(name);
}

// None before the first leader has told its address.
bool HasMaster(const Source& source) { return source.view.Find(source.leader) != nullptr; }
Status NoMaster() { return errors::Custom("ERR No such master with that name"); }

Status Masters(LocalContext& ctx, Args, Writer& reply) {
  RememberName(ctx, ctx.config().settings()->sentinel_master_name);
  const Source source = Look(ctx);
  reply.Array(HasMaster(source) ? 1 : 0);
  if (HasMaster(source)) {
    WriteMaster(source, ctx.config().settings()->sentinel_master_name, reply);
  }
  return Status::Ok();
}

Status Master(LocalContext& ctx, Args args, Writer& reply) {
  RememberName(ctx, args[2]);
  const Source source = Look(ctx);
  if (!HasMaster(source)) return NoMaster();
  WriteMaster(source, args[2], reply);
  return Status::Ok();
}

// SENTINEL REPLICAS and its older name, SENTINEL SLAVES.
Status Replicas(LocalContext& ctx, Args args, Writer& reply) {
  RememberName(ctx, args[2]);
  const Source source = Look(ctx);
  if (!HasMaster(source)) return NoMaster();
  const std::vector<NodeView> replicas = ReplicasOf(source.view, source.leader);
  reply.Array(replicas.size());
  for (const NodeView& node : replicas) WriteReplica(source, node, reply);
  return Status::Ok();
}

Status Sentinels(LocalContext& ctx, Args args, Writer& reply) {
  RememberName(ctx, args[2]);
  const Source source = Look(ctx);
  if (!HasMaster(source)) return NoMaster();
  std::vector<NodeView> others = ReplicasOf(source.view, source.info.id);
  if (ctx.session().identity.by_sentinel_port()) {
    // This client may accept only an address that identifies as a Sentinel.
    for (NodeView& node : others) node.port = ctx.replica().interest().sentinels().PortOf(node.id);
    std::erase_if(others, [](const NodeView& node) { return node.port == 0; });
  }
  reply.Array(others.size());
  for (const NodeView& node : others) WriteSentinel(source, node, reply);
  return Status::Ok();
}

// Whether the other members may long since have another leader than the one in this node's log.
bool IsOutOfTouch(LocalContext& ctx, const replica::ReplicaInfo& info) {
  if (info.leader == info.cluster->topology.leader && info.leader != raft::kNoNode) return false;
  const int64_t cut_off_ns = ctx.replica().intake().cut_off_ns;
  return replica::IsFarBehind(info) || ctx.server().was_cut_off ||
         (cut_off_ns != 0 && ctx.server().clock().BootNs() - cut_off_ns < kJustNowNs);
}

// During an election this is still the last leader, as with Sentinel, and the client hears of the
// next. Lettuce and Redisson take null to mean that no Sentinel knows the name, so a node that is
// out of touch answers with an error, after which they ask the next one.
Status GetMasterAddress(LocalContext& ctx, Args args, Writer& reply) {
  RememberName(ctx, args[2]);
  const replica::ReplicaInfo info = ctx.replica().Info();
  const std::optional<ClientAddress> address =
      AddressOf(info, info.cluster->topology.leader, ctx.session().identity.by_tls);
  const bool is_out_of_touch = IsOutOfTouch(ctx, info);
  if (is_out_of_touch && !ctx.session().identity.Has(server::Quirk::kNeedsNullMaster, args[0])) {
    return errors::Custom("IDONTKNOW this node is cut off or catching up; ask another node");
  }
  if (!address || is_out_of_touch) {
    reply.NullArray();
    return Status::Ok();
  }
  reply.Array(2);
  reply.Bulk(address->host);
  reply.BulkInteger(address->port);
  return Status::Ok();
}

Status CheckQuorum(LocalContext& ctx, Args, Writer& reply) {
  const Source source = Look(ctx);
  if (!HasMaster(source)) return NoMaster();
  const raft::Membership& membership = source.info.cluster->membership;
  size_t usable = 0;
  for (const NodeView& node : source.view.nodes) {
    if (!raft::IsVoter(membership, node.id)) continue;
    usable += node.last_contact_ms >= 0 && node.last_contact_ms <= kHeardMs;
  }
  const std::string count = std::to_string(usable);
  if (usable < Quorum(source)) {
    return errors::Custom("NOQUORUM " + count +
                          " usable Sentinels. Not enough available Sentinels to reach the "
                          "specified quorum for this master. Not enough available Sentinels to "
                          "reach the majority and authorize a failover");
  }
  reply.SimpleString("OK " + count +
                     " usable Sentinels. Quorum and failover authorization can be reached");
  return Status::Ok();
}

Status MyId(LocalContext& ctx, Args, Writer& reply) {
  reply.Bulk(ctx.replica().Info().name);
  return Status::Ok();
}

// To whichever follower holds most of the log.
Status Failover(LocalContext& ctx, Args, Writer&) {
  replica::MembershipChange change;
  change.transfer = raft::kNoNode;
  ctx.ChangeMembership(std::move(change));
  return Status::Ok();
}

constexpr std::string_view kGroup = "sentinel";
constexpr std::string_view kPerNode = "O(N) in the cluster's size.";

constexpr CommandSpec LookupSpec(commands::Signature signature, int arity, commands::LocalHandler handler,
 std::string_view since, std::string_view complexity, std::string_view summary) {
  return LocalSpec(signature, arity, kAdmin, 0, handler, kGroup, since, complexity, summary).With(Trait::kLookup);
}

constexpr CommandSpec kSubcommands[] = {
    LookupSpec("ckquorum master-name", 3, CheckQuorum, "2.8.4", kPerNode,
              "Reports whether this node can reach a majority."),
    LocalSpec("failover master-name", 3, kAdmin | kNoMulti, 0, Failover, kGroup, "2.8.4", "O(1)",
              "Transfers leadership to another node.")
        .With(commands::Trait::kAudited)
        .With(Trait::kMovesLeader),
    LookupSpec("get-master-addr-by-name master-name", 3, GetMasterAddress,
              "2.8.4", "O(1)", "Returns the leader's address."),
    LookupSpec("get-primary-addr-by-name primary-name", 3, GetMasterAddress,
              "8.0.0", "O(1)", "Returns the leader's address.")
        .Since(engine::kCurrentRedis),
    HelpSpec(kGroup, "6.2.0").With(Trait::kLookup),
    LookupSpec("master master-name", 3, Master, "2.8.4", "O(1)",
              "Returns the leader's address and state."),
    LookupSpec("masters", 2, Masters, "2.8.4", "O(1)",
              "Lists the leader under the name set by sentinel-master-name."),
    LookupSpec("myid", 2, MyId, "6.2.0", "O(1)",
              "Returns this node's 40-character ID."),
    LookupSpec("primaries", 2, Masters, "8.0.0", "O(1)",
              "Lists the leader under the name set by sentinel-master-name.")
        .Since(engine::kCurrentRedis),
    LookupSpec("primary primary-name", 3, Master, "8.0.0", "O(1)",
              "Returns the leader's address and state.")
        .Since(engine::kCurrentRedis),
    LookupSpec("replicas master-name", 3, Replicas, "5.0.0", kPerNode,
              "Lists the followers with their addresses and state."),
    LookupSpec("sentinels master-name", 3, Sentinels, "2.8.4", kPerNode,
              "Lists the other nodes, each of which also acts as a Sentinel."),
    LookupSpec("slaves master-name", 3, Replicas, "2.8.0", kPerNode,
              "Lists the followers with their addresses and state."),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("sentinel", kGroup, "2.8.4", "Lets Sentinel clients discover the leader.",
                  kSubcommands)
        .With(commands::Trait::kNeedsOneGroup),
};

}  // namespace

std::span<const CommandSpec> SentinelCommands() { return kTable; }

}  // namespace metastore::server
