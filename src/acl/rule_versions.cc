#include "acl/rule_versions.h"

#include <algorithm>

#include "acl/foreign_names.h"
#include "base/parse.h"
#include "commands/core/categories.h"
#include "engine/core/released_versions.h"

namespace metastore::commands {
namespace {

// "@read", "get" or "client|list".
uint8_t MachineVersionOfName(std::string_view name, bool allows, CommandFinder find) {
  const size_t bar = name.find('|');
  const CommandSpec* command = find(name.substr(0, bar));
  const bool allows_first_arg = allows && command != nullptr && command->subcommands.empty();
  if (!allows_first_arg && (IsForeignName(name) || IsForeignName(name.substr(0, bar))))
    return engine::kRedisNames;
  if (name.starts_with('@')) return MachineVersionOfCategory(CategoryByName(name.substr(1)));
  if (command == nullptr) return 0;
  if (command->predecessor != nullptr) command = command->predecessor;
  uint8_t version = command->machine_version;
  for (const CommandSpec& sub : command->subcommands) {
    if (bar != name.npos && EqualsIgnoreCase(sub.name, name.substr(bar + 1))) {
      version = std::max(version, sub.machine_version);
    }
  }
  return version;
}

}  // namespace

uint8_t MachineVersionOfRule(std::string_view rule, CommandFinder find) {
  if (rule.starts_with('>') || rule.starts_with('<')) return 0;  // a password may have spaces
  if (rule.starts_with('(')) rule.remove_prefix(1);
  if (rule.ends_with(')')) rule.remove_suffix(1);
  uint8_t version = 0;
  while (!rule.empty()) {
    const std::string_view word = rule.substr(0, rule.find(' '));
    rule.remove_prefix(std::min(word.size() + 1, rule.size()));
    if (EqualsIgnoreCase(word, "alldbs")) version = std::max(version, engine::kMigration);
    if (EqualsIgnoreCase(word, "resetdbs") || EqualsIgnoreCase(word.substr(0, 3), "db="))
      version = std::max(version, engine::kSharedClusters);
    if (word.starts_with('+') || word.starts_with('-')) {
      version = std::max(version, MachineVersionOfName(word.substr(1), word[0] == '+', find));
    }
  }
  return version;
}

}  // namespace metastore::commands
