// COMMANDLOG, and SLOWLOG, which is one of its three logs.
#include <vector>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "server/commands/admin_commands.h"
#include "server/dispatch/local_spec.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

// SLOWLOG and COMMANDLOG share their handlers. Only COMMANDLOG names a log, in its last argument.
enum Family : uint8_t { kSlowlog, kCommandLog };

Result<SlowLog*> LogOf(Family family, Server& server, Args args) {
  if (family == kSlowlog || EqualsIgnoreCase(args.back(), "slow")) return &server.slow_log();
  if (EqualsIgnoreCase(args.back(), "large-request")) return &server.large_requests();
  if (EqualsIgnoreCase(args.back(), "large-reply")) return &server.large_replies();
  return errors::Custom(
      "ERR type should be one of the following: slow, large-request, large-reply");
}

template <Family kFamily>
Status LogGet(LocalContext& ctx, Args args, Writer& reply) {
  if (kFamily == kSlowlog && args.size() > 3) return errors::BadSubcommand("SLOWLOG", args[1]);
  int64_t count = 10;
  if (args.size() >= 3 && (!ParseInt64(args[2], &count) || count < -1)) {
    return errors::Custom("ERR count should be greater than or equal to -1");
  }
  const Result<SlowLog*> log = LogOf(kFamily, ctx.server(), args);
  RETURN_IF_ERROR(log.status());
  const int64_t unit = *log == &ctx.server().slow_log() ? 1000 : 1;
  // -1 means all.
  const std::vector<SlowLog::Entry> entries = (*log)->Latest(static_cast<size_t>(count));
  reply.Array(entries.size());
  for (const SlowLog::Entry& entry : entries) {
    reply.Array(6);
    reply.Integer(static_cast<int64_t>(entry.id));
    reply.Integer(entry.unix_s);
    reply.Integer(entry.command.ns / unit);
    WriteStrings(entry.command.args, reply);
    reply.Bulk(entry.client_address);
    reply.Bulk(entry.client_name);
  }
  return Status::Ok();
}

template <Family kFamily>
Status LogLen(LocalContext& ctx, Args args, Writer& reply) {
  const Result<SlowLog*> log = LogOf(kFamily, ctx.server(), args);
  if (log.ok()) reply.Integer(static_cast<int64_t>((*log)->size()));
  return log.status();
}

template <Family kFamily>
Status LogReset(LocalContext& ctx, Args args, Writer& reply) {
  const Result<SlowLog*> log = LogOf(kFamily, ctx.server(), args);
  RETURN_IF_ERROR(log.status());
  (*log)->Clear();
  reply.Ok();
  return Status::Ok();
}

constexpr std::string_view kGroup = "server";
constexpr uint32_t kSlowlogFlags = kAdmin | kAnyTime;
constexpr CommandSpec kSlowlogSubcommands[] = {
    LocalSpec(
        "get [count]", -2, kSlowlogFlags, 0, LogGet<kSlowlog>, kGroup, "2.2.12", "O(1)",
        "Returns the latest slow commands: 10 by default, or all for -1. Each has an ID, a Unix "
        "time, a duration in microseconds, the arguments, and the client's address and name.")
        .Tips("request_policy:all_nodes nondeterministic_output"),
    HelpSpec(kGroup, "6.2.0"),
    LocalSpec("len", 2, kSlowlogFlags, 0, LogLen<kSlowlog>, kGroup, "2.2.12", "O(1)",
              "Counts the recorded slow commands.")
        .Tips("request_policy:all_nodes response_policy:agg_sum nondeterministic_output"),
    LocalSpec("reset", 2, kSlowlogFlags, 0, LogReset<kSlowlog>, kGroup, "2.2.12", "O(1)",
              "Discards the recorded slow commands.")
        .Tips("request_policy:all_nodes response_policy:all_succeeded"),
};

constexpr CommandSpec Row(Signature signature, int arity, uint32_t flags, LocalHandler handler,
                          std::string_view summary) {
  return LocalSpec(signature, arity, flags, 0, handler, kGroup, "8.1.0", "O(1)", summary)
      .Since(engine::kCurrentRedis);
}

constexpr CommandSpec kCommandLogSubcommands[] = {
    Row("get count type(SLOW|LARGE-REQUEST|LARGE-REPLY)", 4, kSlowlogFlags, LogGet<kCommandLog>,
        "Returns the latest entries of a command log, or all for -1. Each has an ID, a Unix time, "
        "microseconds or bytes, the arguments, and the client's address and name."),
    Row("help", 2, kAnyTime, WriteHelp, "Lists the subcommands with their syntax."),
    Row("len type(SLOW|LARGE-REQUEST|LARGE-REPLY)", 3, kSlowlogFlags, LogLen<kCommandLog>,
        "Counts the entries of a command log."),
    Row("reset type(SLOW|LARGE-REQUEST|LARGE-REPLY)", 3, kSlowlogFlags, LogReset<kCommandLog>,
        "Empties a command log."),
};

constexpr CommandSpec kTable[] = {
    ContainerSpec("slowlog", kGroup, "2.2.12", "Reads or clears the log of slow commands.",
                  kSlowlogSubcommands),
    ContainerSpec("commandlog", kGroup, "8.1.0",
                  "Reads or clears the logs of slow commands, large requests and large replies.",
                  kCommandLogSubcommands)
        .Since(engine::kCurrentRedis),
};

}  // namespace

std::span<const CommandSpec> CommandLogCommands() { return kTable; }

}  // namespace metastore::server
