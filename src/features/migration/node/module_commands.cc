#include "features/migration/node/module_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/parse.h"
#include "rdb/rdb_format.h"

namespace metastore::transfer {
namespace {

using commands::Args;

constexpr std::string_view kIndexAdvice =
    "indexes are not imported, so create them with FT.CREATE afterwards";

bool IsAnyOf(std::string_view word, std::initializer_list<std::string_view> names) {
  return std::ranges::any_of(names, [word](auto name) { return EqualsIgnoreCase(word, name); });
}

// The search module propagates variants of its commands that tolerate a repetition.
bool DefinesIndex(Args args) {
  const std::string_view name = args[0].substr(args[0].starts_with('_') ? 1 : 0);
  // With DD it also deletes keys.
  if (IsAnyOf(name, {"FT.DROPINDEX", "FT._DROPINDEXIFX"})) return args.size() == 2;
  return IsAnyOf(name, {"FT.CREATE", "FT._CREATEIFNX", "FT.ALTER", "FT._ALTERIFNX", "FT.ALIASADD",
                        "FT._ALIASADDIFNX", "FT.ALIASUPDATE", "FT.ALIASDEL", "FT._ALIASDELIFX"});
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

bool NamesIndex(std::string_view name) {
  return IsAnyOf(name.substr(0, name.find('.')), {"FT", "_FT"});
}

void TolerateFullFilter(std::vector<std::string_view>* args) {
  if (args->size() == 3 && EqualsIgnoreCase(args->front(), "BF.ADD")) args->front() = "BF.MADD";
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
          fmt::format("the source's {} is {}, so its commands would create other Bloom filters "
                      "here; set it to {} and import a new snapshot",
                      name, rdb::QuoteName(text), ours));
    }
  }
  return Status::Ok();
}

}  // namespace metastore::transfer
