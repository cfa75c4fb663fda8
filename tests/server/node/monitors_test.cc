#include "server/node/monitors.h"

#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

class MonitorsTest : public LoopTest {
 protected:
  MonitorsTest() : LoopTest(2) {
    client_.session()->identity.peer_address = "127.0.0.1:4711";
    clock_.wall_ms = 1'700'000'000'042;
    EndOfTurn();
  }

  Client client_ = NewClient();
};

TEST_F(MonitorsTest, AMonitorSeesWhatTheNodeTakes) {
  Client monitor = NewClient();
  EXPECT_EQ(monitor.Run("MONITOR"), "+OK\r\n");
  client_.Run({"SET", "k", "a\"b\\\n\r\t\a\b\x01\xff"});
  const std::string head = "+1700000000.042000 [0 127.0.0.1:4711] ";
  EXPECT_EQ(monitor.Received(), head + "\"SET\" \"k\" \"a\\\"b\\\\\\n\\r\\t\\a\\b\\x01\\xff\"\r\n");
  client_.Run("SELECT 3");
  EXPECT_EQ(monitor.Received(), "+1700000000.042000 [3 127.0.0.1:4711] \"SELECT\" \"3\"\r\n");
  client_.Run("SELECT 0");
  monitor.Received();
  client_.Run("GET");
  client_.Run("CONFIG GET save");
  client_.Run("nosuch");
  EXPECT_EQ(monitor.Received(), "") << "refused, or an administrator's";
  client_.Run("AUTH default secret");
  client_.Run("HELLO 2 AUTH default secret SETNAME n");
  EXPECT_EQ(monitor.Received(),
            head + "\"AUTH\" \"(redacted)\" \"(redacted)\"\r\n" + head +
                "\"HELLO\" \"2\" \"AUTH\" \"(redacted)\" \"(redacted)\" \"SETNAME\" \"n\"\r\n");
}

TEST_F(MonitorsTest, AClientOfAUnixSocketIsShownAsInRedis) {
  client_.session()->identity.by_unix_socket = true;
  client_.session()->identity.peer_address = "/run/s:0";
  Client monitor = NewClient();
  monitor.Run("MONITOR");
  client_.Run("PING");
  EXPECT_EQ(monitor.Received(), "+1700000000.042000 [0 unix:/run/s] \"PING\"\r\n");
  EXPECT_NE(client_.Run("CLIENT INFO").find(" flags=U "), std::string::npos);
}

TEST_F(MonitorsTest, ScriptsAreShownAndATransactionWhenItRuns) {
  const std::string head = "+1700000000.042000 [";
  const std::string client = " 127.0.0.1:4711] ";
  Client monitor = NewClient();
  monitor.Run("MONITOR");
  client_.Run("EVAL return{} 1 k");
  client_.Run("EVAL_RO return{} 1 k");
  EXPECT_EQ(monitor.Received(), head + "0" + client + "\"EVAL\" \"return{}\" \"1\" \"k\"\r\n" +
                                    head + "0" + client +
                                    "\"EVAL_RO\" \"return{}\" \"1\" \"k\"\r\n");
  client_.Run("MULTI");
  monitor.Received();
  for (const char* line : {"SET k v", "SELECT 3", "GET k", "CONFIG GET save"}) client_.Run(line);
  EXPECT_EQ(monitor.Received(), "") << "it may still be discarded";
  client_.Run("EXEC");
  EXPECT_EQ(monitor.Received(), head + "0" + client + "\"SET\" \"k\" \"v\"\r\n" + head + "0" +
                                    client + "\"SELECT\" \"3\"\r\n" + head + "3" + client +
                                    "\"GET\" \"k\"\r\n" + head + "0" + client + "\"EXEC\"\r\n");
}

TEST_F(MonitorsTest, AMonitorDoesNotReadKeysAndEndsWithReset) {
  Client monitor = NewClient();
  monitor.Run("MONITOR");
  EXPECT_EQ(monitor.Run("MONITOR"), "");
  EXPECT_EQ(monitor.Run("GET k"), "-ERR Replica can't interact with the keyspace\r\n");
  EXPECT_EQ(monitor.Run("PUBLISH a b"), "-ERR Replica can't interact with the keyspace\r\n");
  EXPECT_NE(client_.Run("CLIENT LIST").find(" flags=O "), std::string::npos);
  monitor.Received();
  EXPECT_EQ(monitor.Run("RESET"), "+RESET\r\n");
  client_.Run("PING");
  EXPECT_EQ(monitor.Received(), "");
  EXPECT_FALSE(server_.monitors().any());
  monitor.Run("MONITOR");
  monitor.Close();
  EXPECT_FALSE(server_.monitors().any());
}

}  // namespace
}  // namespace metastore::server
