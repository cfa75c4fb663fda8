#include "acl/selector.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "acl/foreign_names.h"
#include "base/glob.h"
#include "base/parse.h"
#include "commands/core/categories.h"
#include "commands/core/keys.h"
#include "commands/core/named_databases.h"

namespace metastore::commands {
namespace {

constexpr uint8_t kMayRead = 1;
constexpr uint8_t kMayWrite = 2;

Status Bad(std::string what) { return Status::InvalidArgument(std::move(what)); }
Status BadSyntax() { return Bad("Syntax error"); }
Status Unknown() { return Bad("Unknown command or category name in ACL"); }
Status Useless(std::string_view all, std::string_view reset, std::string_view what) {
  return Bad("Adding a pattern after the * pattern (or the '" + std::string(all) +
             "' flag) is not valid and does not have any effect. Try '" + std::string(reset) +
             "' to start with an empty list of " + std::string(what));
}

bool HasSpaces(std::string_view text) {
  return std::ranges::any_of(text, [](char c) { return IsSpace(c) || c == '\0'; });
}

std::string Lower(std::string_view text) {
  std::string lower(text);
  std::transform(lower.begin(), lower.end(), lower.begin(), ToLowerAscii);
  return lower;
}

// "get", "client|list".
NamedCommand FindByFullName(CommandFinder find, std::string_view name) {
  const size_t bar = name.find('|');
  const CommandSpec* command = find(name.substr(0, bar));
  if (command == nullptr || bar == name.npos) return {command, nullptr};
  for (const CommandSpec& sub : command->subcommands) {
    if (EqualsIgnoreCase(sub.name, name.substr(bar + 1))) return {&sub, command};
  }
  return {};
}

// FindKeys looks behind the first word that a key may follow, as Redis's COMMAND GETKEYS does, but
// of several the last one counts: GEORADIUS … STORE a STORE b. So each of them is looked at.
std::vector<KeyUse> KeysToCheck(const CommandSpec& spec, Args args) {
  std::vector<KeyUse> keys = FindKeys(spec, args);
  for (const KeySpec& key : spec.key_specs) {
    if (key.search != KeySearch::kKeyword || key.range.last != 0) continue;
    for (size_t i = static_cast<size_t>(key.range.first); i + 1 < args.size(); ++i) {
      if (!EqualsIgnoreCase(args[i], key.keyword)) continue;
      keys.push_back({static_cast<int>(i) + 1, key.access, key.effects});
    }
  }
  return keys;
}

bool UsesCurrentDatabase(const CommandSpec& spec) {
  constexpr uint32_t kOnData = kAclKeyspace | kAclRead | kAclWrite | kAclSearch;
  const uint32_t categories = CategoriesOf(spec);
  if ((categories & kAclPubsub) != 0 || spec.Has(Trait::kSelects)) return false;
  if (spec.Has(Trait::kReplacesDatabase) && spec.Has(Trait::kNeedsOneGroup)) return false;
  return (categories & kOnData) != 0 || spec.keys.step != 0 || spec.Has(Trait::kCallsScript);
}

constexpr auto kReadsAnyKey = [](const auto& rule) {
  return rule.pattern == "*" && (rule.access & kMayRead) != 0;
};

}  // namespace

std::string NamedCommand::FullName() const {
  const std::string name(spec->name);
  return container == nullptr ? name : std::string(container->name) + "|" + name;
}

std::string_view ReasonOf(const Verdict& verdict) {
  if (verdict.denial == Denial::kDatabase) return "database";
  if (verdict.denial == Denial::kKey) return "key";
  return verdict.denial == Denial::kChannel ? "channel" : "command";
}

std::string ObjectOf(const Verdict& verdict, const NamedCommand& command, Args args) {
  return verdict.position == 0 ? command.FullName()
                               : std::string(args[static_cast<size_t>(verdict.position)]);
}

// --- rules -----------------------------------------------------------------------------------

Status Selector::SetRule(std::string_view rule, CommandFinder find) {
  const auto is = [rule](std::string_view word) { return EqualsIgnoreCase(rule, word); };
  if (is("allkeys") || is("~*") || is("resetkeys")) {
    all_keys_ = !is("resetkeys");
    keys_.clear();
  } else if (is("alldbs")) {
    databases_.reset();
  } else if (is("resetdbs")) {
    databases_.emplace();
  } else if (EqualsIgnoreCase(rule.substr(0, 3), "db=")) {
    return SetDatabaseRule(rule.substr(3));
  } else if (is("allchannels") || is("&*") || is("resetchannels")) {
    all_channels_ = !is("resetchannels");
    channels_.clear();
  } else if (is("allcommands") || is("+@all") || is("nocommands") || is("-@all")) {
    all_commands_ = is("allcommands") || is("+@all");
    commands_.clear();
  } else if (rule.starts_with('~') || rule.starts_with('%')) {
    return SetKeyRule(rule);
  } else if (rule.starts_with('&')) {
    return SetChannelRule(rule.substr(1));
  } else if (rule.starts_with('+') || rule.starts_with('-')) {
    Result<CommandRule> parsed = ParseCommandRule(rule, find);
    if (!parsed.ok()) return parsed.status();
    AddCommandRule(std::move(*parsed));
  } else {
    return BadSyntax();
  }
  return Status::Ok();
}

void Selector::RestoreRule(std::string_view rule, CommandFinder find) {
  if (SetRule(rule, find).ok() || rule.empty()) return;
  CommandRule unknown;
  unknown.allows = rule[0] == '+';
  unknown.text = Lower(rule.substr(1));
  commands_.push_back(std::move(unknown));
}

// "~pattern", or "%R~", "%W~" and "%RW~" before it. Without the tilde, the pattern is empty.
Status Selector::SetKeyRule(std::string_view rule) {
  if (all_keys_) return Useless("allkeys", "resetkeys", "patterns");
  uint8_t access = kMayRead | kMayWrite;
  const size_t tilde = std::min(rule.find('~'), rule.size());
  if (rule[0] == '%') {
    access = 0;
    for (char letter : rule.substr(1, tilde - 1)) {
      const char lower = ToLowerAscii(letter);
      const uint8_t added = lower == 'r' ? kMayRead : lower == 'w' ? kMayWrite : 0;
      if (added == 0 || (access & added) != 0) return BadSyntax();
      access |= added;
    }
    if (access == 0) return BadSyntax();
  }
  const std::string_view pattern = rule.substr(std::min(tilde + 1, rule.size()));
  if (HasSpaces(pattern)) return BadSyntax();
  const auto same = std::ranges::find(keys_, pattern, &KeyRule::pattern);
  if (same != keys_.end()) {
    same->access |= access;
  } else {
    keys_.push_back({std::string(pattern), access});
  }
  return Status::Ok();
}

Status Selector::SetChannelRule(std::string_view channel) {
  if (all_channels_) return Useless("allchannels", "resetchannels", "channels");
  if (HasSpaces(channel)) return BadSyntax();
  if (std::find(channels_.begin(), channels_.end(), channel) == channels_.end()) {
    channels_.emplace_back(channel);
  }
  return Status::Ok();
}

// "1,2" replaces the databases that were allowed before.
Status Selector::SetDatabaseRule(std::string_view list) {
  std::set<int64_t> databases;
  for (size_t begin = 0; begin <= list.size();) {
    std::string_view word = list.substr(begin, list.find(',', begin) - begin);
    begin += word.size() + 1;
    if (word.starts_with('+')) word.remove_prefix(1);
    int64_t db = -1;
    const auto parsed = std::from_chars(word.data(), word.data() + word.size(), db);
    if (word.empty() || parsed.ptr != word.data() + word.size()) return BadSyntax();
    if (db < 0 || db > INT32_MAX) return Bad("The provided database ID is out of range");
    databases.insert(db);
  }
  databases_ = std::move(databases);
  return Status::Ok();
}

Result<Selector::CommandRule> Selector::ParseCommandRule(std::string_view rule,
                                                         CommandFinder find) {
  CommandRule parsed;
  parsed.allows = rule[0] == '+';
  const std::string_view name = rule.substr(1);
  parsed.text = Lower(name);
  if (name.starts_with('@')) {
    parsed.category = CategoryByName(name.substr(1));
    if (parsed.category == 0 && !IsForeignName(name)) return Unknown();
    return parsed;
  }
  parsed.command = FindByFullName(find, name).spec;
  const size_t bar = name.rfind('|');
  if (parsed.command != nullptr) return parsed;
  const NamedCommand command = FindByFullName(find, name.substr(0, bar));
  if (IsForeignName(name) || (parsed.allows && IsForeignName(name.substr(0, bar)))) {
    // It matches nothing, unless Redis's subcommand is a first argument here: "ft.config|set".
    if (command.spec == nullptr || !command.spec->subcommands.empty()) return parsed;
  } else if (!parsed.allows || bar == name.npos) {
    return Unknown();
  }
  // "+select|0": the command with that first argument alone.
  if (command.spec == nullptr) return Unknown();
  if (command.container != nullptr) {
    return Bad("Allowing first-arg of a subcommand is not supported");
  }
  if (bar + 1 == name.size()) return BadSyntax();
  if (!command.spec->subcommands.empty()) return Unknown();
  parsed.command = command.spec;
  parsed.has_first_arg = true;
  parsed.first_arg = parsed.text.substr(bar + 1);
  return parsed;
}

// What the rule says anew is forgotten.
void Selector::AddCommandRule(CommandRule rule) {
  std::erase_if(commands_, [&rule](const CommandRule& old) {
    return old.text == rule.text || old.text.starts_with(rule.text + "|");
  });
  commands_.push_back(std::move(rule));
}

std::vector<std::string> Selector::Rules() const {
  std::vector<std::string> rules;
  if (all_keys_) rules.push_back("~*");
  for (const KeyRule& key : keys_) {
    std::string rule = "%";
    if ((key.access & kMayRead) != 0) rule += 'R';
    if ((key.access & kMayWrite) != 0) rule += 'W';
    rules.push_back(rule + "~" + key.pattern);
  }
  if (all_channels_) rules.push_back("&*");
  for (const std::string& channel : channels_) rules.push_back("&" + channel);
  if (databases_) rules.push_back(DescribeDatabases());
  if (all_commands_) rules.push_back("+@all");
  for (const CommandRule& rule : commands_) rules.push_back((rule.allows ? "+" : "-") + rule.text);
  return rules;
}

// --- what is shown ---------------------------------------------------------------------------

std::string Selector::DescribeKeys() const {
  if (all_keys_) return "~*";
  std::string text;
  for (const KeyRule& key : keys_) {
    if (!text.empty()) text += ' ';
    if (key.access == kMayRead) text += "%R";
    if (key.access == kMayWrite) text += "%W";
    text += "~" + key.pattern;
  }
  return text;
}

std::string Selector::DescribeChannels() const {
  if (all_channels_) return "&*";
  std::string text;
  for (const std::string& channel : channels_) text += (text.empty() ? "&" : " &") + channel;
  return text;
}

std::string Selector::DescribeDatabases() const {
  if (!databases_) return "";
  return databases_->empty() ? "resetdbs" : fmt::format("db={}", fmt::join(*databases_, ","));
}

std::string Selector::DescribeCommands() const {
  std::string text = all_commands_ ? "+@all" : "-@all";
  for (const CommandRule& rule : commands_) text += (rule.allows ? " +" : " -") + rule.text;
  return text;
}

std::string Selector::Describe() const {
  std::string text = DescribeKeys();
  if (!text.empty()) text += ' ';
  if (!all_channels_) text += "resetchannels ";
  const std::string channels = DescribeChannels();
  if (!channels.empty()) text += channels + " ";
  if (databases_) text += DescribeDatabases() + " ";
  return text + DescribeCommands();
}

// --- what is allowed -------------------------------------------------------------------------

bool Selector::AllowsEverything() const {
  return all_keys_ && all_channels_ && all_commands_ && !databases_ &&
         std::ranges::all_of(commands_, &CommandRule::allows);
}

bool Selector::AllowsDatabase(int db) const {
  return !databases_ || db == CommandPlace::kAnyDatabase || databases_->contains(db);
}

bool Selector::AllowsAllDatabases() const {
  for (int db = 0; db < engine::kDatabases; ++db) {
    if (!AllowsDatabase(db)) return false;
  }
  return true;
}

Verdict Selector::CheckDatabases(const NamedCommand& command, Args args, CommandPlace place) const {
  const CommandSpec& spec = *command.spec;
  if (place.db == CommandPlace::kAnyDatabase || AllowsAllDatabases()) return {};
  if (spec.Has(Trait::kSpansDatabases) || spec.Has(Trait::kSendsSnapshot) ||
      (command.container != nullptr && command.container->Has(Trait::kImportsKeys))) {
    return {Denial::kDatabase};
  }
  const bool has_arguments = ArityFits(spec, args);
  for (const NamedDatabase& named : NamedDatabases(spec, has_arguments ? args : Args())) {
    if (!AllowsDatabase(named.db)) return {Denial::kDatabase, named.position};
  }
  if (!UsesCurrentDatabase(spec)) return {};
  if (!AllowsDatabase(place.db)) return {Denial::kDatabase};
  if (place.db != 0 || place.change_stream.empty() || !has_arguments) return {};
  for (const KeyUse& key : KeysToCheck(spec, args)) {
    if (args[static_cast<size_t>(key.position)] == place.change_stream)
      return {Denial::kKey, key.position};
  }
  return {};
}

bool Selector::AllowsCommand(const NamedCommand& command, Args args) const {
  if ((command.spec->flags & kNoAuth) != 0) return true;
  uint32_t categories = CategoriesOf(*command.spec) & ~command.later_categories;
  if (command.container != nullptr) categories |= CategoriesOf(*command.container);
  for (auto rule = commands_.rbegin(); rule != commands_.rend(); ++rule) {
    if (rule->category != 0) {
      if ((categories & rule->category) != 0) return rule->allows;
    } else if (rule->has_first_arg) {
      if (rule->command == command.spec && args.size() > 1 &&
          EqualsIgnoreCase(args[1], rule->first_arg)) {
        return rule->allows;
      }
    } else if (rule->command != nullptr &&
               (rule->command == command.spec || rule->command == command.container)) {
      return rule->allows;
    }
  }
  return all_commands_;
}

bool Selector::AllowsKey(std::string_view key, uint8_t effects) const {
  uint8_t access = 0;
  if ((effects & kKeyAccess) != 0) access |= kMayRead;
  if ((effects & (kKeyInsert | kKeyDelete | kKeyUpdate)) != 0) access |= kMayWrite;
  return std::any_of(keys_.begin(), keys_.end(), [key, access](const KeyRule& rule) {
    return (rule.access & access) == access && GlobMatch(rule.pattern, key);
  });
}

bool Selector::AllowsChannel(std::string_view channel, bool is_pattern) const {
  if (all_channels_) return true;
  return std::any_of(channels_.begin(), channels_.end(), [&](const std::string& pattern) {
    return is_pattern ? pattern == channel : GlobMatch(pattern, channel);
  });
}

Verdict Selector::Check(const NamedCommand& command, Args args, CommandPlace place) const {
  if (!AllowsCommand(command, args)) return {Denial::kCommand};
  if (databases_) {
    if (const Verdict verdict = CheckDatabases(command, args, place); !verdict.ok()) return verdict;
  }
  if (!ArityFits(*command.spec, args)) return {};
  if (!all_keys_) {
    // SYNC and IMPORT access keys that their arguments do not name.
    if (command.spec->Has(Trait::kSendsSnapshot) && std::ranges::none_of(keys_, kReadsAnyKey))
      return {Denial::kCommand};
    if (command.container != nullptr && command.container->Has(Trait::kImportsKeys))
      return {Denial::kCommand};
    for (const KeyUse& key : KeysToCheck(*command.spec, args)) {
      const std::string_view name = args[static_cast<size_t>(key.position)];
      if (!AllowsKey(name, key.effects)) return {Denial::kKey, key.position};
    }
  }
  if (all_channels_) return {};
  const bool are_patterns = command.spec->Has(Trait::kNamesPatterns);
  if (!are_patterns && !command.spec->Has(Trait::kNamesChannels)) return {};
  for (size_t i = 1; i < (command.spec->arity < 0 ? args.size() : 2); ++i) {
    if (!AllowsChannel(args[i], are_patterns)) {
      return {Denial::kChannel, static_cast<int>(i)};
    }
  }
  return {};
}

bool Selector::AllowsWithAnyKey(const NamedCommand& command, Args args, CommandPlace place) const {
  return (all_keys_ || std::ranges::any_of(keys_, kReadsAnyKey)) &&
         Check(command, args, place).ok();
}

}  // namespace metastore::commands
