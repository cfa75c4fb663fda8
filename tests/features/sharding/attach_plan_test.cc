#include <gtest/gtest.h>

#include <string>

#include "features/backup/state/plan.h"

namespace metastore::sharding {
namespace {

// Shard 0 began with all slots, and its move 7 brings slots 0-99 to shard 1.
class AttachPlanTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMove = 7;

  AttachPlanTest() {
    for (shards::ShardId id = 0; id < 3; ++id) {
      backup::Survey& survey = surveys_[id];
      survey.map.cluster = "production";
      survey.map.own = id;
      survey.map.shards.resize(3);
      for (shards::ShardId each = 0; each < 3; ++each) survey.map.shards[each].id = each;
    }
    surveys_[0].held = SlotSet::All();
  }

  void Prepare() {
    shards::Incoming& move = surveys_[1].incoming.emplace();
    move.id = kMove;
    move.slots = moving_;
    move.prepared = true;
  }
  void Release(uint64_t id = kMove) {
    surveys_[0].held -= moving_;
    surveys_[0].map.Assign(moving_, {1, 1});
    surveys_[0].decisions[1].released = id;
  }
  void Detach(std::initializer_list<shards::ShardId> ids) {
    for (const shards::ShardId id : ids) surveys_[id].map.detached = true;
  }
  backup::AttachPlan Plan() const {
    const Result<backup::AttachPlan> plan = backup::PlanAttach(surveys_, /*raised_revision=*/500);
    EXPECT_TRUE(plan.ok()) << plan.status().message();
    return plan.ok() ? *plan : backup::AttachPlan();
  }
  static std::string SlotsOf(const backup::AttachPlan& plan, shards::ShardId id) {
    return plan.attachments.at(id).map.SlotsOf(id).ToString();
  }

  const SlotSet moving_{0, 99};
  backup::Surveys surveys_;
};

TEST_F(AttachPlanTest, ARunningTargetKeepsWhatItPreparedForALostSource) {
  Prepare();
  Detach({0});
  const backup::AttachPlan plan = Plan();
  EXPECT_TRUE(plan.losses.empty());
  EXPECT_EQ(plan.attachments.at(1).activates, kMove);
  EXPECT_EQ(plan.attachments.at(1).source_revision, 500U);
  EXPECT_EQ(SlotsOf(plan, 0), "100-16383");
  EXPECT_EQ(plan.attachments.at(1).map.OwnerOf(0), (shards::Owner{1, 1}));
  EXPECT_EQ(plan.attachments.at(2).map.OwnerOf(0), shards::Owner()) << "it hears from shard 1";
}

TEST_F(AttachPlanTest, APreparedCopyIsDiscardedIfTheLostSourceGaveTheSlotsToAnotherShard) {
  Prepare();
  surveys_[2].held = moving_;
  surveys_[2].map.Assign(moving_, {2, 1});
  Detach({0});
  const backup::AttachPlan plan = Plan();
  EXPECT_EQ(plan.attachments.at(1).activates, 0U);
  EXPECT_EQ(SlotsOf(plan, 2), "0-99");
}

TEST_F(AttachPlanTest, AKeptCopyReplacesARestoredOneOnlyIfThatIsOlder) {
  Release();
  shards::Outgoing& kept = surveys_[0].unacknowledged.emplace_back();
  kept.id = kMove;
  kept.to = 1;
  kept.slots = moving_;
  kept.epoch = 1;
  surveys_[1].held = moving_;
  Detach({1});
  EXPECT_EQ(SlotsOf(Plan(), 0), "0-16383");
  surveys_[1].map.Assign(moving_, {1, 1});
  EXPECT_EQ(SlotsOf(Plan(), 1), "0-99");
}

TEST_F(AttachPlanTest, ACopyWhoseMoveTheLostSourceAbortedIsDiscarded) {
  Prepare();
  surveys_[0].decisions[1].aborted = kMove;
  Detach({0});
  const backup::AttachPlan plan = Plan();
  EXPECT_EQ(plan.attachments.at(1).activates, 0U);
  EXPECT_EQ(SlotsOf(plan, 0), "0-16383");
}

TEST_F(AttachPlanTest, ThePreparedCopyOfAnEarlierAttemptIsNotTakenForTheReleasedOne) {
  Prepare();
  Release(kMove + 1);
  EXPECT_FALSE(backup::CheckOneOwner(surveys_).ok());
  Release(kMove);
  EXPECT_TRUE(backup::CheckOneOwner(surveys_).ok());
}

TEST_F(AttachPlanTest, ARestoredTargetKeepsOnlyThePartThatHasNotMovedOn) {
  Prepare();
  Release();
  surveys_[2].held = SlotSet(50, 99);
  surveys_[2].map.Assign(surveys_[2].held, {2, 2});
  Detach({1});
  const backup::AttachPlan plan = Plan();
  EXPECT_TRUE(plan.losses.empty());
  EXPECT_EQ(plan.attachments.at(1).activates, kMove);
  EXPECT_EQ(SlotsOf(plan, 1), "0-49");
  EXPECT_EQ(plan.attachments.at(0).map.Find(1)->incarnation, 1U);
  EXPECT_EQ(plan.attachments.at(0).map.Find(2)->incarnation, 0U);
}

TEST_F(AttachPlanTest, NewsOfALaterReleaseAtAThirdShardDoesNotMoveSlots) {
  Prepare();
  surveys_[2].map.Assign(moving_, {1, 1});
  Detach({0, 1, 2});
  const backup::AttachPlan plan = Plan();
  EXPECT_TRUE(plan.losses.empty());
  EXPECT_EQ(plan.attachments.at(2).map.OwnerOf(0), (shards::Owner{0, 2}));
}

TEST_F(AttachPlanTest, ANewClusterForgetsOrdersAndTheAddressesOfMissingShards) {
  surveys_.erase(2);
  surveys_[0].map.Find(2)->topology.nodes.emplace_back().host = "production.example";
  surveys_[0].map.orders.push_back({1, moving_, 2, 0});
  Detach({0, 1});
  const shards::ShardMap map = Plan().attachments.at(1).map;
  EXPECT_EQ(map.Find(2)->status, shards::ShardStatus::kRemoved);
  EXPECT_TRUE(map.Find(2)->topology.nodes.empty());
  EXPECT_TRUE(map.orders.empty());

  surveys_[0].held -= moving_;
  surveys_[0].map.Assign(moving_, {2, 1});
  EXPECT_EQ(Plan().losses.at(0), "Slots 0-99 belong to shard 2, which is missing.");
}

TEST_F(AttachPlanTest, ShardsOfAnotherClusterAndRemovedOnesAreRefused) {
  Detach({1});
  surveys_[0].map.Find(1)->status = shards::ShardStatus::kRemoved;
  EXPECT_FALSE(backup::PlanAttach(surveys_, 0).ok());
  surveys_[0].map.Find(1)->status = shards::ShardStatus::kActive;
  EXPECT_TRUE(backup::PlanAttach(surveys_, 0).ok());
  surveys_[1].map.cluster = "staging";
  EXPECT_FALSE(backup::PlanAttach(surveys_, 0).ok());
}

}  // namespace
}  // namespace metastore::sharding
