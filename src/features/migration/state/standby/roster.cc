#include "features/migration/state/standby/roster.h"

#include <algorithm>
#include <cctype>

#include "base/parse.h"
#include "commands/core/context.h"
#include "commands/core/errors.h"
#include "commands/core/help.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "types/script_store.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::CommandSpec;
using commands::WriteContext;
using commands::errors::Custom;
using engine::Family;

constexpr std::string_view kStandbyPrefix = "+standby:";
constexpr std::string_view kCutoverKey = "+cutover:";
// Constants of the state machine.
constexpr size_t kMaxExpected = 64;
constexpr size_t kMaxNameBytes = 300;
constexpr size_t kMaxCutoverBytes = 256 << 10;

std::string KeyOf(std::string_view name) { return std::string(kStandbyPrefix).append(name); }

Status List(commands::ReadContext& ctx, Args /*args*/, resp::Writer& reply) {
  const std::vector<ExpectedStandby> roster = ReadRoster(ctx.view());
  reply.Map(roster.size());
  for (const ExpectedStandby& standby : roster) {
    reply.Bulk(standby.name);
    reply.Integer(static_cast<int64_t>(standby.node));
  }
  return Status::Ok();
}

Status Remember(WriteContext& ctx, Args args, resp::Writer& reply) {
  ExpectedStandby standby = {0, std::string(args[4]), args[5] == "yes", std::string(args[6])};
  if (!ParseUint64(args[3], &standby.node)) return Status(Code::kNotInteger);
  if (!IsStandbyName(args[2]) || standby.Encode().size() > kMaxNameBytes) {
    return Custom("ERR invalid name of a standby, its target or its user");
  }
  const std::vector<ExpectedStandby> roster = ReadRoster(ctx.txn());
  if (roster.size() >= kMaxExpected &&
      std::ranges::count(roster, args[2], &ExpectedStandby::name) == 0) {
    return Custom("ERR the cluster remembers at most 64 standbys; run STANDBY FORGET");
  }
  ctx.txn().Put(Family::kSystem, KeyOf(args[2]), standby.Encode());
  reply.Ok();
  return Status::Ok();
}

Status Forget(WriteContext& ctx, Args args, resp::Writer& reply) {
  std::string value;
  const bool exists =
      ctx.txn().Get(Family::kSystem, KeyOf(args[2].substr(0, kMaxNameBytes + 1)), &value);
  if (exists) ctx.txn().Delete(Family::kSystem, KeyOf(args[2]));
  reply.Integer(exists ? 1 : 0);
  return Status::Ok();
}

Status Cutover(WriteContext& ctx, Args args, resp::Writer& reply) {
  if (args.size() > 2) return Status(Code::kSyntax);
  if (args.back().size() > kMaxCutoverBytes) return Custom("ERR the record exceeds 256 KB");
  std::string record;
  if (ctx.txn().Get(Family::kSystem, kCutoverKey, &record)) {
    reply.Bulk(record);
  } else {
    reply.Null();
  }
  if (args.size() == 2) ctx.txn().Put(Family::kSystem, kCutoverKey, std::string(args[1]));
  return Status::Ok();
}

// None counts as a write, because a rollback needs them while the cluster is read-only.
constexpr CommandSpec Row(commands::Signature signature, int arity, commands::Handler handler,
                          std::string_view summary) {
  CommandSpec spec{signature};
  spec.arity = arity;
  spec.flags = commands::kAdmin | commands::kNoscript | commands::kNoMulti;
  spec.handler = handler;
  spec.group = "server";
  spec.since = "0.5.0";
  spec.complexity = "O(1)";
  spec.summary = summary;
  return spec.Since(engine::kWayBack);
}

constexpr CommandSpec kSubcommands[] = {
    Row("forget name", 3, Forget, "Stops the alarms for a standby that is gone for good."),
    Row("help", 2, commands::WriteHelp, "Lists the subcommands with their syntax."),
    Row("list", 2, List,
        "Returns the standbys that the cluster should have, and the node that each has followed."),
    Row("remember name node:integer target modules user", 7, Remember,
        "Adds a standby to that list; a node sends this command when one connects."),
};

constexpr CommandSpec Container() {
  CommandSpec spec = Row("standby", -2, {}, "Manages the list of standbys.");
  spec.flags = 0;
  spec.subcommands = kSubcommands;
  return spec;
}

constexpr CommandSpec kTable[] = {
    Row("cutover [record]", -1, Cutover,
        "Returns or replaces the record that metaStore migrate keeps of its source."),
    Container(),
};

}  // namespace

std::string ExpectedStandby::Encode() const {
  std::string value;
  PutFields(&value, node, target, has_modules, user);
  return value;
}

std::optional<ExpectedStandby> ExpectedStandby::Decode(std::string_view value) {
  ExpectedStandby standby;
  const bool is_whole =
      TakeFields(&value, standby.node, standby.target, standby.has_modules, standby.user);
  return is_whole && value.empty() ? std::optional(standby) : std::nullopt;
}

std::string NameOfCluster(std::string_view cluster_id) {
  const std::string hash = types::ToHex(types::ScriptIdOf(cluster_id)).substr(0, 8);
  if (cluster_id.starts_with("http://")) cluster_id.remove_prefix(7);
  std::string name = "cluster-";
  for (const char c : cluster_id.substr(0, 100)) {
    if (!IsStandbyName({&c, 1})) break;
    name += c;
  }
  return name + "-" + hash;
}

bool IsStandbyName(std::string_view name) {
  const auto is_allowed = [](char c) {
    return std::isalnum(static_cast<unsigned char>(c)) != 0 ||
           std::string_view(".-_:%[]").find(c) != std::string_view::npos;
  };
  return !name.empty() && name.size() <= kMaxNameBytes && std::ranges::all_of(name, is_allowed);
}

std::vector<ExpectedStandby> ReadRoster(const engine::View& view) {
  std::vector<ExpectedStandby> roster;
  const auto it =
      view.NewIterator(Family::kSystem, kStandbyPrefix, engine::PrefixEnd(kStandbyPrefix));
  for (it->Seek(kStandbyPrefix); it->Valid(); it->Next()) {
    std::optional<ExpectedStandby> standby = ExpectedStandby::Decode(it->value());
    CHECK_MSG(standby.has_value(), "the record of a standby is damaged");
    roster.emplace_back(std::move(*standby)).name = it->key().substr(kStandbyPrefix.size());
  }
  return roster;
}

std::vector<replica::RecordType> RosterRecordTypes() {
  const auto is_valid = [](replica::SystemRecord record) {
    return IsStandbyName(record.name) && ExpectedStandby::Decode(record.value);
  };
  return {{kStandbyPrefix, is_valid, "the standby {} does not decode"}, {kCutoverKey}};
}

std::span<const CommandSpec> RosterCommands() { return kTable; }

}  // namespace metastore::migration
