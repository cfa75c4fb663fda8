// Io loops of one node with the real commands, on a FakeReplica: what clients are sent, without
// sockets.
#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_table.h"
#include "config/config.h"
#include "server/dispatch/dispatcher.h"
#include "server/node/server.h"
#include "server/session/session.h"
#include "tests/support/fake_clock.h"
#include "tests/support/fake_replica.h"
#include "tests/support/words.h"

namespace metastore::server {

class LoopTest : public testing::Test {
 protected:
  class Loop : public replica::LaneSink {
   public:
    Loop(Server* server, test::FakeReplica* replica, replica::Lane lane);
    ~Loop() override;
    void Deliver(replica::BatchReply reply) override;
    void Deliver(replica::ReadPermission permission) override;
    void Deliver(std::shared_ptr<const engine::CommitEvents> events) override;
    Dispatcher& dispatcher() { return dispatcher_; }

   private:
    LoopStats* const stats_;
    Dispatcher dispatcher_;
  };

  // A client that takes all it is sent, unless the test lets it wait.
  class Client {
   public:
    Client(Server* server, Loop* loop, int64_t now_ms);
    Client(Client&& other);
    ~Client();

    void Close();
    Session* session() { return session_.get(); }
    uint64_t id() const { return session_->id(); }

    // False: not taken, as a connection is told that waits then.
    bool Send(const test::Words& words);
    bool Send(std::string_view line);
    std::string Received();
    // A whole turn, and what came until its end.
    std::string Run(const test::Words& words);
    std::string Run(std::string_view line);

   private:
    Loop* loop_;
    std::unique_ptr<Session> session_;
  };

  explicit LoopTest(int loops = 1);
  ~LoopTest() override;

  Client NewClient(size_t loop = 0);
  Client NewResp3Client(size_t loop = 0);
  void EndOfTurn();

  test::FakeClock clock_;
  test::FakeReplica replica_{&CommandTable::All()};
  Config config_;
  Server server_{&replica_, &config_, &clock_, &CommandTable::All()};
  std::vector<std::unique_ptr<Loop>> loops_;
};

}  // namespace metastore::server
