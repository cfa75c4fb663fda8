#include "commands/script_locals.h"

#include <algorithm>
#include <set>
#include <string>

#include "base/parse.h"
#include "base/redis_version.h"
#include "commands/blocking.h"
#include "commands/core/errors.h"
#include "commands/core/glob_meter.h"
#include "commands/core/integers.h"
#include "commands/debug_replies.h"
#include "types/core/keyspace.h"

namespace metastore::commands {
namespace {

using engine::ChannelKind;

std::string KeyspaceFields(const engine::View& view) {
  std::string fields;
  for (int db = 0; db < engine::kDatabases; ++db) {
    const engine::KeyCounts counts = types::DatabaseCounts(view, db);
    if (counts.keys == 0) continue;
    fields += "db" + std::to_string(db) + ":keys=" + std::to_string(counts.keys) +
              ",expires=" + std::to_string(counts.expiring) + ",avg_ttl=0\r\n";
  }
  return fields;
}

std::string InfoText(const engine::View& view, Args sections) {
  const auto names = [&](std::string_view name) {
    return std::ranges::any_of(sections,
                               [&](std::string_view word) { return EqualsIgnoreCase(word, name); });
  };
  const bool all = sections.empty() || names("all") || names("default") || names("everything");
  std::string text;
  const auto add = [&](std::string_view title, const std::string& fields) {
    if (!all && !names(title)) return;
    text.append(text.empty() ? "# " : "\r\n# ").append(title).append("\r\n").append(fields);
  };
  add("Server", "redis_version:" + std::string(kScriptRedisVersion.text) +
                    "\r\narch_bits:64\r\nserver_time_usec:" + std::to_string(view.wall_ms()) +
                    "000\r\n");
  add("Persistence", "loading:0\r\n");
  add("Replication", "role:master\r\n");
  add("Keyspace", KeyspaceFields(view));
  return text;
}

const engine::SubscriberCounts& SubscribersOf(const ScriptLocals& ctx) {
  static const engine::SubscriberCounts kNone{};
  return ctx.subscribers != nullptr ? *ctx.subscribers : kNone;
}

Status CountSubscribers(const ScriptLocals& ctx, ChannelKind kind, Args args, resp::Writer& reply) {
  reply.Array(2 * (args.size() - 2));
  for (const std::string_view channel : args.subspan(2)) {
    ctx.view.CountMade(channel.size());
    reply.Bulk(channel);
    reply.Integer(SubscribersOf(ctx).Subscribers(kind, channel));
  }
  return Status::Ok();
}

// Patterns are only counted.
Status ListChannels(const ScriptLocals& ctx, ChannelKind kind, Args args, resp::Writer& reply) {
  if (args.size() > 3) return errors::BadSubcommand("PUBSUB", args[1]);
  const std::string_view pattern = args.size() == 3 ? args[2] : "";
  const GlobMeter meter(&ctx.view);
  const std::set<std::string> names = SubscribersOf(ctx).Names(kind, pattern);
  for (const std::string& found : names) ctx.view.CountMade(found.size());
  if (kind == ChannelKind::kPattern) {
    reply.Integer(static_cast<int64_t>(names.size()));
    return Status::Ok();
  }
  reply.Array(names.size());
  for (const std::string& channel : names) reply.Bulk(channel);
  return Status::Ok();
}

}  // namespace

bool RunsAsScriptLocal(const CommandSpec& spec, Args args, const engine::View& view) {
  return spec.in_script != nullptr && view.machine_version() >= spec.in_script_version &&
         (!spec.Has(Trait::kDebugs) || IsDebugReply(args));
}

// Also answers PING, which may have no argument.
Status ScriptEcho(const ScriptLocals&, Args args, resp::Writer& reply) {
  if (args.size() > 1) {
    reply.Bulk(args[1]);
  } else {
    reply.SimpleString("PONG");
  }
  return Status::Ok();
}

Status ScriptTime(const ScriptLocals& ctx, Args, resp::Writer& reply) {
  reply.Array(2);
  reply.BulkInteger(ctx.view.wall_ms() / 1000);
  reply.BulkInteger(ctx.view.wall_ms() % 1000 * 1000);
  return Status::Ok();
}

Status ScriptSelect(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  const Result<int> selected = ParseInt(args[1]);
  if (!selected.ok()) return selected.status();
  if (*selected < 0 || *selected >= engine::kDatabases) {
    return errors::Custom("ERR DB index is out of range");
  }
  *ctx.db = *selected;
  reply.Ok();
  return Status::Ok();
}

Status ScriptInfo(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  constexpr size_t kInfoWorkBytes = 512 << 10;
  ctx.view.CountMade(kInfoWorkBytes);
  reply.Verbatim(InfoText(ctx.view, args.subspan(1)));
  return Status::Ok();
}

Status ScriptWait(const ScriptLocals&, Args args, resp::Writer& reply) {
  int64_t copies, timeout_ms;
  if (!ParseInt64(args[1], &copies)) return Status(Code::kNotInteger);
  RETURN_IF_ERROR(ParseTimeoutMs(args[2], &timeout_ms));
  reply.Integer(0);  // the progress of other nodes is not in the log
  return Status::Ok();
}

Status ScriptDebugReply(const ScriptLocals&, Args args, resp::Writer& reply) {
  return WriteDebugReply(args, reply, /*in_script=*/true);
}

Status ScriptChannels(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  return ListChannels(ctx, ChannelKind::kPlain, args, reply);
}

Status ScriptShardChannels(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  return ListChannels(ctx, ChannelKind::kShard, args, reply);
}

Status ScriptNumPat(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  return ListChannels(ctx, ChannelKind::kPattern, args, reply);
}

Status ScriptNumSub(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  return CountSubscribers(ctx, ChannelKind::kPlain, args, reply);
}

Status ScriptShardNumSub(const ScriptLocals& ctx, Args args, resp::Writer& reply) {
  return CountSubscribers(ctx, ChannelKind::kShard, args, reply);
}

}  // namespace metastore::commands
