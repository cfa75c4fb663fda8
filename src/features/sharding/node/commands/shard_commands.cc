#include "features/sharding/node/commands/shard_commands.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/parse.h"
#include "client/socket.h"
#include "config/config.h"
#include "features/sharding/node/administration.h"
#include "features/sharding/node/claim.h"
#include "features/sharding/node/commands/recovery_commands.h"
#include "features/sharding/node/commands/shard_work.h"
#include "features/sharding/node/links/wire.h"
#include "features/sharding/node/moves/slot_sizes.h"
#include "features/sharding/node/options.h"
#include "features/sharding/node/report.h"
#include "features/sharding/state/directory_requests.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"
#include "resp/refusal.h"
#include "server/commands/admin_commands.h"
#include "server/commands/state_reply.h"
#include "server/dispatch/local_spec.h"
#include "server/routing/members.h"

namespace metastore::sharding {
namespace {

using commands::Args;
using commands::CommandSpec;

// SHARD SIZES replies after the slot in which it has measured this many keys.
constexpr uint64_t kKeysPerSizesReply = 100'000;

constexpr size_t kMaxProbedMembers = 64;
constexpr int64_t kProbeTimeoutMs = 3000;

Result<shards::ShardId> ParseShardId(std::string_view text) {
  uint64_t id = 0;
  if (!ParseUint64(text, &id) || id > UINT32_MAX) {
    return commands::errors::Custom("ERR a shard is named by its number, as in SHARD STATUS");
  }
  return static_cast<shards::ShardId>(id);
}

Status RunForOk(server::LocalContext& ctx, std::function<Status(Port&)> step) {
  return RunShardWork(ctx, [step = std::move(step)](Port& port, resp::Writer& reply) {
    Status status = step(port);
    if (status.ok()) reply.Ok();
    return status;
  });
}

Status RunForBulk(server::LocalContext& ctx, std::function<Result<std::string>(Port&)> step) {
  return RunShardWork(ctx, [step = std::move(step)](Port& port, resp::Writer& reply) {
    const Result<std::string> result = step(port);
    if (result.ok()) reply.Bulk(*result);
    return result.status();
  });
}

Status ShardStatusCommand(server::LocalContext& ctx, Args /*args*/, resp::Writer& reply) {
  const std::shared_ptr<const engine::View> view = ctx.NewView();
  server::ReplyFromState(ctx, reply,
                         [view, by_tls = ctx.session().identity.by_tls](resp::Writer& out) {
                           out.Bulk(Report::Of(*view).ToJson(by_tls));
                         });
  return Status::Ok();
}

Status ShardMapCommand(server::LocalContext& ctx, Args /*args*/, resp::Writer& reply) {
  const std::shared_ptr<const engine::View> view = ctx.NewView();
  server::ReplyFromState(ctx, reply, [view](resp::Writer& out) {
    const std::optional<shards::ShardMap> map = shards::ReadShardMap(*view);
    if (map) {
      out.Bulk(EncodeWithoutSecret(*map));
    } else {
      out.Null();
    }
  });
  return Status::Ok();
}

Status WriteSlotSizes(int first, Port& port, resp::Writer& reply) {
  const std::unique_ptr<engine::View> view = port.Peek();
  const engine::SlotStates* const states = engine::SlotStatesOf(*view);
  std::vector<uint64_t> numbers;
  int slot = first;
  for (uint64_t keys = 0; slot < kSlots && keys < kKeysPerSizesReply; ++slot) {
    if (states != nullptr && !engine::IsReadable(states->Of(slot))) continue;
    const SlotSize size = MeasureSlot(*view, slot);
    if (size.keys == 0) continue;
    numbers.insert(numbers.end(), {static_cast<uint64_t>(slot), size.keys, size.bytes});
    keys += size.keys;
  }
  reply.Array(2);
  reply.Integer(slot % kSlots);
  reply.Array(numbers.size());
  for (const uint64_t number : numbers) reply.Integer(static_cast<int64_t>(number));
  return Status::Ok();
}

Status ShardSizes(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  const Result<int> first = server::ParseSlot(args[2]);
  RETURN_IF_ERROR(first.status());
  return RunShardWork(ctx, std::bind_front(WriteSlotSizes, *first));
}

Status ShardMove(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  const Result<shards::ShardId> to = ParseShardId(args[2]);
  RETURN_IF_ERROR(to.status());
  const Result<SlotSet> slots = ParseSlotRanges(args.subspan(3));
  RETURN_IF_ERROR(slots.status());
  return RunForOk(
      ctx, [to = *to, slots = *slots](Port& port) { return OrderMove(port, slots, to).status(); });
}

Status ShardCancel(server::LocalContext& ctx, Args /*args*/, resp::Writer& /*reply*/) {
  return RunForOk(ctx, [](Port& port) { return CancelOrders(port, kAllOrders); });
}

Status ShardCandidate(server::LocalContext& ctx, Args /*args*/, resp::Writer& /*reply*/) {
  return RunForBulk(ctx, DescribeCandidate);
}

Status ShardRegister(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  // The tool asks every member first, unless it may not run INFO.
  if (ctx.replica().Info().version_is_held) {
    return commands::errors::Custom("ERR the version is held; set hold-version no");
  }
  return RunForBulk(ctx, [candidate = std::string(args[2])](Port& port) {
    return RegisterShard(port, candidate);
  });
}

Status ShardJoin(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  return RunForOk(ctx, [map = std::string(args[2])](Port& port) { return JoinCluster(port, map); });
}

Status ShardMeet(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  return RunForOk(ctx, [map = std::string(args[2])](Port& port) { return MeetShard(port, map); });
}

Status ShardSecret(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  if (args.size() == 2) return RunForBulk(ctx, ReadLinkSecret);
  if (args.size() != 4) return Status(Code::kSyntax);
  return RunForBulk(ctx, [request = fmt::format("{} {}", args[2], args[3])](Port& port) {
    return ChangeLinkSecret(port, request);
  });
}

Status ShardProbe(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  const std::optional<replica::Topology> group = replica::DecodeTopology(args[2]);
  if (!group || group->nodes.size() > kMaxProbedMembers) return Status(Code::kSyntax);
  client::Endpoint defaults = ShardLinkDefaults(*ctx.config().settings());
  defaults.timeout_ms = kProbeTimeoutMs;
  return RunForOk(ctx, [members = server::MemberEndpoints(*group, defaults)](Port& port) {
    Status first_failure;
    for (const client::Endpoint& member : members) {
      const Status connected = client::Socket(member, [&port] { return !port.Leads(); }).Connect();
      if (connected.ok()) return Status::Ok();
      if (first_failure.ok()) first_failure = shards::Refusal(connected.message());
    }
    return first_failure;
  });
}

template <Status (*Step)(Port&, shards::ShardId)>
Status ChangeShard(server::LocalContext& ctx, Args args, resp::Writer& /*reply*/) {
  const Result<shards::ShardId> id = ParseShardId(args[2]);
  RETURN_IF_ERROR(id.status());
  return RunForOk(ctx, [id = *id](Port& port) { return Step(port, id); });
}

Status ShardLink(server::LocalContext& ctx, Args args, resp::Writer& reply) {
  Service* const service = ctx.server().Find<Service>();
  std::shared_ptr<const shards::ShardMap> map;
  if (service != nullptr) map = shards::PublishedOf(ctx.replica().interest()).map();
  if (service != nullptr && map == nullptr && args[2].size() == replica::kNodeNameSize) {
    service->Post([name = std::string(args[2])](Port& port) { RecallCluster(port, name); });
  }
  if (service != nullptr && map == nullptr && ObeyClaim(ctx, args[2])) return Status::Ok();
  RETURN_IF_ERROR(CheckLinkToken(map.get(), args[1], args[2]));
  int64_t deadline_ms = INT64_MAX;
  if (args.size() > 5 || (args.size() == 5 && !ParseInt64(args[4], &deadline_ms))) {
    return Status(Code::kSyntax);
  }
  const int64_t now_ms = ctx.server().clock().BootNs() / 1'000'000;
  if (now_ms > deadline_ms)
    return resp::Refusal{resp::Cause::kClusterDown, "the write arrived too late"}.ToStatus();
  ctx.session().login.is_shard = true;
  ctx.session().no_evict = true;
  if (args.size() == 3) {
    reply.BulkInteger(now_ms);
    return Status::Ok();
  }
  // A forwarded HTTP write needs room in the log, so its message must not take that room.
  if (!AsLogMessage(args[3])) ctx.session().usage.argument_bytes = 0;
  // The request is made before the handler's arguments go away.
  ctx.AnswerBeforeNext(
      [service, message = args[3]](replica::Replica&, replica::Lane lane, uint64_t ticket) {
        service->Receive(message, lane, ticket);
      },
      server::WaitsFor::kRoomInLog);
  return Status::Ok();
}

bool IsAfterSubcommand(Args /*args*/, size_t i) { return i > 1; }

constexpr CommandSpec ShardRow(commands::Signature signature, int arity, uint32_t flags,
                               commands::LocalHandler handler, std::string_view summary,
                               std::string_view complexity = "O(N) in the number of shards.") {
  return server::LocalSpec(signature, arity, flags | commands::kNoscript, 0, handler, "cluster",
                           "0.1.0", complexity, summary)
      .Since(engine::kSharding);
}

constexpr uint32_t kChangesShards =
    commands::kAdmin | commands::kNeedsCluster | commands::kNoMulti | commands::kAfterReplies;

constexpr CommandSpec kShardSubcommands[] = {
    ShardRow("activate shard:integer", 3, kChangesShards, ChangeShard<ActivateShard>,
             "Lets a shard that has joined take slots; a step of `metaStore shard add`.")
        .With(commands::Trait::kAudited),
    ShardRow("cancel", 2, kChangesShards, ShardCancel,
             "Cancels all pending moves of slots, and keeps the shards that were leaving.")
        .With(commands::Trait::kAudited),
    ShardRow("candidate", 2, kChangesShards, ShardCandidate,
             "Checks that this group can become a shard; a step of `metaStore shard add`."),
    ShardRow("giveup shard:integer", 3, kChangesShards, ChangeShard<GiveUpShard>,
             "Removes a lost shard; a step of `metaStore shard remove --accept-loss`.")
        .With(commands::Trait::kAudited),
    server::HelpSpec("cluster", "0.1.0").Since(engine::kSharding),
    ShardRow("join map", 3, kChangesShards, ShardJoin,
             "Makes this empty group a shard; a step of `metaStore shard add`.")
        .With(commands::Trait::kAudited)
        .Redacts(IsAfterSubcommand),
    ShardRow("leave shard:integer", 3, kChangesShards, ChangeShard<LetShardLeave>,
             "Stops a shard from taking slots; a step of `metaStore shard remove`.")
        .With(commands::Trait::kAudited),
    ShardRow("map", 2, server::kAnyTime, ShardMapCommand,
             "Returns the encoded shard map for the command-line tools, or null."),
    ShardRow("meet map", 3, kChangesShards, ShardMeet,
             "Learns another shard's addresses from its map, and connects to it."),
    ShardRow("move shard:integer range(first:integer last:integer)...", -5, kChangesShards,
             ShardMove, "Starts moving slots to a shard, and returns before they have moved.")
        .With(commands::Trait::kAudited),
    ShardRow("probe members", 3, kChangesShards, ShardProbe,
             "Checks that this node can connect to a group; a step of `metaStore shard add`."),
    ShardRow("recover step [argument...]", -3, kChangesShards, ShardRecover,
             "Returns restored shards to service; a step of `metaStore shard attach`.")
        .With(commands::Trait::kAudited)
        .Redacts(IsAfterSubcommand),
    ShardRow("register candidate", 3, kChangesShards, ShardRegister,
             "Lists a group as a joining shard; a step of `metaStore shard add`.")
        .With(commands::Trait::kAudited),
    ShardRow("remove shard:integer", 3, kChangesShards, ChangeShard<RemoveShard>,
             "Removes a leaving shard that has no slots; a step of `metaStore shard remove`.")
        .With(commands::Trait::kAudited),
    ShardRow("secret [change(step secret)]", -2, kChangesShards, ShardSecret,
             "Returns or changes the link secret; a step of `metaStore rotate link-secret`.")
        .With(commands::Trait::kAudited)
        .Redacts(IsAfterSubcommand),
    ShardRow("sizes cursor:integer", 3, commands::kAdmin | commands::kNoMulti, ShardSizes,
             "Returns the next cursor, and the number, keys and bytes of some of this shard's "
             "slots.",
             "O(N) in the keys of those slots."),
    ShardRow("status", 2, server::kAnyTime, ShardStatusCommand,
             "Describes the shards and this shard's moves in JSON."),
};

constexpr CommandSpec kShardTable[] = {
    server::ContainerSpec("shard", "cluster", "0.1.0", "Manages shards.", kShardSubcommands)
        .Since(engine::kSharding),
    ShardRow("shardlink shard:integer token [message] [deadline:integer]", -3,
             server::kAnyTime | commands::kAdmin | commands::kNoMulti | commands::kSkipMonitor |
                 commands::kSkipSlowlog,
             ShardLink, "Carries a message of another shard; internal.", "Depends on the message.")
        .With(commands::Trait::kLinksShards)
        .Redacts(IsAfterSubcommand),
};

}  // namespace

std::span<const CommandSpec> ShardCommands() { return kShardTable; }

Result<SlotSet> ParseSlotRanges(Args args) {
  if (args.empty() || args.size() % 2 != 0) return Status(Code::kSyntax);
  SlotSet slots;
  for (size_t i = 0; i < args.size(); i += 2) {
    const Result<int> first = server::ParseSlot(args[i]);
    const Result<int> last = server::ParseSlot(args[i + 1]);
    RETURN_IF_ERROR(first.status());
    RETURN_IF_ERROR(last.status());
    if (*first > *last) {
      return commands::errors::Custom(fmt::format(
          "ERR start slot number {} is greater than end slot number {}", *first, *last));
    }
    slots.Add(*first, *last);
  }
  return slots;
}

}  // namespace metastore::sharding
