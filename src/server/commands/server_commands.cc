// Commands about the server: CONFIG, INFO, ROLE, SHUTDOWN, MEMORY, DEBUG and so on. Those that
// Redis has for things that are otherwise here (SAVE, MEMORY) answer what is true of this server in
// the form that tools read.
#include <fmt/ranges.h>
#include <spdlog/fmt/fmt.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "base/log.h"
#include "base/memory.h"
#include "base/parse.h"
#include "base/queue_bytes.h"
#include "base/version.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/rows.h"
#include "commands/debug_replies.h"
#include "commands/script_locals.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "server/commands/admin_commands.h"
#include "server/commands/config_commands.h"
#include "server/commands/state_reply.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"
#include "server/dispatch/permissions.h"
#include "server/node/announced_modules.h"
#include "server/node/announced_role.h"
#include "server/node/disk_readers.h"
#include "server/node/topology.h"
#include "server/report/data_estimates.h"
#include "server/report/info.h"
#include "server/report/overview.h"
#include "types/core/key_uses.h"
#include "types/core/keyspace.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"
#include "types/core/lookups.h"
#include "types/inspect.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

// Of a spread collection, where nothing else is asked for.
constexpr int64_t kSampledRows = 5;

Status Syntax() { return Status(Code::kSyntax); }
Status Error(std::string_view line) { return errors::Custom(line); }

// --- CONFIG --------------------------------------------------------------------------------------

Status ConfigResetStat(LocalContext& ctx, Args, Writer& reply) {
  ctx.server().ResetStats();
  reply.Ok();
  return Status::Ok();
}

// --- INFO, TIME, ROLE ----------------------------------------------------------------------------

Status Info(LocalContext& ctx, Args args, Writer& reply) {
  Session& session = ctx.session();
  // Libraries and monitors that send any other INFO do not choose a node by it.
  if (args.size() == 2 && EqualsIgnoreCase(args[1], "replication")) {
    NoteRoleQuestion(ctx.server(), &session);
  }
  ReplyFromState(
      ctx, reply,
      [server = &ctx.server(), names = std::vector<std::string>(args.begin() + 1, args.end()),
       by_tls = session.identity.by_tls, port = session.identity.port](Writer& out) {
        const std::vector<std::string_view> sections(names.begin(), names.end());
        out.Verbatim(InfoText(*server, sections, by_tls, port));
      });
  return Status::Ok();
}

Status Time(LocalContext& ctx, Args, Writer& reply) {
  const int64_t now_ms = ctx.now_ms();
  reply.Array(2);
  reply.BulkInteger(now_ms / 1000);
  reply.BulkInteger(now_ms % 1000 * 1000);
  return Status::Ok();
}

// Offsets are log indexes.
Status Role(LocalContext& ctx, Args, Writer& reply) {
  NoteRoleQuestion(ctx.server(), &ctx.session());
  const replica::ReplicaInfo info = ctx.replica().Info();
  const bool by_tls = ctx.session().identity.by_tls;
  const AnnouncedRole role = AnnouncedRoleOf(info, ctx.server(), ctx.session().identity.port);
  if (role == AnnouncedRole::kSentinel) {
    reply.Array(2);
    reply.Bulk("sentinel");
    reply.Array(1);
    reply.Bulk(ctx.config().settings()->sentinel_master_name);
    return Status::Ok();
  }
  if (role == AnnouncedRole::kMaster) {
    const std::vector<NodeView> replicas = ConnectedReplicas(info, by_tls);
    reply.Array(3);
    reply.Bulk("master");
    reply.Integer(static_cast<int64_t>(info.commit_index));
    reply.Array(replicas.size());
    for (const NodeView& node : replicas) {
      reply.Array(3);
      reply.Bulk(node.host);
      reply.BulkInteger(node.port);
      reply.BulkInteger(static_cast<int64_t>(node.match_index));
    }
    return Status::Ok();
  }
  const std::optional<ClientAddress> leader = AddressOf(info, info.leader, by_tls);
  reply.Array(5);
  reply.Bulk("slave");
  reply.Bulk(leader ? leader->host : "?");
  reply.Integer(leader ? leader->port : 0);
  reply.Bulk(leader ? "connected" : "connect");
  reply.Integer(static_cast<int64_t>(info.applied_index));
  return Status::Ok();
}

// --- saving and stopping -------------------------------------------------------------------------

// There is nothing to rewrite: the log gives its space back by itself.
Status BgRewriteAof(LocalContext&, Args, Writer& reply) {
  reply.SimpleString("Background append only file rewriting started");
  return Status::Ok();
}

// Whether a majority of the voters would remain, as far as this node can tell.
bool QuorumSurvives(const replica::ReplicaInfo& info) {
  if (info.learner) return true;
  const ClusterView view = ViewCluster(info, SlotsMode::kEven, /*by_tls=*/false);
  const auto& voters = info.cluster->membership.voters;
  const auto others = std::ranges::count_if(voters, [&](raft::NodeId id) {
    const NodeView* node = view.Find(id);
    return node != nullptr && !node->self && !node->down && node->linked_since_ms > 0;
  });
  return !info.joint && others > std::ssize(voters) / 2;
}

// SAVE, NOSAVE, NOW and FAILOVER make no difference: nothing is unsaved, and a leader always
// transfers leadership. There is no reply; the connection closes with the process.
Status Shutdown(LocalContext& ctx, Args args, Writer&) {
  bool save = false, no_save = false, abort = false, safe = false, force = false;
  for (std::string_view arg : args.subspan(1)) {
    if (EqualsIgnoreCase(arg, "NOSAVE")) {
      no_save = true;
    } else if (EqualsIgnoreCase(arg, "SAVE")) {
      save = true;
    } else if (EqualsIgnoreCase(arg, "ABORT")) {
      abort = true;
    } else if (EqualsIgnoreCase(arg, "SAFE")) {
      safe = true;
    } else if (EqualsIgnoreCase(arg, "FORCE")) {
      force = true;
    } else if (!EqualsIgnoreCase(arg, "NOW") && !EqualsIgnoreCase(arg, "FAILOVER")) {
      return Syntax();
    }
  }
  if ((save && no_save) || (abort && args.size() > 2)) return Syntax();
  if (abort) return Error("ERR No shutdown in progress.");
  const replica::ReplicaInfo info = ctx.replica().Info();
  const bool standalone = info.peers.empty() && !ctx.server().settings()->cluster_enabled;
  if (safe && !force && !standalone && !QuorumSurvives(info)) {
    log::warn(
        "SHUTDOWN SAFE refused: no majority would remain; start the other voters or add FORCE");
    return Error("ERR Errors trying to SHUTDOWN. Check logs.");
  }
  ctx.server().RequestShutdown();
  return Status::Ok();
}

// Once more it has no effect, and no reply, as in Redis.
Status Monitor(LocalContext& ctx, Args, Writer& reply) {
  if (ctx.in_transaction()) return Error("ERR MONITOR isn't allowed for DENY BLOCKING client");
  if (ctx.session().listening.monitor) return Status::Ok();
  ctx.session().listening.monitor = true;
  ctx.server().monitors().Add(ctx.session().id());
  reply.Ok();
  return Status::Ok();
}

// --- DEBUG ---------------------------------------------------------------------------------------

// What looks at data waits for it as other reads do.
bool IsDebugRead(Args args) {
  return (EqualsIgnoreCase(args[1], "OBJECT") && args.size() == 3) ||
         (EqualsIgnoreCase(args[1], "DIGEST") && args.size() == 2) ||
         EqualsIgnoreCase(args[1], "DIGEST-VALUE");
}

std::string Hex(const types::DataDigest& digest) {
  return fmt::format("{:02x}", fmt::join(digest, ""));
}

// In the shape that tools take apart. The address is the modification index, the length what is
// stored.
Status DebugObject(ReadContext& ctx, std::string_view key, Writer& reply) {
  const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), key);
  if (!record) return Status(Code::kNoSuchKey);
  const uint64_t bytes = types::StoredBytes(ctx.view(), key, *record, kSampledRows);
  constexpr int64_t kClockPeriod = 1 << 24;
  const std::string meta_key = types::MetaKey(types::PrefixOf(ctx.view(), ctx.db()), key);
  const int64_t idle_s = types::UseRecorder::UsageOf(meta_key).certain_idle_ms / 1000;
  reply.SimpleString(fmt::format(
      "Value at:0x{:x} refcount:1 encoding:{} serializedlength:{} lru:{} lru_seconds_idle:{}",
      record->header().version, types::EncodingName(*record, ctx.encoding_limits()), bytes,
      (ctx.now_ms() / 1000 - idle_s) % kClockPeriod, idle_s));
  return Status::Ok();
}

Status DebugRead(ReadContext& ctx, Args args, Writer& reply) {
  if (EqualsIgnoreCase(args[1], "OBJECT")) return DebugObject(ctx, args[2], reply);
  if (EqualsIgnoreCase(args[1], "DIGEST")) {
    reply.SimpleString(Hex(types::DigestOfAll(ctx.view())));
    return Status::Ok();
  }
  reply.Array(args.size() - 2);
  for (std::string_view key : args.subspan(2)) {
    const std::optional<types::Record> record = types::Find(ctx.view(), ctx.db(), key);
    reply.SimpleString(Hex(record ? types::DigestOfValue(ctx.view(), ctx.db(), key, *record)
                                  : types::DataDigest()));
  }
  return Status::Ok();
}

constexpr CommandSpec Action(Signature signature, std::string_view summary) {
  return LocalSpec(signature, 0, 0, 0, nullptr, {}, {}, {}, summary);
}

// Only DEBUG HELP reads these. As subcommands they would be visible to COMMAND and to ACL rules.
constexpr CommandSpec kDebugActions[] = {
    Action("digest", "Returns one checksum over all keys and values, for comparing servers."),
    Action("digest-value [key...]", "Returns a checksum of each given key's value."),
    Action("error text", "Replies with the text as an error."),
    Action("help", "Lists the subcommands with their syntax."),
    Action("object key", "Returns a key's encoding, stored size and idle time."),
    Action("protocol type",
           "Returns a sample of a RESP type, such as double, map, attrib or push."),
    Action("reload [MERGE] [NOFLUSH] [NOSAVE]",
           "Flushes this node's data to disk and empties its caches."),
    Action("set-active-expire enabled(0|1)",
           "Turns the background deletion of expired keys off (0) or on (1)."),
    Action("sleep seconds", "Blocks this connection's event loop; the time may have a fraction."),
};

Status Debug(LocalContext& ctx, Args args, Writer& reply) {
  if (IsDebugReply(args)) return WriteDebugReply(args, reply, /*in_script=*/ctx.in_transaction());
  if (args.size() == 2 && EqualsIgnoreCase(args[1], "HELP")) {
    return WriteHelpOf("debug", kDebugActions, reply);
  }
  if (EqualsIgnoreCase(args[1], "RELOAD")) {
    for (std::string_view option : args.subspan(2)) {
      if (!EqualsIgnoreCase(option, "MERGE") && !EqualsIgnoreCase(option, "NOFLUSH") &&
          !EqualsIgnoreCase(option, "NOSAVE")) {
        return Error("ERR DEBUG RELOAD only supports the MERGE, NOFLUSH and NOSAVE options.");
      }
    }
    if (ctx.in_transaction()) {
      ctx.replica().SubmitReload(replica::kNoLane, /*ticket=*/0);
      reply.Ok();
      return Status::Ok();
    }
    ctx.AnswerBeforeNext([](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
      replica.SubmitReload(lane, ticket);
    });
    return Status::Ok();
  }
  if (args.size() != 3) return errors::BadSubcommand("DEBUG", args[1]);
  if (EqualsIgnoreCase(args[1], "SLEEP")) {
    // As Redis reads it: what is no number is 0. It stops the loop of this client only.
    const double seconds = std::strtod(std::string(args[2]).c_str(), nullptr);
    constexpr double kMaxSeconds = 3600;
    if (seconds > 0) {
      std::this_thread::sleep_for(std::chrono::duration<double>(std::min(seconds, kMaxSeconds)));
    }
  } else if (EqualsIgnoreCase(args[1], "SET-DISABLE-DENY-SCRIPTS")) {
    // Test suites send it before their scripts call DEBUG PROTOCOL, which needs no switch here.
  } else if (EqualsIgnoreCase(args[1], "SET-ACTIVE-EXPIRE")) {
    ctx.replica().ChangeOptions({.active_expire = args[2] != "0"});
  } else {
    return errors::BadSubcommand("DEBUG", args[1]);
  }
  reply.Ok();
  return Status::Ok();
}

// --- MEMORY --------------------------------------------------------------------------------------

Status MemoryDoctor(LocalContext&, Args, Writer& reply) {
  reply.Verbatim(
      "Data lives on disk. The option node-memory bounds the memory of this node, and its caches "
      "take what is free of that. MEMORY STATS shows where the memory is.\n");
  return Status::Ok();
}

Status MemoryMallocStats(LocalContext&, Args, Writer& reply) {
  const MemoryInfo memory = ReadMemoryInfo();
  reply.Verbatim(fmt::format("{}\nallocated: {}\nactive: {}\nresident: {}\n", AllocatorName(),
                             memory.allocated_bytes, memory.active_bytes, memory.resident_bytes));
  return Status::Ok();
}

Status MemoryPurge(LocalContext&, Args, Writer& reply) {
  PurgeMemory();
  reply.Ok();
  return Status::Ok();
}

void WriteMemoryStats(Server* server, Writer& reply) {
  replica::Replica& replica = server->replica();
  Overview overview = CollectOverview(*server);
  const MemoryInfo& memory = overview.memory();
  std::unique_ptr<engine::View> view = replica.NewView();
  uint64_t keys = 0;
  for (const engine::KeyCounts& counts : overview.databases) keys += counts.keys;
  // As in Redis, this includes what idle clients hold.
  uint64_t& clients =
      std::ranges::find(overview.report.memory, "clients.normal", &MemoryPart::name)->bytes = 0;
  server->clients().VisitAll([&clients](const Session& c) { clients += c.total_memory(); });
  const uint64_t dataset = DatasetBytes(memory, overview.engine());
  const std::pair<std::string_view, int64_t> fields[] = {
      {"peak.allocated", memory.peak_resident_bytes},
      {"total.allocated", memory.allocated_bytes},
      {"startup.allocated", server->startup_memory_bytes()},
      {"replication.backlog", 0},
      {"clients.slaves", 0},
      {"cluster.links", 0},
      {"lua.caches", StoredScripts(*view).source_bytes},
      {"budget", MemoryTotal(*server->config().settings())},
      {"overhead.total", memory.allocated_bytes - dataset},
      {"keys.count", keys},
      {"keys.bytes-per-key", dataset / std::max<uint64_t>(1, keys)},
      {"dataset.bytes", dataset},
      {"allocator.allocated", memory.allocated_bytes},
      {"allocator.active", memory.active_bytes},
      {"allocator.resident", memory.resident_bytes},
      {"allocator-fragmentation.bytes", memory.active_bytes - memory.allocated_bytes},
      {"allocator-rss.bytes", memory.resident_bytes - memory.active_bytes},
      {"fragmentation.bytes", memory.resident_bytes - memory.allocated_bytes},
  };
  const auto ratio = [](uint64_t a, uint64_t b) {
    return static_cast<double>(a) / static_cast<double>(std::max<uint64_t>(1, b));
  };
  const std::pair<std::string_view, double> ratios[] = {
      {"dataset.percentage", 100 * ratio(dataset, memory.allocated_bytes)},
      {"peak.percentage", 100 * ratio(memory.resident_bytes, memory.peak_resident_bytes)},
      {"allocator-fragmentation.ratio", ratio(memory.active_bytes, memory.allocated_bytes)},
      {"allocator-rss.ratio", ratio(memory.resident_bytes, memory.active_bytes)},
      {"fragmentation", ratio(memory.resident_bytes, memory.allocated_bytes)},
  };
  reply.Map(std::size(fields) + overview.report.memory.size() + std::size(ratios));
  for (const auto& [name, value] : fields) WriteField(name, value, reply);
  for (const MemoryPart& part : overview.report.memory) {
    WriteField(part.name, static_cast<int64_t>(part.bytes), reply);
  }
  for (const auto& [name, value] : ratios) {
    reply.Bulk(name);
    reply.Double(value);
  }
}

Status MemoryStats(LocalContext& ctx, Args, Writer& reply) {
  ReplyFromState(ctx, reply, std::bind_front(WriteMemoryStats, &ctx.server()));
  return Status::Ok();
}

Status MemoryUsage(ReadContext& ctx, Args args, Writer& reply) {
  int64_t samples = kSampledRows;
  for (size_t i = 3; i < args.size(); i += 2) {
    if (!EqualsIgnoreCase(args[i], "SAMPLES") || i + 1 == args.size()) return Syntax();
    if (!ParseInt64(args[i + 1], &samples)) return Status(Code::kNotInteger);
    if (samples < 0) return Syntax();
  }
  const types::Lookups::Only uncounted({});  // as in Redis
  const std::optional<types::Record> record = types::Peek(ctx.view(), ctx.db(), args[2]);
  if (!record) {
    reply.Null();
    return Status::Ok();
  }
  const auto measure = ctx.Has(engine::kCurrentRedis) ? types::UsageBytes : types::StoredBytes;
  reply.Integer(
      static_cast<int64_t>(measure(ctx.view(), args[2], *record, static_cast<uint64_t>(samples))));
  return Status::Ok();
}

// --- the rest ------------------------------------------------------------------------------------

Status ModuleList(LocalContext&, Args, Writer& reply) {
  WriteModules(reply);
  return Status::Ok();
}

Status ModuleUnload(LocalContext&, Args args, Writer&) {
  for (const commands::Module& module : commands::Modules()) {
    if (module.name == args[2]) return Error("ERR Error unloading module: it is built in");
  }
  return Error("ERR Error unloading module: no such module with that name");
}

Status Lolwut(LocalContext&, Args, Writer& reply) {
  // A round of elections, seen from above.
  reply.Verbatim("   o---o\n    \\ /    metaStore " + std::string(kVersion) +
                 "\n     o     Redis ver. " + std::string(kRedisVersion) + "\n");
  return Status::Ok();
}

// --- the tables ----------------------------------------------------------------------------------

constexpr std::string_view kGroup = "server";
constexpr uint32_t kAdminFlags = kAdmin | kNoscript | kAnyTime;
constexpr uint32_t kSaveFlags = kAdmin | kNoscript | kNoAsyncLoading | kAfterReplies;
constexpr uint32_t kAdminFast = kNoscript | kAnyTime | kFast;

bool IsSecretOption(Args args, size_t i) {
  for (const std::string_view option :
       {"requirepass", "cluster-secret", "masterauth", "join-password", "sentinel-password",
        "tls-key-file-pass"}) {
    if (i > 2 && EqualsIgnoreCase(args[i - 1], option)) return true;
  }
  return false;
}

constexpr CommandSpec kConfigSubcommands[] = {
    LocalSpec("get parameter...", -3, kAdminFlags, 0, ConfigGet, kGroup, "2.0.0",
              "O(N) in the options given.",
              "Returns the options whose names match the glob patterns, with their values."),
    HelpSpec(kGroup, "5.0.0"),
    LocalSpec("resetstat", 2, kAdminFlags, 0, ConfigResetStat, kGroup, "2.0.0", "O(1)",
              "Zeroes the counters that INFO shows.")
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("rewrite", 2, kAdminFlags, 0, ConfigRewrite, kGroup, "2.8.0", "O(1)",
              "Saves the current option values in this node's configuration file.")
        .With(commands::Trait::kAudited)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
    LocalSpec("set data(parameter value)...", -4, kAdminFlags, 0, ConfigSet, kGroup, "2.0.0",
              "O(N) in the options given.",
              "Changes options of this node, or of the cluster on all nodes.")
        .With(Trait::kSetsOptions, Trait::kAudited)
        .Redacts(IsSecretOption)
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
};

constexpr CommandSpec DebugSpec() {
  CommandSpec spec =
      LocalSpec("debug", -2, kAdminFlags | kAfterReplies, 0, Debug, kGroup, "1.0.0",
                "That of the action.", "Runs a diagnostic or test action; DEBUG HELP lists them.");
  spec.handler.read = DebugRead;
  spec.handler.is_read = IsDebugRead;
  return spec;
}

constexpr CommandSpec kMemorySubcommands[] = {
    LocalSpec("doctor", 2, 0, 0, MemoryDoctor, kGroup, "4.0.0", "O(1)",
              "Lists the options that limit memory use.")
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special"),
    HelpSpec(kGroup, "4.0.0"),
    LocalSpec("malloc-stats", 2, 0, 0, MemoryMallocStats, kGroup, "4.0.0", "O(1)",
              "Returns the memory allocator's own report.")
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special"),
    LocalSpec("purge", 2, 0, 0, MemoryPurge, kGroup, "4.0.0",
              "O(N) in the free pages of the allocator.",
              "Releases free memory to the operating system.")
        .Tips("request_policy:all_shards response_policy:all_succeeded"),
    LocalSpec("stats", 2, 0, 0, MemoryStats, kGroup, "4.0.0", "O(1)",
              "Breaks down this node's memory use.")
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special"),
    RowMaker{0, kGroup}("usage key [SAMPLES count]", -3, kReadonly, MemoryUsage,
                        {kSecond, KeyAccess::kRO, 0}, "4.0.0", "O(N) in the number of samples.",
                        "Returns the logical size of a key, which counts toward maxmemory."),
};

constexpr CommandSpec kModuleSubcommands[] = {
    HelpSpec(kGroup, "5.0.0"),
    LocalSpec("list", 2, kAdmin | kNoscript, 0, ModuleList, kGroup, "4.0.0", "O(1)",
              "Lists the Redis modules whose commands are built in.")
        .Tips("nondeterministic_output_order"),
    LocalSpec("unload name", 3, kAdmin | kNoscript | kNoAsyncLoading, 0, ModuleUnload, kGroup,
              "4.0.0", "O(1)", "Always fails, because the modules are built in.")
        .Since(engine::kCurrentRedis),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("config", kGroup, "2.0.0", "Reads and changes options.", kConfigSubcommands),
    LocalSpec("info [section...]", -1, kAnyTime, kAclDangerous, Info, kGroup, "1.0.0", "O(1)",
              "Reports this node's state and counters, by section.")
        .With(Trait::kLookup)
        .InScripts(ScriptInfo, engine::kCurrentRedis)
        .Tips("nondeterministic_output request_policy:all_shards response_policy:special"),
    LocalSpec("time", 1, kAnyTime | kFast, 0, Time, kGroup, "2.6.0", "O(1)",
              "Reads this node's clock, as Unix seconds and microseconds.")
        .InScripts(ScriptTime)
        .Tips("nondeterministic_output"),
    LocalSpec("monitor", 1, kAdmin | kNoscript | kAnyTime | kAfterReplies, 0, Monitor, kGroup,
              "1.0.0", "O(1) for each command.", "Streams every command that this node receives.")
        .With(Trait::kReachesData),
    LocalSpec("role", 1, kAdminFast, kAclAdmin | kAclDangerous, Role, kGroup, "2.8.12", "O(1)",
              "Reports whether this node is the leader, and lists its peers.")
        .With(Trait::kLookup),
    LocalSpec("bgrewriteaof", 1, kSaveFlags, 0, BgRewriteAof, kGroup, "1.0.0", "O(1)",
              "Has no effect, because the Raft log is truncated automatically."),
    LocalSpec("shutdown [save-selector(NOSAVE|SAVE)] [NOW@7.0.0] [FORCE@7.0.0] [ABORT@7.0.0] "
              "[SAFE] [FAILOVER]",
              -1, kAdminFlags | kNoMulti | kAllowBusy, 0, Shutdown, kGroup, "1.0.0", "O(1)",
              "Transfers leadership and stops this node.")
        .With(commands::Trait::kAudited),
    DebugSpec().With(Trait::kDebugs).InScripts(ScriptDebugReply, engine::kCurrentRedis),
    LocalSpec("failover [TO target(host port:integer [FORCE])] [ABORT] [TIMEOUT milliseconds]", -1,
              kAdmin | kNoscript | kStale, 0, Failover, kGroup, "6.2.0", "O(1)",
              "Transfers leadership once the target has caught up.")
        .With(commands::Trait::kAudited)
        .Since(engine::kCurrentRedis)
        .With(Trait::kMovesLeader),
    ContainerSpec("memory", kGroup, "4.0.0", "Reports memory use.", kMemorySubcommands),
    ContainerSpec("module", kGroup, "4.0.0",
                  "Reports the built-in modules; no others can be loaded.", kModuleSubcommands),
    LocalSpec("lolwut [VERSION version]", -1, kReadonly | kFast, 0, Lolwut, kGroup, "5.0.0", "O(1)",
              "Prints the server's version."),
};

}  // namespace

std::span<const CommandSpec> ServerCommands() { return kTable; }

}  // namespace metastore::server
