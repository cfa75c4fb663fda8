// What the server says of its own commands: COMMAND and its subcommands. Everything is read from
// the CommandSpec tables but the tips, which nothing else needs.
#include <algorithm>
#include <string>
#include <vector>

#include "base/glob.h"
#include "base/parse.h"
#include "commands/core/categories.h"
#include "commands/core/command_table.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/core/module.h"
#include "server/commands/command_syntax.h"
#include "server/dispatch/local_context.h"
#include "server/dispatch/local_spec.h"

namespace metastore::server {
namespace {

using namespace commands;  // NOLINT: the names of flags and categories fill the tables
using resp::Writer;

struct Name {
  uint32_t bit;
  std::string_view name;
};

// In the order in which Redis lists them.
constexpr Name kFlagNames[] = {
    {kWrite, "write"},
    {kReadonly, "readonly"},
    {kDenyOom, "denyoom"},
    {kModule, "module"},
    {kAdmin, "admin"},
    {kPubsub, "pubsub"},
    {kNoscript, "noscript"},
    {kBlocking, "blocking"},
    {kLoading, "loading"},
    {kStale, "stale"},
    {kSkipMonitor, "skip_monitor"},
    {kSkipSlowlog, "skip_slowlog"},
    {kAsking, "asking"},
    {kFast, "fast"},
    {kNoAuth, "no_auth"},
    {kMayReplicate, "may_replicate"},
    {kNoMandatoryKeys, "no_mandatory_keys"},
    {kNoAsyncLoading, "no_async_loading"},
    {kNoMulti, "no_multi"},
    {kMovableKeys, "movablekeys"},
    {kAllowBusy, "allow_busy"},
};

constexpr Name kEffectNames[] = {
    {kKeyAccess, "access"},
    {kKeyUpdate, "update"},
    {kKeyInsert, "insert"},
    {kKeyDelete, "delete"},
    {kKeyVariableFlags, "variable_flags"},
    {kKeyNotKey, "not_key"},
};

std::vector<std::string_view> TipsOf(const CommandSpec& spec) {
  std::vector<std::string_view> tips;
  for (std::string_view rest = spec.tips; !rest.empty();) {
    size_t end = std::min(rest.find(' '), rest.size());
    tips.push_back(rest.substr(0, end));
    rest.remove_prefix(std::min(end + 1, rest.size()));
  }
  return tips;
}

// Pre-order: a container stands before its subcommands.
template <class Visit>
void ForEachCommand(const CommandTable& table, const Visit& visit) {
  for (const auto& command : table.commands()) {
    visit(*command);
    for (const auto& subcommand : command->subcommands) visit(*subcommand);
  }
}

// --- COMMAND and COMMAND INFO ------------------------------------------------------------------

// "": a shard channel's, or keys of which Redis does not tell what is done with them, as those of
// an XREAD that only its parser understands.
std::string_view AccessName(KeyAccess access) {
  switch (access) {
    case KeyAccess::kNone:
      return "";
    case KeyAccess::kRO:
      return "RO";
    case KeyAccess::kRW:
      return "RW";
    case KeyAccess::kOW:
      return "OW";
    case KeyAccess::kRM:
      return "RM";
  }
  CheckFailed(__FILE__, __LINE__, "no key access");
}

void WriteKeyFlags(KeyAccess access, uint8_t effects, Writer& reply) {
  const std::string_view name = AccessName(access);
  size_t count = name.empty() ? 0 : 1;
  for (const Name& effect : kEffectNames) count += (effects & effect.bit) != 0;
  reply.Set(count);
  if (!name.empty()) reply.SimpleString(name);
  for (const Name& effect : kEffectNames) {
    if (effects & effect.bit) reply.SimpleString(effect.name);
  }
}

// A map of a type's name and its numbers; `fields` of them follow.
void BeginTyped(std::string_view type, size_t fields, Writer& reply) {
  reply.Map(2);
  WriteField("type", type, reply);
  reply.Bulk("spec");
  reply.Map(fields);
}

void WriteBeginSearch(const KeySpec& spec, Writer& reply) {
  switch (spec.search) {
    case KeySearch::kIndex:
      BeginTyped("index", 1, reply);
      WriteField("index", spec.range.first, reply);
      return;
    case KeySearch::kKeyword:
      BeginTyped("keyword", 2, reply);
      WriteField("keyword", spec.keyword, reply);
      WriteField("startfrom", spec.range.first, reply);
      return;
    case KeySearch::kUnknown:
      BeginTyped("unknown", 0, reply);
      return;
  }
}

void WriteFindKeys(const KeySpec& spec, Writer& reply) {
  if (spec.search == KeySearch::kUnknown) {
    BeginTyped("unknown", 0, reply);
    return;
  }
  if (spec.counted) {
    BeginTyped("keynum", 3, reply);
    WriteField("keynumidx", 0, reply);
    WriteField("firstkey", 1, reply);
    WriteField("keystep", spec.range.step, reply);
    return;
  }
  // Counted from the first key, unless it is counted from the end.
  const bool absolute = spec.search == KeySearch::kIndex && spec.range.last >= 0;
  BeginTyped("range", 3, reply);
  WriteField("lastkey", absolute ? spec.range.last - spec.range.first : spec.range.last, reply);
  WriteField("keystep", spec.range.step, reply);
  WriteField("limit", spec.limit, reply);
}

void WriteKeySpec(const KeySpec& spec, Writer& reply) {
  reply.Map(spec.notes.empty() ? 3 : 4);
  if (!spec.notes.empty()) WriteField("notes", spec.notes, reply);
  reply.Bulk("flags");
  WriteKeyFlags(spec.access, spec.effects, reply);
  reply.Bulk("begin_search");
  WriteBeginSearch(spec, reply);
  reply.Bulk("find_keys");
  WriteFindKeys(spec, reply);
}

// Empty for a command that Redis has without modules.
std::string_view ModuleOf(const Command& command) {
  const CommandSpec* top = command.parent != nullptr ? command.parent->spec : command.spec;
  for (const Module& module : Modules()) {
    for (const CommandSpec& spec : module.commands) {
      if (&spec == top) return module.name;
    }
  }
  return {};
}

void WriteInfo(const Command& command, Writer& reply) {
  const CommandSpec& spec = *command.spec;
  reply.Array(10);
  reply.Bulk(command.full_name);
  reply.Integer(spec.arity);

  const uint32_t bits = ModuleOf(command).empty() ? spec.flags : spec.flags | kModule;
  size_t flags = 0;
  for (const Name& flag : kFlagNames) flags += (bits & flag.bit) != 0;
  reply.Set(flags);
  for (const Name& flag : kFlagNames) {
    if (bits & flag.bit) reply.SimpleString(flag.name);
  }
  reply.Integer(spec.keys.first);
  reply.Integer(spec.keys.last);
  reply.Integer(spec.keys.step);

  const uint32_t categories = CategoriesOf(spec);
  reply.Set(static_cast<size_t>(__builtin_popcount(categories)));
  for (const CategoryName& category : CategoryNames()) {
    if (categories & category.bit) reply.SimpleString("@" + std::string(category.name));
  }
  std::vector<std::string_view> tips = TipsOf(spec);
  reply.Set(tips.size());
  for (std::string_view tip : tips) reply.Bulk(tip);
  std::vector<KeySpec> key_specs = KeySpecsOf(spec);
  reply.Set(key_specs.size());
  for (const KeySpec& key_spec : key_specs) WriteKeySpec(key_spec, reply);

  if (command.subcommands.empty()) {
    reply.Set(0);
    return;
  }
  reply.Array(command.subcommands.size());
  for (const auto& subcommand : command.subcommands) WriteInfo(*subcommand, reply);
}

Status CommandAll(LocalContext& ctx, Args, Writer& reply) {
  reply.Array(ctx.commands().commands().size());
  for (const auto& command : ctx.commands().commands()) WriteInfo(*command, reply);
  return Status::Ok();
}

Status CommandInfo(LocalContext& ctx, Args args, Writer& reply) {
  if (args.size() == 2) return CommandAll(ctx, args, reply);
  reply.Array(args.size() - 2);
  for (std::string_view name : args.subspan(2)) {
    const Command* command = ctx.commands().FindByFullName(name);
    if (command == nullptr) {
      reply.Null();
    } else {
      WriteInfo(*command, reply);
    }
  }
  return Status::Ok();
}

Status CommandCount(LocalContext& ctx, Args, Writer& reply) {
  reply.Integer(static_cast<int64_t>(ctx.commands().commands().size()));
  return Status::Ok();
}

// --- COMMAND DOCS ------------------------------------------------------------------------------

void WriteArguments(const std::vector<Argument>& arguments, Writer& reply) {
  reply.Bulk("arguments");
  reply.Array(arguments.size());
  for (const Argument& argument : arguments) {
    const size_t flags = argument.optional + argument.multiple + argument.multiple_token;
    reply.Map(3 + argument.key_spec_index.has_value() + !argument.token.empty() +
              !argument.since.empty() + (flags > 0));
    WriteField("name", argument.name, reply);
    WriteField("type", argument.type, reply);
    if (argument.arguments.empty()) WriteField("display_text", DisplayTextOf(argument.name), reply);
    if (argument.key_spec_index) WriteField("key_spec_index", *argument.key_spec_index, reply);
    if (!argument.token.empty()) WriteField("token", argument.token, reply);
    if (!argument.since.empty()) WriteField("since", argument.since, reply);
    if (flags > 0) {
      reply.Bulk("flags");
      reply.Set(flags);
      if (argument.optional) reply.SimpleString("optional");
      if (argument.multiple) reply.SimpleString("multiple");
      if (argument.multiple_token) reply.SimpleString("multiple_token");
    }
    if (!argument.arguments.empty()) WriteArguments(argument.arguments, reply);
  }
}

void WriteDocs(const Command& command, Writer& reply) {
  const CommandSpec& spec = *command.spec;
  const std::vector<Argument> arguments = ParseSyntax(spec.syntax);
  reply.Bulk(command.full_name);
  const std::string_view module = ModuleOf(command);
  reply.Map(4 + !module.empty() + !arguments.empty() + !command.subcommands.empty());
  WriteField("summary", spec.summary, reply);
  WriteField("since", spec.since, reply);
  WriteField("group", spec.group, reply);
  WriteField("complexity", spec.complexity, reply);
  if (!module.empty()) WriteField("module", module, reply);
  if (!arguments.empty()) WriteArguments(arguments, reply);
  if (command.subcommands.empty()) return;
  reply.Bulk("subcommands");
  reply.Map(command.subcommands.size());
  for (const auto& subcommand : command.subcommands) WriteDocs(*subcommand, reply);
}

Status CommandDocs(LocalContext& ctx, Args args, Writer& reply) {
  std::vector<const Command*> wanted;
  if (args.size() == 2) {
    for (const auto& command : ctx.commands().commands()) wanted.push_back(command.get());
  }
  // Names that there are not are left out.
  for (std::string_view name : args.subspan(2)) {
    const Command* command = ctx.commands().FindByFullName(name);
    if (command != nullptr) wanted.push_back(command);
  }
  reply.Map(wanted.size());
  for (const Command* command : wanted) WriteDocs(*command, reply);
  return Status::Ok();
}

// --- COMMAND LIST, GETKEYS ---------------------------------------------------------------------

Status CommandList(LocalContext& ctx, Args args, Writer& reply) {
  enum class Filter { kNone, kModule, kCategory, kPattern } filter = Filter::kNone;
  if (args.size() == 5 && EqualsIgnoreCase(args[2], "FILTERBY")) {
    if (EqualsIgnoreCase(args[3], "MODULE")) filter = Filter::kModule;
    if (EqualsIgnoreCase(args[3], "ACLCAT")) filter = Filter::kCategory;
    if (EqualsIgnoreCase(args[3], "PATTERN")) filter = Filter::kPattern;
  }
  if (args.size() != 2 && filter == Filter::kNone) return Status(Code::kSyntax);
  const uint32_t category = filter == Filter::kCategory ? CategoryByName(args[4]) : 0;
  std::vector<std::string_view> names;
  ForEachCommand(ctx.commands(), [&](const Command& command) {
    bool listed = filter == Filter::kNone;
    if (filter == Filter::kModule) listed = !args[4].empty() && ModuleOf(command) == args[4];
    if (filter == Filter::kCategory) listed = (CategoriesOf(*command.spec) & category) != 0;
    if (filter == Filter::kPattern) {
      listed = GlobMatch(args[4], command.full_name, /*ignore_case=*/true);
    }
    if (listed) names.push_back(command.full_name);
  });
  WriteStrings(names, reply);
  return Status::Ok();
}

// The keys of the command that stands behind the first two arguments.
Result<std::vector<KeyUse>> KeysOf(LocalContext& ctx, Args inner) {
  const Command* command = ctx.commands().Find(inner[0]);
  if (command != nullptr && !command->subcommands.empty() && inner.size() > 1) {
    command = command->FindSubcommand(inner[1]);
  }
  if (command == nullptr) return errors::Custom("ERR Invalid command specified");
  return CommandGetKeys(*command->spec, inner);
}

template <bool WithFlags>
Status WriteKeys(LocalContext& ctx, Args args, Writer& reply) {
  Args inner = args.subspan(2);
  Result<std::vector<KeyUse>> keys = KeysOf(ctx, inner);
  if (!keys.ok()) return keys.status();
  reply.Array(keys->size());
  for (const KeyUse& key : *keys) {
    if (WithFlags) reply.Array(2);
    reply.Bulk(inner[key.position]);
    if (WithFlags) WriteKeyFlags(key.access, key.effects, reply);
  }
  return Status::Ok();
}

// --- the tables ----------------------------------------------------------------------------------

constexpr std::string_view kAllComplexity = "O(N) in the size of the command table.";
constexpr std::string_view kLookUpComplexity = "O(N) in the commands reported.";
constexpr std::string_view kArgsComplexity = "O(N) in the arguments given.";

constexpr CommandSpec kCommandSubcommands[] = {
    LocalSpec("count", 2, kAnyTime, kAclConnection, CommandCount, "server", "2.8.13", "O(1)",
              "Returns how many commands this server supports."),
    LocalSpec("docs [command-name...]", -2, kAnyTime, kAclConnection, CommandDocs, "server",
              "7.0.0", kLookUpComplexity,
              "Returns the summary and syntax of the given commands, or of all.")
        .Tips("nondeterministic_output_order"),
    LocalSpec("getkeys command [arg...]", -3, kAnyTime, kAclConnection, WriteKeys<false>, "server",
              "2.8.13", kArgsComplexity, "Returns the arguments of a command line that are keys."),
    LocalSpec("getkeysandflags command [arg...]", -3, kAnyTime, kAclConnection, WriteKeys<true>,
              "server", "7.0.0", kArgsComplexity,
              "Returns the arguments of a command line that are keys, and how each is accessed."),
    HelpSpec("server", "5.0.0", kAclConnection),
    LocalSpec("info [command-name...]", -2, kAnyTime, kAclConnection, CommandInfo, "server",
              "2.8.13", kLookUpComplexity,
              "Returns the arity, flags and key positions of the given commands, or of all.")
        .Tips("nondeterministic_output_order"),
    LocalSpec("list [FILTERBY filterby(MODULE module-name|ACLCAT category|PATTERN pattern)]", -2,
              kAnyTime, kAclConnection, CommandList, "server", "7.0.0", kAllComplexity,
              "Lists command names, optionally filtered by ACL category or pattern.")
        .Tips("nondeterministic_output_order"),
};

constexpr CommandSpec WithSubcommands(CommandSpec spec, std::span<const CommandSpec> subcommands) {
  spec.subcommands = subcommands;
  return spec;
}

constexpr CommandSpec kTable[] = {
    WithSubcommands(
        LocalSpec("command", -1, kAnyTime, kAclConnection, CommandAll, "server", "2.8.13",
                  kAllComplexity, "Returns the arity, flags and key positions of every command."),
        kCommandSubcommands)
        .Tips("nondeterministic_output_order"),
};

}  // namespace

std::span<const CommandSpec> CommandCommands() { return kTable; }

}  // namespace metastore::server
