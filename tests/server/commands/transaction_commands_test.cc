// Commands inside MULTI that a transaction has no place for.
#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

class TransactionCommandsTest : public LoopTest {};

TEST_F(TransactionCommandsTest, WhatTheClusterAnswersLaterIsRefusedInsideMulti) {
  Client client = NewClient();
  for (const char* line :
       {"RAFT TRANSFER 2", "RAFT ADD 4 http://127.0.0.1:1", "RAFT REMOVE 2", "RAFT PROMOTE 2",
        "RAFT RECONFIGURE REMOVE 2", "SENTINEL FAILOVER mymaster"}) {
    EXPECT_EQ(client.Run("MULTI"), "+OK\r\n");
    EXPECT_EQ(client.Run(line), "-ERR Command not allowed inside a transaction\r\n") << line;
    EXPECT_EQ(client.Run("EXEC"),
              "-EXECABORT Transaction discarded because of previous errors.\r\n");
  }
  EXPECT_TRUE(replica_.changes.empty());
}

TEST_F(TransactionCommandsTest, MonitorIsRefusedByExec) {
  Client client = NewClient();
  client.Run("MULTI");
  EXPECT_EQ(client.Run("MONITOR"), "+QUEUED\r\n");
  EXPECT_EQ(client.Run("EXEC"), "*1\r\n-ERR MONITOR isn't allowed for DENY BLOCKING client\r\n");
  EXPECT_EQ(client.Run("PING"), "+PONG\r\n");
}

TEST_F(TransactionCommandsTest, ARefusedExecSaysSoWithoutMultiToo) {
  Client client = NewClient();
  const std::string head = "-EXECABORT Transaction discarded because of: ";
  EXPECT_EQ(client.Run("EXEC now"), head + "wrong number of arguments for 'exec' command\r\n");
  client.Run("SUBSCRIBE news");
  EXPECT_EQ(client.Run("EXEC"),
            head +
                "Can't execute 'exec': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / "
                "RESET are allowed in this context\r\n");
}

}  // namespace
}  // namespace metastore::server
