#include "server/session/loop_sessions.h"

#include <gtest/gtest.h>

#include <memory>
#include <vector>

namespace metastore::server {
namespace {

std::unique_ptr<Session> NewSession() {
  return std::make_unique<Session>(1, SessionKind::kResp, 0);
}

std::vector<Session*> TakeDirty(LoopSessions* sessions) {
  std::vector<Session*> dirty;
  sessions->TakeDirty(&dirty);
  return dirty;
}

TEST(LoopSessionsTest, ASessionWithOutputIsTakenOnceAndNeverWhenItIsClosed) {
  LoopSessions sessions;
  auto first = NewSession();
  auto second = NewSession();
  sessions.MarkDirty(first.get());
  sessions.MarkDirty(second.get());
  sessions.MarkDirty(first.get());
  second->Close();
  sessions.Keep(std::move(second));
  EXPECT_EQ(TakeDirty(&sessions), std::vector<Session*>{first.get()});
  EXPECT_TRUE(TakeDirty(&sessions).empty());
  sessions.MarkDirty(first.get());
  EXPECT_EQ(TakeDirty(&sessions), std::vector<Session*>{first.get()});
}

// The sanitizers see what is touched too late, and what is left.
TEST(LoopSessionsTest, AClosedSessionLivesUntilItsLastCommandHasEnded) {
  LoopSessions sessions;
  auto owned = NewSession();
  Session* session = owned.get();
  session->in_flight.in_log = 1;
  session->in_flight.reads_waiting = 1;
  session->Close();
  sessions.Keep(std::move(owned));
  sessions.MarkDirty(session);
  EXPECT_TRUE(TakeDirty(&sessions).empty());
  --session->in_flight.in_log;
  EXPECT_TRUE(TakeDirty(&sessions).empty());
  EXPECT_TRUE(session->closed());
  --session->in_flight.reads_waiting;
  EXPECT_TRUE(TakeDirty(&sessions).empty());
}

}  // namespace
}  // namespace metastore::server
