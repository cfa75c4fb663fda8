#include "server/commands/command_syntax.h"

#include <gtest/gtest.h>

#include <set>

#include "commands/core/command_table.h"
#include "commands/core/keys.h"

namespace metastore::server {
namespace {

// With the number of words in the name; containers are left out, as nobody can send them alone.
template <class Visit>
void ForEachCommand(const Visit& visit) {
  const CommandTable& table = CommandTable::All();
  for (uint32_t i = 0; i < table.size(); ++i) {
    const Command& command = table.at(i);
    if (command.subcommands.empty()) visit(command, command.parent == nullptr ? 1 : 2);
  }
}

// How many words the arguments are at least, and whether there may be more.
struct Length {
  int least = 0;
  bool open = false;
};

Length LengthOf(const std::vector<Argument>& arguments);

Length LengthOf(const Argument& argument) {
  Length length;
  if (argument.type == "oneof") {
    std::set<int> lengths;
    for (Argument choice : argument.arguments) {
      choice.optional = false;  // one of them must be there
      const Length one = LengthOf(choice);
      lengths.insert(one.least);
      length.open |= one.open;
    }
    length.least = *lengths.begin();
    length.open |= lengths.size() > 1;
  } else if (argument.type == "block") {
    length = LengthOf(argument.arguments);
  } else if (argument.type != "pure-token") {
    length.least = 1;
  }
  if (!argument.token.empty()) ++length.least;
  if (argument.optional) length.least = 0;
  length.open |= argument.optional || argument.multiple;
  return length;
}

Length LengthOf(const std::vector<Argument>& arguments) {
  Length sum;
  for (const Argument& argument : arguments) {
    Length length = LengthOf(argument);
    sum.least += length.least;
    sum.open |= length.open;
  }
  return sum;
}

TEST(CommandSyntaxTest, UsageMarksOptionsChoicesAndRepetition) {
  const auto usage = [](std::string_view name) {
    return Usage(name, ParseSyntax(CommandTable::All().FindByFullName(name)->spec->syntax));
  };
  EXPECT_EQ(usage("dbsize"), "DBSIZE");
  EXPECT_EQ(usage("client|pause"), "CLIENT PAUSE <timeout> [WRITE | ALL]");
  EXPECT_EQ(usage("client|reply"), "CLIENT REPLY (ON | OFF | SKIP)");
  EXPECT_EQ(usage("hset"), "HSET <key> (<field> <value>)...");
  EXPECT_EQ(usage("pfadd"), "PFADD <key> [<element>...]");
  EXPECT_EQ(usage("bitfield_ro"), "BITFIELD_RO <key> [GET <encoding> <offset>]...");
}

// A command without its syntax is found here, as is an argument that was forgotten.
TEST(CommandSyntaxTest, EveryCommandTakesAsManyArgumentsAsItsAritySays) {
  // Redis does not document what these take.
  const std::set<std::string> undocumented = {"debug", "psync", "quit", "replconf"};
  ForEachCommand([&](const Command& command, int name_words) {
    if (undocumented.count(command.full_name)) return;
    // The arities of the references do not follow from their syntax either.
    if (command.full_name.starts_with("geosearch") || command.full_name == "hotkeys|start") return;
    if (command.full_name.starts_with("cluster|migrat")) return;
    const Length length = LengthOf(ParseSyntax(command.spec->syntax));
    const int least = name_words + length.least;
    EXPECT_EQ(length.open ? -least : least, command.spec->arity) << command.full_name;
  });
}

TEST(CommandSyntaxTest, TheDeclarationsOfARowAgree) {
  ForEachCommand([](const Command& command, int) {
    SCOPED_TRACE(command.full_name);
    const commands::CommandSpec& spec = *command.spec;
    EXPECT_EQ((spec.flags & commands::kBlocking) != 0, spec.blocking != nullptr);
    EXPECT_TRUE(spec.in_script == nullptr || spec.handler.local != nullptr);
  });
}

void Collect(const std::vector<Argument>& arguments, std::set<int>* key_specs,
             std::set<std::string_view>* types) {
  for (const Argument& argument : arguments) {
    types->insert(argument.type);
    if (argument.key_spec_index) key_specs->insert(*argument.key_spec_index);
    Collect(argument.arguments, key_specs, types);
  }
}

TEST(CommandSyntaxTest, KeysAreThoseOfTheKeySpecifications) {
  ForEachCommand([&](const Command& command, int) {
    std::set<int> used, there;
    std::set<std::string_view> types;
    Collect(ParseSyntax(command.spec->syntax), &used, &types);
    const std::vector<commands::KeySpec> specs = commands::KeySpecsOf(*command.spec);
    for (size_t i = 0; i < specs.size(); ++i) {
      if (command.spec->inner_at != 0 && specs[i].search == commands::KeySearch::kUnknown) continue;
      if (!(specs[i].effects & commands::kKeyNotKey)) there.insert(static_cast<int>(i));
    }
    EXPECT_EQ(used, there) << command.full_name;
  });
}

TEST(CommandSyntaxTest, TypesAreRediss) {
  std::set<int> key_specs;
  std::set<std::string_view> types;
  ForEachCommand([&](const Command& command, int) {
    Collect(ParseSyntax(command.spec->syntax), &key_specs, &types);
  });
  EXPECT_EQ(types, (std::set<std::string_view>{"block", "double", "integer", "key", "oneof",
                                               "pattern", "pure-token", "string", "unix-time"}));
}

}  // namespace
}  // namespace metastore::server
