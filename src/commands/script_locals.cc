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

namespace metastore::commands {
namespace {

using engine::ChannelKind;

std::string KeyspaceFields(const engine::View& view) {
  std::string fields;
  for (size_t db = 0; db < engine::kDatabases; ++db) {
    const engine::KeyCounts counts = view.Counts(view.databases().prefix[db]);
    if (counts.keys == 0) continue;
    fields += "db" + std::to_string(db) + ":keys=" + std::to_string(counts.keys) +
              ",expires=" + std::to_string(counts.expiring) + ",avg_ttl=0\r\n";
  }
  return fields;
}

std::string ScriptInfo(const engine::View& view, Args sections) {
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

Status ScriptWait(Args args, resp::Writer& reply) {
  int64_t copies, timeout_ms;
  if (!ParseInt64(args[1], &copies)) return Status(Code::kNotInteger);
  RETURN_IF_ERROR(ParseTimeoutMs(args[2], &timeout_ms));
  reply.Integer(0);  // the progress of other nodes is not in the log
  return Status::Ok();
}

Status ScriptPubsub(const engine::View& view, const engine::SubscriberCounts& subscribers,
                    std::string_view name, Args args, resp::Writer& reply) {
  ChannelKind kind = name.starts_with("shard") ? ChannelKind::kShard : ChannelKind::kPlain;
  if (name.ends_with("numsub")) {
    reply.Array(2 * (args.size() - 2));
    for (const std::string_view channel : args.subspan(2)) {
      view.CountMade(channel.size());
      reply.Bulk(channel);
      reply.Integer(subscribers.Subscribers(kind, channel));
    }
    return Status::Ok();
  }
  if (args.size() > 3) return errors::BadSubcommand("PUBSUB", args[1]);
  if (name == "numpat") kind = ChannelKind::kPattern;
  const std::string_view pattern = args.size() == 3 ? args[2] : "";
  const GlobMeter meter(&view);
  const std::set<std::string> names = subscribers.Names(kind, pattern);
  for (const std::string& found : names) view.CountMade(found.size());
  if (kind == ChannelKind::kPattern) {
    reply.Integer(static_cast<int64_t>(names.size()));
    return Status::Ok();
  }
  reply.Array(names.size());
  for (const std::string& channel : names) reply.Bulk(channel);
  return Status::Ok();
}

}  // namespace

bool ScriptLocals::Has(const NamedCommand& command, Args args) const {
  const std::string_view name = command.spec->name;
  const bool current = view.machine_version() >= engine::kCurrentRedis;
  if (current && IsDebugReply(args)) return true;
  if (command.container != nullptr) {
    return current && command.container->name == "pubsub" && name != "help";
  }
  return name == "ping" || name == "echo" || name == "time" || name == "select" ||
         (current && (name == "info" || name == "wait"));
}

Status ScriptLocals::Run(const NamedCommand& command, Args args, int* db,
                         resp::Writer& reply) const {
  const std::string_view name = command.spec->name;
  if (IsDebugReply(args)) return WriteDebugReply(args, reply, /*in_script=*/true);
  if (command.container != nullptr) {
    const engine::SubscriberCounts none{};
    return ScriptPubsub(view, subscribers != nullptr ? *subscribers : none, name, args, reply);
  }
  if (name == "wait") return ScriptWait(args, reply);
  if (name == "info") {
    constexpr size_t kInfoWorkBytes = 512 << 10;
    view.CountMade(kInfoWorkBytes);
    reply.Verbatim(ScriptInfo(view, args.subspan(1)));
  } else if (name == "time") {
    reply.Array(2);
    reply.BulkInteger(view.wall_ms() / 1000);
    reply.BulkInteger(view.wall_ms() % 1000 * 1000);
  } else if (name == "select") {
    const Result<int> selected = ParseInt(args[1]);
    if (!selected.ok()) return selected.status();
    if (*selected < 0 || *selected >= engine::kDatabases) {
      return errors::Custom("ERR DB index is out of range");
    }
    *db = *selected;
    reply.Ok();
  } else if (args.size() > 1) {
    reply.Bulk(args[1]);
  } else {
    reply.SimpleString("PONG");
  }
  return Status::Ok();
}

}  // namespace metastore::commands
