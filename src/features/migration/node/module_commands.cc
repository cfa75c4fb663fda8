#include "features/migration/node/module_commands.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "base/parse.h"
#include "client/server_info.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

using commands::Args;
using commands::RuleSet;

constexpr std::string_view kIndexAdvice =
    "indexes are not imported, so create them with FT.CREATE afterwards";

// The search module propagates variants of its commands that tolerate a repetition.
constexpr std::pair<std::string_view, std::string_view> kIndexVariants[] = {
    {"FT._CREATEIFNX", "FT.CREATE"},        {"FT._ALTERIFNX", "FT.ALTER"},
    {"FT._ALIASADDIFNX", "FT.ALIASUPDATE"}, {"FT._ALIASDELIFX", "FT.ALIASDEL"},
    {"FT._DROPINDEXIFX", "FT.DROPINDEX"},   {"FT._DROPIFX", "FT.DROP"}};

std::string_view ClientNameOf(std::string_view name) {
  name.remove_prefix(name.starts_with('_') ? 1 : 0);
  for (const auto& [variant, plain] : kIndexVariants) {
    if (EqualsIgnoreCase(name, variant)) return plain;
  }
  return name;
}

bool DefinesIndex(Args args) {
  const std::string_view name = ClientNameOf(args[0]);
  if (IsAnyOf(name, {"FT.DROPINDEX", "FT.DROP"})) {
    return args.size() == 2 ? EqualsIgnoreCase(name, "FT.DROPINDEX")
                            : IsAnyOf(args.back(), {"_FORCEKEEPDOCS", "KEEPDOCS"});
  }
  return NamesIndex(name) &&
         !IsAnyOf(name, {"FT.ADD", "FT.SAFEADD", "FT.DEL", "FT.SUGADD", "FT.SUGDEL"});
}

bool HasSeed(Args insert) {
  for (size_t i = 2; i < insert.size() && !EqualsIgnoreCase(insert[i], "ITEMS"); ++i) {
    if (EqualsIgnoreCase(insert[i], "SEED")) return true;
  }
  return false;
}

}  // namespace

ModuleCommand ClassifyModuleCommand(Args args) {
  const std::string_view name = args[0];
  if (name.find('.') == std::string_view::npos) return ModuleCommand::kNone;
  if (args.size() < 2) return ModuleCommand::kOther;
  if (DefinesIndex(args)) return ModuleCommand::kIndexDefinition;
  if (IsAnyOf(name, {"FT.SUGADD", "FT.SUGDEL"})) return ModuleCommand::kSuggestionWrite;
  if (!EqualsIgnoreCase(name.substr(0, 3), "BF.")) return ModuleCommand::kOther;
  const bool is_valkeys =
      EqualsIgnoreCase(name, "BF.LOAD") || (EqualsIgnoreCase(name, "BF.INSERT") && HasSeed(args));
  return is_valkeys ? ModuleCommand::kValkeyFilter : ModuleCommand::kFilterWrite;
}

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [word](auto name) { return EqualsIgnoreCase(word, name); });
}

void NormalizeIndexCommand(std::vector<std::string_view>* args) {
  args->front() = ClientNameOf(args->front());
  if (IsAnyOf(args->front(), {"FT.DROPINDEX", "FT.DROP"})) *args = {"FT.DROPINDEX", (*args)[1]};
}

RuleSet RulesOfRedis(uint64_t version) {
  if (version < 8'00'00) return RuleSet::kRedisStack;
  return version < 8'08'00 ? RuleSet::kRedis80 : RuleSet::kRedis88;
}

RuleSet RulesOfRedis(std::string_view dotted_version) {
  std::vector<std::string> parts = SplitAtAny(std::string(dotted_version), ".");
  parts.resize(2);
  return RulesOfRedis(std::strtoull(parts[0].c_str(), nullptr, 10) * 10000 +
                      std::strtoull(parts[1].c_str(), nullptr, 10) * 100);
}

// A cluster of metaStore with other rules sends the documents that a command has changed.
RuleSet RulesOfSource(std::string_view info) {
  constexpr std::string_view kModule = "module:name=ReJSON,ver=";
  if (!client::InfoField(info, "metastore_version").empty()) return RuleSet::kRedis88;
  if (const size_t at = info.find(kModule); at != std::string_view::npos) {
    return RulesOfRedis(
        std::strtoull(std::string(info.substr(at + kModule.size())).c_str(), nullptr, 10));
  }
  if (!client::InfoField(info, "valkey_version").empty() ||
      info.find("module:name=json,") != std::string_view::npos)
    return RuleSet::kValkey;
  return RulesOfRedis(client::InfoField(info, "redis_version"));
}

bool NamesIndex(std::string_view name) {
  return IsAnyOf(name.substr(0, name.find('.')), {"FT", "_FT"});
}

void TolerateFullFilter(std::vector<std::string_view>* args) {
  if (args->size() == 3 && EqualsIgnoreCase(args->front(), "BF.ADD")) args->front() = "BF.MADD";
}

bool ForbidNewFilter(std::vector<std::string_view>* args) {
  if (IsAnyOf(args->front(), {"BF.ADD", "BF.MADD"})) {
    args->front() = "BF.INSERT";
    args->insert(args->begin() + 2, "ITEMS");
  }
  if (EqualsIgnoreCase(args->front(), "BF.INSERT")) args->insert(args->begin() + 2, "NOCREATE");
  return !EqualsIgnoreCase(args->front(), "BF.RESERVE");
}

std::string SkippedIndexWarning(Args args) {
  return fmt::format("ignoring {} of the index {}; {}", rdb::QuoteName(args[0]),
                     rdb::QuoteName(args[1]), kIndexAdvice);
}

std::string SkippedModuleDataWarning(std::string_view module_type) {
  return fmt::format("ignoring data of the module type {} that belongs to no key; {}", module_type,
                     kIndexAdvice);
}

Status CheckFilterDefaults(const resp::Value& options) {
  constexpr std::pair<std::string_view, double> kDefaults[] = {
      {"bf-error-rate", 0.01}, {"bf-initial-size", 100}, {"bf-expansion-factor", 2}};
  for (size_t i = 0; i + 1 < options.children.size(); i += 2) {
    const std::string& text = options.children[i + 1].text;
    for (const auto& [name, ours] : kDefaults) {
      double theirs = 0;
      if (options.children[i].text != name || (ParseDouble(text, &theirs) && theirs == ours)) {
        continue;
      }
      return Status::InvalidArgument(
          fmt::format("the source's {} is {}, but metaStore creates Bloom filters with {}", name,
                      rdb::QuoteName(text), ours));
    }
  }
  return Status::Ok();
}

}  // namespace metastore::migration
