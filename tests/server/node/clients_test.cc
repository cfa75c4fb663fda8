#include "server/node/clients.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace metastore::server {
namespace {

class Wakes : public LoopWaker {
 public:
  void WakeForKill(uint64_t id) override { ids.push_back(id); }
  void Send(uint64_t, const Push&) override {}
  std::vector<uint64_t> ids;
};

TEST(ClientsTest, TheLineOfAClientHasRedissFields) {
  Session session(7, SessionKind::kResp, 1000);
  session.identity.peer_address = "127.0.0.1:5";
  session.identity.local_address = "127.0.0.1:6";
  session.identity.fd = 9;
  QueuedWaitIds wait_ids;
  ClientRegistry registry(&wait_ids);
  registry.Add(&session, nullptr);
  registry.SetName(&session, "worker");
  registry.SetLibName(&session, "lib");
  registry.SetLibVersion(&session, "1.2");
  session.db = 3;
  session.usage.last_command_ms = 4000;
  std::string line = FormatClient(session, 6500);
  EXPECT_EQ(line.substr(0, line.find(" qbuf=")),
            "id=7 addr=127.0.0.1:5 laddr=127.0.0.1:6 fd=9 name=worker age=5 idle=2 flags=N db=3 "
            "sub=0 psub=0 ssub=0 multi=-1 watch=0");
  EXPECT_NE(line.find(" cmd=NULL user=default redir=-1 resp=2 lib-name=lib lib-ver=1.2"),
            std::string::npos);
}

TEST(ClientsTest, KillWakesTheLoopsOfTheChosenAndClosesTheCallerAfterItsReply) {
  QueuedWaitIds wait_ids;
  ClientRegistry registry(&wait_ids);
  Wakes wakes;
  Session self(registry.NextId(), SessionKind::kResp, 0);
  Session other(registry.NextId(), SessionKind::kResp, 0);
  Session third(registry.NextId(), SessionKind::kResp, 0);
  for (Session* session : {&self, &other, &third}) registry.Add(session, &wakes);
  EXPECT_EQ(registry.count(), 3u);
  size_t killed =
      registry.Kill(&self, [&third](const Session& client) { return client.id() != third.id(); });
  EXPECT_EQ(killed, 2u);
  EXPECT_EQ(wakes.ids, std::vector<uint64_t>{other.id()});
  EXPECT_TRUE(other.signals.kill_requested);
  EXPECT_TRUE(self.close_after_reply);
  EXPECT_FALSE(self.signals.kill_requested);
  EXPECT_FALSE(third.signals.kill_requested);
  registry.Remove(&other);
  std::vector<uint64_t> left;
  registry.VisitAll([&left](const Session& client) { left.push_back(client.id()); });
  EXPECT_EQ(left, (std::vector<uint64_t>{self.id(), third.id()}));
  EXPECT_EQ(registry.count(), 2u);
}

TEST(ClientsTest, AWaitIsCancelledBeforeItsLoopReactsToAKillAnUnblockOrARemoval) {
  QueuedWaitIds wait_ids;
  ClientRegistry registry(&wait_ids);
  Session killed(1, SessionKind::kResp, 0), unblocked(2, SessionKind::kResp, 0),
      removed(3, SessionKind::kResp, 0), spared(4, SessionKind::kResp, 0);
  for (Session* session : {&killed, &unblocked, &removed, &spared}) {
    registry.Add(session, nullptr);
    session->usage.blocked = true;
    session->signals.queued_wait_id = wait_ids.Open();
  }
  registry.Kill(nullptr, [&](const Session& client) { return &client == &killed; });
  EXPECT_TRUE(registry.Unblock(unblocked.id(), /*with_error=*/false));
  registry.Remove(&removed);
  registry.Remove(&killed);

  const QueuedWaitIds::Cancellations cancellations = wait_ids.ForBatch(/*vouches=*/false);
  EXPECT_EQ(cancellations.ids, (std::vector<uint64_t>{1, 2, 3}));
  wait_ids.OnApplied(cancellations.last_serial);
  for (int i = 0; i < 4; ++i) wait_ids.Close();
  EXPECT_TRUE(wait_ids.empty());
}

}  // namespace
}  // namespace metastore::server
