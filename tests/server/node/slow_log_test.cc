#include "server/node/slow_log.h"

#include "tests/server/handler_test.h"

namespace metastore::server {
namespace {

using resp::Value;

class SlowLogTest : public HandlerTest {
 protected:
  void Took(std::initializer_list<std::string_view> args, int64_t ns) {
    std::vector<std::string_view> words(args);
    const Command* command = server_.commands().Find(words[0]);
    if (const Command* subcommand = command->FindSubcommand(words[1])) command = subcommand;
    server_.slow_log().Took(*session_, *command, words, ns);
  }
  Value Entry(int64_t id, int64_t us, std::vector<Value> args) {
    return Value::Array({Int(id), Int(1'000'000'000), Int(us), Value::Array(std::move(args)),
                         Bulk(session_->identity.peer_address), Bulk(session_->identity.name)});
  }
};

TEST_F(SlowLogTest, ShowsTheLastCommandsThatTookAsLong) {
  server_.slow_log().SetLimits(10'000, 2);
  Took({"GET", "b"}, 9'999);
  EXPECT_EQ(Run({"SLOWLOG", "LEN"}), Int(0));
  for (std::string_view key : {"c", "d", "e"}) Took({"GET", key}, 10'500);
  EXPECT_EQ(Run({"SLOWLOG", "LEN"}), Int(2));
  const Value last = Entry(2, 10, {Bulk("GET"), Bulk("e")});
  EXPECT_EQ(Run({"SLOWLOG", "GET", "1"}), Value::Array({last}));
  EXPECT_EQ(Run({"SLOWLOG", "GET", "-1"}),
            Value::Array({last, Entry(1, 10, {Bulk("GET"), Bulk("d")})}));
  EXPECT_EQ(Run({"SLOWLOG", "GET", "-2"}),
            Error("ERR count should be greater than or equal to -1"));
  EXPECT_EQ(Run({"SLOWLOG", "RESET"}), Ok());
  Took({"GET", "f"}, 10'000);
  EXPECT_EQ(Run({"SLOWLOG", "GET"}), Value::Array({Entry(3, 10, {Bulk("GET"), Bulk("f")})}))
      << "numbers go on";
}

TEST_F(SlowLogTest, KeepsNoPasswords) {
  server_.slow_log().SetLimits(0, 10);
  Took({"AUTH", "secret"}, 1);
  Took({"HELLO", "3", "AUTH", "default", "secret"}, 1);
  Took({"CONFIG", "SET", "requirepass", "secret"}, 1);
  Took({"CONFIG", "SET", "tls-key-file-pass", "secret"}, 1);
  EXPECT_EQ(Run({"SLOWLOG", "LEN"}), Int(4));
  EXPECT_EQ(Raw({"SLOWLOG", "GET"}).find("secret"), std::string::npos);
}

TEST(SlowCommandTest, LongCommandsAreShortenedAsInRedis) {
  const std::string longest(128, 'x'), longer = longest + "yz";
  std::vector<std::string_view> args(32, longest);
  args[1] = longer;
  commands::SlowCommand slow(1, args);
  EXPECT_EQ(slow.args.size(), 32u);
  EXPECT_EQ(slow.args[0], longest);
  EXPECT_EQ(slow.args[1], longest + "... (2 more bytes)");
  args.push_back("last");
  slow = commands::SlowCommand(1, args);
  EXPECT_EQ(slow.args.size(), 32u);
  EXPECT_EQ(slow.args[31], "... (2 more arguments)");
}

}  // namespace
}  // namespace metastore::server
