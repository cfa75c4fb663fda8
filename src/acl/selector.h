// Selector: which commands may be said with which keys and channels, by the rules of Redis's ACL.
// Pure data. What a rule means depends on the command tables alone, so all replicas agree.
//
// Of the rules about commands the last one that names a command counts, be it by its own name, that
// of its container, or a category.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// A command, or a subcommand with its container.
struct NamedCommand {
  const CommandSpec* spec = nullptr;
  const CommandSpec* container = nullptr;
  uint32_t later_categories = 0;  // those that it lacked in the version of a script's log entry
  std::string FullName() const;   // "get", "client|list"
};
enum class Denial : uint8_t { kNone, kCommand, kDatabase, kKey, kChannel, kSortBy, kSortGet };
struct Verdict {
  Denial denial = Denial::kNone;
  int position = 0;  // of the database, key or channel, in args
  bool ok() const { return denial == Denial::kNone; }
};
// For ACL LOG: "command", "database", "key" or "channel", and which one.
std::string_view ReasonOf(const Verdict& verdict);
std::string ObjectOf(const Verdict& verdict, const NamedCommand& command, Args args);

// Where a command runs.
struct CommandPlace {
  static constexpr int kAnyDatabase = -1;

  int db = 0;
  // The key in database 0 that shows the changes of every database; empty: there is none.
  std::string_view change_stream = {};
};

class Selector {
 public:
  // A rule that later ones add to: "+get", "%R~key:*", "allchannels". The message of an error is
  // what Redis says of such a rule.
  Status SetRule(std::string_view rule, CommandFinder find);
  // The same for a rule of the state, which was a valid one when it was set. A command that this
  // version does not know is kept, and matches nothing.
  void RestoreRule(std::string_view rule, CommandFinder find);
  // Those that make this selector of a new one.
  std::vector<std::string> Rules() const;

  // As ACL GETUSER and ACL LIST show them.
  std::string DescribeKeys() const;
  std::string DescribeChannels() const;
  std::string DescribeDatabases() const;  // empty if it allows all
  std::string DescribeCommands() const;
  std::string Describe() const;

  // Any command, now and in later versions, with any database, key and channel.
  bool AllowsEverything() const;
  bool AllowsDatabase(int db) const;
  bool AllowsAllDatabases() const;
  // What has too few arguments to run names no key and no channel.
  Verdict Check(const NamedCommand& command, Args args, CommandPlace place) const;
  // The same for a command that reads keys which its arguments do not name.
  bool AllowsWithAnyKey(const NamedCommand& command, Args args, CommandPlace place) const;
  // A pattern must be one that was given, letter by letter.
  bool AllowsChannel(std::string_view channel, bool is_pattern) const;

 private:
  struct KeyRule {
    std::string pattern;
    uint8_t access;
  };
  struct CommandRule {
    bool allows = false;
    std::string text;  // "get", "client|id", "select|0", "@read"
    uint32_t category = 0;
    const CommandSpec* command = nullptr;
    bool has_first_arg = false;
    std::string first_arg;
  };

  static Result<CommandRule> ParseCommandRule(std::string_view rule, CommandFinder find);
  Status SetKeyRule(std::string_view rule);
  Status SetChannelRule(std::string_view channel);
  Status SetDatabaseRule(std::string_view list);
  void AddCommandRule(CommandRule rule);
  bool AllowsCommand(const NamedCommand& command, Args args) const;
  Verdict CheckDatabases(const NamedCommand& command, Args args, CommandPlace place) const;
  bool AllowsKey(std::string_view key, uint8_t effects) const;

  bool all_keys_ = false;
  bool all_channels_ = false;
  bool all_commands_ = false;
  std::optional<std::set<int64_t>> databases_;  // nothing: all
  std::vector<KeyRule> keys_;
  std::vector<std::string> channels_;
  std::vector<CommandRule> commands_;
};

}  // namespace metastore::commands
