#include "server/session/group_commit.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <initializer_list>

namespace metastore::server {
namespace {

constexpr int64_t kUs = 1000;
constexpr int64_t kBatchNs = 200 * kUs;
constexpr size_t kSmall = 100;

class GroupCommitTest : public testing::Test {
 protected:
  // A turn that begins when the loop was idle for so long.
  void BeginTurn(int64_t idle_ns = 5 * kUs) {
    now_ns_ += idle_ns;
    commit_.TurnBegins(now_ns_);
  }
  // Clients send a write each. True: the batch waits for others.
  bool Send(std::initializer_list<int> clients, int64_t idle_ns = 5 * kUs, size_t bytes = kSmall) {
    BeginTurn(idle_ns);
    for (int i : clients) {
      commit_.Heard(&clients_[i]);
      commit_.Joined(&clients_[i]);
    }
    return EndTurn(bytes);
  }
  bool EndTurn(size_t bytes = kSmall) {
    const bool waits = commit_.Waits(bytes);
    if (!waits) commit_.Closed(/*alone=*/true);
    commit_.TurnEnds(now_ns_);
    return waits;
  }
  void Answer(std::initializer_list<int> clients) {
    BeginTurn(kBatchNs);
    for (int i : clients) commit_.Answered(&clients_[i]);
    commit_.LastAnswered();
    commit_.TurnEnds(now_ns_);
  }
  // Until it is known that these clients come back at once.
  void BecomeQuick(std::initializer_list<int> clients = {0, 1, 2}) {
    for (uint32_t i = 0; i <= kQuickReturns; ++i) {
      EXPECT_FALSE(Send(clients));
      Answer(clients);
    }
  }

  GroupCommit commit_;
  std::array<GroupCommit::Client, 20> clients_;
  int64_t now_ns_ = 1'000'000'000;
};

TEST_F(GroupCommitTest, ABatchWaitsForClientsThatAlwaysComeBackAtOnce) {
  BecomeQuick();
  EXPECT_TRUE(Send({0}));
  EXPECT_EQ(commit_.deadline_ns(), now_ns_ + kGatherNs);
  EXPECT_TRUE(Send({1}));
  EXPECT_FALSE(Send({2}));
  EXPECT_EQ(commit_.deadline_ns(), INT64_MAX);
}

TEST_F(GroupCommitTest, AlsoForThoseWhoseWritesAreUnderWay) {
  BecomeQuick({0, 1, 2, 3});
  EXPECT_FALSE(Send({0, 1, 2}, kUs, kMaxGatheredBytes + 1));
  EXPECT_TRUE(Send({3}));
  Answer({0, 1, 2});
  EXPECT_TRUE(Send({0, 1}));
  EXPECT_FALSE(Send({2})) << "one batch of all four";
}

TEST_F(GroupCommitTest, TheyHaveTheTimeFromTheirAnswerOn) {
  BecomeQuick({0, 1, 2, 3, 4});
  EXPECT_FALSE(Send({0, 1, 2}, kUs, kMaxGatheredBytes + 1));
  EXPECT_TRUE(Send({3}));
  EXPECT_EQ(commit_.deadline_ns(), now_ns_ + kAnswerNs);
  EXPECT_TRUE(Send({4}, 5 * kBatchNs)) << "this batch takes longer than others";
  Answer({0, 1, 2});
  EXPECT_EQ(commit_.deadline_ns(), now_ns_ + kGatherNs);
  EXPECT_TRUE(Send({0, 1}));
  EXPECT_FALSE(Send({2}));
  Answer({0, 1, 2, 3, 4});
  // Where all batches take too long, each goes alone.
  EXPECT_FALSE(Send({0, 1, 2}, kUs, kMaxGatheredBytes + 1));
  EXPECT_TRUE(Send({3}));
  EXPECT_FALSE(Send({4}, kAnswerNs));
}

TEST_F(GroupCommitTest, WhoThinksBetweenCommandsWaitsForNobody) {
  BecomeQuick();
  EXPECT_FALSE(Send({0, 1, 2}));
  EXPECT_FALSE(Send({3}));
}

TEST_F(GroupCommitTest, ItWaitsForNobodyElse) {
  for (int i = 0; i < 20; ++i) {
    EXPECT_FALSE(Send({0, 1}, 2 * kGatherNs)) << "slow ones";
    Answer({0, 1});
    EXPECT_FALSE(Send({3})) << "a single one";
    Answer({3});
  }
}

TEST_F(GroupCommitTest, ItWaitsNoLongerThanABatchTakes) {
  BecomeQuick();
  EXPECT_TRUE(Send({0}));
  EXPECT_FALSE(Send({1}, kBatchNs + kUs)) << "client 2 may come or not";
  BecomeQuick();
  EXPECT_TRUE(Send({0}));
  BeginTurn(kGatherNs);
  EXPECT_FALSE(EndTurn());
}

TEST_F(GroupCommitTest, ItDoesNotWaitForAFew) {
  BecomeQuick();
  BeginTurn();
  for (size_t i = 2; i < clients_.size(); ++i) {
    commit_.Heard(&clients_[i]);
    commit_.Joined(&clients_[i]);
  }
  EXPECT_FALSE(EndTurn());
}

TEST_F(GroupCommitTest, ALargeBatchWaitsForNobody) {
  BecomeQuick();
  EXPECT_FALSE(Send({0}, kUs, kMaxGatheredBytes + 1));
}

TEST_F(GroupCommitTest, OneWhoHasReadOrLeftIsNotWaitedFor) {
  BecomeQuick();
  EXPECT_TRUE(Send({0}));
  BeginTurn();
  commit_.Heard(&clients_[1]);
  EXPECT_TRUE(EndTurn());
  BeginTurn();
  commit_.Gone(&clients_[2]);
  EXPECT_FALSE(EndTurn());
}

TEST_F(GroupCommitTest, OneWhoLeavesTheOpenBatchIsNotWaitedForByTheNext) {
  BecomeQuick();
  EXPECT_TRUE(Send({0}));
  commit_.Gone(&clients_[0]);
  EXPECT_FALSE(Send({1, 2}));
  Answer({1, 2});
  EXPECT_FALSE(Send({1, 2}));
}

TEST_F(GroupCommitTest, AfterWaitsInVainEverMoreBatchesWaitForNobody) {
  for (uint32_t level = 0; level < 7; ++level) {
    BecomeQuick();
    uint32_t closed = kQuickReturns + 1;
    for (; !Send({0}); ++closed) Answer({0});
    EXPECT_EQ(closed, std::max(kQuickReturns + 1, (1u << level) - 1));
    BeginTurn(kGatherNs);
    EXPECT_FALSE(EndTurn());
    Answer({0});
  }
}

TEST_F(GroupCommitTest, TheLoopHasNothingElseToDoWhenAllAreInEachBatch) {
  for (uint32_t i = 1; i <= kBatchesOfAll; ++i) {
    EXPECT_FALSE(commit_.all_wait());
    EXPECT_FALSE(Send({0}));
    Answer({0});
  }
  EXPECT_TRUE(commit_.all_wait());
  commit_.Heard(&clients_[1]);  // it reads
  EXPECT_FALSE(Send({0}));
  EXPECT_FALSE(commit_.all_wait());
}

TEST_F(GroupCommitTest, OverlappingWritersKeepTheLoopBusyOnlyWhileTheyOverlap) {
  for (uint32_t i = 0; i < kBatchesOfAll; ++i) {
    Send({0});
    Answer({0});
  }
  commit_.Heard(&clients_[1]);
  commit_.Joined(&clients_[1]);
  commit_.Closed(/*alone=*/false);
  EXPECT_FALSE(commit_.all_wait());
  Answer({1});
  EXPECT_FALSE(Send({0}));
  EXPECT_TRUE(commit_.all_wait());
}

}  // namespace
}  // namespace metastore::server
