// Rules of users as pure data. How they are enforced is tests/server/commands/acl_commands_test.cc.
#include "acl/user.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "acl/user_store.h"
#include "tests/support/command_harness.h"

namespace metastore::commands {
namespace {

using test::FindCommand;

constexpr std::string_view kHashOfP =
    "148de9c5a7a44d19e56cd9ae1a554bf67847afb0c58f6e12fa29ac7ddfca9940";

User Make(const std::vector<std::string>& rules) {
  User user("u", 7);
  for (const std::string& rule : rules) {
    const Status set = user.SetRule(rule, FindCommand);
    EXPECT_TRUE(set.ok()) << rule << ": " << set.message();
  }
  return user;
}

std::string ErrorOf(const std::vector<std::string>& rules) {
  User user("u");
  Status last;
  for (const std::string& rule : rules) last = user.SetRule(rule, FindCommand);
  return last.message();
}

Verdict Check(const User& user, const std::vector<std::string>& words, int db = 0) {
  const std::vector<std::string_view> args(words.begin(), words.end());
  const CommandSpec* container = FindCommand(args[0]);
  const CommandSpec* spec = FindSubcommand(container, args);
  return user.Check({spec, spec == container ? nullptr : container}, args, {db});
}
bool May(const User& user, const std::vector<std::string>& words) {
  return Check(user, words).ok();
}

TEST(UserTest, ANewUserMayDoNothingAndTheDefaultOneEverything) {
  EXPECT_EQ(User("u").Describe(), "user u off sanitize-payload resetchannels -@all");
  EXPECT_FALSE(May(User("u"), {"get", "k"}));
  EXPECT_EQ(User::Default().Describe(), "user default on nopass sanitize-payload ~* &* +@all");
  EXPECT_TRUE(User::Default().MayDoEverything());
}

TEST(UserTest, RulesAreShownAsRedisShowsThem) {
  EXPECT_EQ(Make({"on", ">p", "~a*", "%R~b*", "%w~c", "&ch", "+GET", "+set", "+@hash", "-hget",
                  "+xinfo|stream", "(~x +get %RW~y)", "(allkeys +@all -@write)"})
                .Describe(),
            "user u on sanitize-payload #" + std::string(kHashOfP) +
                " ~a* %R~b* %W~c resetchannels &ch -@all +get +set +@hash -hget +xinfo|stream (~x "
                "~y resetchannels -@all +get) (~* resetchannels +@all -@write)");
}

TEST(UserTest, ARuleTakesThePlaceOfThoseThatItCovers) {
  EXPECT_EQ(Make({"+xinfo|stream", "+get", "+xinfo"}).selectors()[0].DescribeCommands(),
            "-@all +get +xinfo");
  EXPECT_EQ(Make({"+get", "-@read", "+get"}).selectors()[0].DescribeCommands(),
            "-@all -@read +get");
  EXPECT_EQ(Make({"+get", "+@all", "-get", "-@all"}).selectors()[0].DescribeCommands(), "-@all");
  EXPECT_EQ(Make({"%R~a", "%W~a"}).selectors()[0].DescribeKeys(), "~a");
}

TEST(UserTest, WrongRulesAreToldInRedissWords) {
  EXPECT_EQ(ErrorOf({"+nope"}), "Unknown command or category name in ACL");
  EXPECT_EQ(ErrorOf({"+@nope"}), "Unknown command or category name in ACL");
  EXPECT_EQ(ErrorOf({"-get|x"}), "Unknown command or category name in ACL");
  EXPECT_EQ(ErrorOf({"+xinfo|nope"}), "Unknown command or category name in ACL");
  EXPECT_EQ(ErrorOf({"+xinfo|stream|x"}), "Allowing first-arg of a subcommand is not supported");
  for (const char* rule : {"foo", "+get|", "%X~a", "%~a", "%RR~a", "%", "~a b", "&a b", "", "on)",
                           "(", "(on)", "(>p)"}) {
    EXPECT_EQ(ErrorOf({rule}), "Syntax error") << rule;
  }
  EXPECT_EQ(
      ErrorOf({"~*", "~x"}),
      "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not "
      "have any effect. Try 'resetkeys' to start with an empty list of patterns");
  EXPECT_EQ(
      ErrorOf({"&*", "&x"}),
      "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does "
      "not have any effect. Try 'resetchannels' to start with an empty list of channels");
  EXPECT_EQ(ErrorOf({"<zz"}), "The password you are trying to remove from the user does not exist");
  EXPECT_EQ(
      ErrorOf({"#zz"}),
      "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
      "characters");
}

TEST(UserTest, SelectorsMayStandInSeveralArguments) {
  const std::vector<std::string_view> whole = {"on", "(~a", "+get", "~b)", "+set"};
  EXPECT_EQ(*JoinSelectors(whole), (std::vector<std::string>{"on", "(~a +get ~b)", "+set"}));
  const std::vector<std::string_view> open = {"on", "(~a", "+get"};
  EXPECT_EQ(JoinSelectors(open).status().message(),
            "ERR Unmatched parenthesis in acl selector starting at '(~a'.");
}

TEST(UserTest, PasswordsAreWhatTheyWereSetTo) {
  User user = Make({">p", "#" + HashPassword("q")});
  EXPECT_TRUE(user.Accepts("p"));
  EXPECT_TRUE(user.Accepts("q"));
  EXPECT_FALSE(user.Accepts(""));
  EXPECT_FALSE(user.Accepts(kHashOfP));
  EXPECT_TRUE(user.SetRule("<p", FindCommand).ok());
  EXPECT_FALSE(user.Accepts("p"));
  EXPECT_TRUE(Make({">p", "nopass"}).Accepts("anything"));
  EXPECT_FALSE(Make({"nopass", "resetpass"}).Accepts("p"));
}

// Bytes of the state: all versions must read them.
TEST(UserTest, EncodesAsItDid) {
  const User user = Make({"on", "~a", "+get", "(%R~b +@read)"});
  const std::string bytes = user.Encode();
  EXPECT_EQ(bytes, std::string("\0\0\0\0\0\0\0\7", 8) +
                       "\4\2on\20sanitize-payload\5%RW~a\4+get"
                       "\2\4%R~b\6+@read");
}

TEST(UserTest, IsTheSameAfterTheState) {
  for (const std::vector<std::string>& rules : std::vector<std::vector<std::string>>{
           {},
           {"on", "nopass", "allkeys", "allchannels", "+@all", "-@write", "+set", "+set|x"},
           {">p", ">q", "~a)", "%R~(b", "&c", "+get", "(~a) +get)", "(+@all -xinfo|stream)"},
           {"skip-sanitize-payload", "-get", "(allkeys)"}}) {
    const User user = Make(rules);
    const std::optional<User> decoded = User::Decode("u", user.Encode(), FindCommand);
    ASSERT_TRUE(decoded.has_value());
    EXPECT_EQ(decoded->Describe(), user.Describe());
    EXPECT_EQ(decoded->id(), 7u);
  }
  EXPECT_FALSE(User::Decode("u", "short", FindCommand).has_value());
  EXPECT_FALSE(User::Decode("u", User("u").Encode() + "\5x", FindCommand).has_value());
}

TEST(UserTest, ACommandThatThisVersionDoesNotKnowStaysInTheRules) {
  const auto none = [](std::string_view) -> const CommandSpec* { return nullptr; };
  const std::string bytes = Make({"~*", "+get", "+set"}).Encode();
  const std::optional<User> decoded = User::Decode("u", bytes, none);
  ASSERT_TRUE(decoded.has_value());
  EXPECT_EQ(decoded->Encode(), bytes);
  EXPECT_FALSE(May(*decoded, {"get", "k"}));
}

TEST(UserTest, TheLastRuleThatNamesACommandCounts) {
  const User user = Make({"~*", "+@read", "-@string", "+getrange", "+xinfo", "-xinfo|groups"});
  EXPECT_FALSE(May(user, {"get", "k"}));
  EXPECT_TRUE(May(user, {"getrange", "k", "0", "1"}));
  EXPECT_TRUE(May(user, {"hget", "k", "f"}));
  EXPECT_FALSE(May(user, {"hset", "k", "f", "v"}));
  EXPECT_TRUE(May(user, {"xinfo", "stream", "k"}));
  EXPECT_FALSE(May(user, {"xinfo", "groups", "k"}));
  EXPECT_FALSE(May(Make({"~*", "+@stream", "-xinfo"}), {"xinfo", "stream", "k"}));
  const User first_arg = Make({"~*", "+get|k"});
  EXPECT_TRUE(May(first_arg, {"get", "K"}));
  EXPECT_FALSE(May(first_arg, {"get", "l"}));
}

TEST(UserTest, KeysNeedWhatTheCommandDoesWithThem) {
  const User user = Make({"+@all", "%R~r*", "%W~w*", "~b*"});
  EXPECT_TRUE(May(user, {"get", "r"}));
  EXPECT_FALSE(May(user, {"get", "w"}));
  EXPECT_TRUE(May(user, {"set", "w", "v"}));
  EXPECT_FALSE(May(user, {"set", "w", "v", "get"}));
  EXPECT_TRUE(May(user, {"copy", "r", "w"}));
  EXPECT_EQ(Check(user, {"copy", "w", "r"}).position, 1);
  EXPECT_TRUE(May(user, {"mset", "w", "1", "b", "1"}));
  EXPECT_FALSE(May(user, {"mset", "w", "1", "x", "1"}));
}

TEST(UserTest, EveryKeyIsFoundHoweverTheCommandNamesIt) {
  const User user = Make({"+@all", "~s*"});
  for (const std::vector<std::string>& words : std::vector<std::vector<std::string>>{
           {"eval", "return 1", "2", "s", "x"},
           {"fcall_ro", "f", "1", "x"},
           {"zunionstore", "s", "2", "s", "x"},
           {"zinter", "2", "s", "x"},
           {"lmpop", "1", "x", "left"},
           {"blmpop", "0", "1", "x", "left"},
           {"sintercard", "2", "s", "x", "limit", "1"},
           {"sort", "s", "store", "s", "store", "x"},
           {"georadius", "s", "0", "0", "1", "m", "store", "s", "store", "x"},
           {"georadiusbymember", "s", "m", "1", "m", "store", "s", "storedist", "x"},
           {"geosearchstore", "s", "x", "frommember", "m", "byradius", "1", "m"},
           {"xread", "count", "1", "streams", "s", "x", "0", "0"},
           {"xreadgroup", "count", "1", "group", "g", "streams", "streams", "x", ">"},
           {"xreadgroup", "noack", "group", "g", "streams", "streams", "s", "x", ">", ">"},
           {"bitop", "not", "s", "x"},
           {"object", "encoding", "x"},
           {"xgroup", "create", "x", "g", "0"},
           {"restore", "x", "0", "v"},
           {"rename", "s", "x"},
           {"pfcount", "s", "x"},
           {"touch", "s", "x"}}) {
    const Verdict verdict = Check(user, words);
    EXPECT_EQ(verdict.denial, Denial::kKey) << words[0];
    EXPECT_EQ(words[static_cast<size_t>(verdict.position)], "x") << words[0];
  }
  EXPECT_TRUE(May(user, {"xread", "streams", "s", "streams", "0", "0"}));
  EXPECT_TRUE(May(user, {"eval", "return 1", "0", "x"}));
}

TEST(UserTest, SortsPatternsNeedAllKeys) {
  const User some = Make({"+@all", "~k"});
  EXPECT_TRUE(May(some, {"sort", "k", "by", "nosort"}));
  EXPECT_EQ(Check(some, {"sort", "k", "by", "x*"}).denial, Denial::kSortBy);
  EXPECT_EQ(Check(some, {"sort_ro", "k", "limit", "0", "1", "get", "#"}).denial, Denial::kSortGet);
  EXPECT_TRUE(May(Make({"+@all", "~k", "%R~*"}), {"sort", "k", "by", "x*", "get", "y*"}));
}

TEST(UserTest, ChannelsMatchAndPatternsMustBeTheSame) {
  const User user = Make({"+@all", "~*", "&a*"});
  EXPECT_TRUE(May(user, {"publish", "ab", "m"}));
  EXPECT_EQ(Check(user, {"spublish", "b", "m"}).denial, Denial::kChannel);
  EXPECT_TRUE(user.AllowsChannel("a*", true));
  EXPECT_FALSE(user.AllowsChannel("ab*", true));
}

TEST(UserTest, OneSelectorMustAllowAllOfACommand) {
  const User user = Make({"+get", "~a", "(+set ~b)"});
  EXPECT_TRUE(May(user, {"set", "b", "v"}));
  EXPECT_FALSE(May(user, {"set", "a", "v"}));
  const std::vector<std::string_view> args = {"set", "a", "v"};
  const NamedCommand set{FindCommand("set"), nullptr};
  const Verdict verdict = user.Check(set, args, {});
  EXPECT_EQ(user.Explain(verdict, set, args), "No permissions to access a key");
  EXPECT_EQ(user.Explain(verdict, set, args, true),
            "User u has no permissions to access the 'a' key");
}

TEST(UserStoreTest, TheTableHasLimits) {
  test::MemoryTxn txn;
  EXPECT_FALSE(StoreUser(txn, User(std::string(kMaxUserNameBytes + 1, 'n'))).ok());
  User large("large");
  for (int i = 0; i < 70; ++i) {
    EXPECT_TRUE(large.SetRule("~" + std::string(1000, 'x') + std::to_string(i), FindCommand).ok());
  }
  EXPECT_EQ(StoreUser(txn, large).message(), "ERR the rules of a user may take at most 64 KB");
  EXPECT_TRUE(StoreUser(txn, User("b")).ok());
  EXPECT_TRUE(StoreUser(txn, User("x")).ok());
  std::string names;
  for (const User& user : AllUsers(txn, FindCommand)) names += user.name() + " ";
  EXPECT_EQ(names, "b default x ");
  EXPECT_TRUE(DeleteUser(txn, "x"));
  EXPECT_FALSE(DeleteUser(txn, "x"));
  EXPECT_FALSE(FindUser(txn, "x", FindCommand).has_value());
}

}  // namespace
}  // namespace metastore::commands
