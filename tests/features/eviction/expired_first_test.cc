// Expired data causes neither an OOM error nor an eviction, however far background expiry lags.
#include "features/eviction/expired_first.h"

#include <gtest/gtest.h>

#include "server/dispatch/write_gate.h"
#include "tests/replica/jobs/job_node.h"
#include "types/core/logical_size.h"

namespace metastore::replica::jobs {
namespace {

using Strings = std::vector<std::string>;

class ExpiredFirstTest : public JobNodeTest {
 protected:
  ExpiredFirstTest() { node_.active_expire = false; }

  void LimitTo(int64_t percent, const std::string& policy = "noeviction") {
    const int64_t bytes = types::LogicalBytes(*engine_->NewView(0)) * percent / 100;
    Configure({{"maxmemory", std::to_string(bytes)}, {"maxmemory-policy", policy}});
  }
  bool IsRefused() { return Write({"SET", "new", "v"}).starts_with("-OOM"); }
};

TEST_F(ExpiredFirstTest, AWriteIsRefusedOnlyForLiveData) {
  SetExpiring(500, 50);
  LimitTo(50);
  EXPECT_TRUE(IsRefused());
  const server::WriteGate gate(&eviction_);
  EXPECT_TRUE(gate.IsOutOfMemory(*engine_->NewView(now_ms_ + 49)));
  EXPECT_FALSE(gate.IsOutOfMemory(*engine_->NewView(now_ms_ + 50)));
  now_ms_ += 50;
  EXPECT_FALSE(IsRefused());
  EXPECT_GT(machine_->expired_keys(), 250U);
  EXPECT_GT(StoredKeys(), 100) << "the rest is left to the background";
}

TEST_F(ExpiredFirstTest, StateMachine9StillRefusesIt) {
  version_ = engine::kCoordination;
  SetExpiring(500, 50);
  LimitTo(50);
  now_ms_ += 50;
  EXPECT_TRUE(IsRefused());
}

TEST_F(ExpiredFirstTest, ExpiredFieldsCountToo) {
  Write({"HSET", "h", "stays", "v"});
  WriteMany(500, [](const std::string& number) {
    return Strings{"HSETEX", "h", "PX", "50", "FIELDS", "1", number, std::string(100, 'v')};
  });
  LimitTo(50);
  now_ms_ += 50;
  EXPECT_FALSE(IsRefused());
  EXPECT_TRUE(IsStored("h"));
}

// The rename indexes the hash at a time that earlier searches have passed.
TEST_F(ExpiredFirstTest, ARenamedHashIsFoundBelowTheFloor) {
  Write({"HSET", "h", "stays", "v"});
  Write({"HSETEX", "h", "PX", "50", "FIELDS", "1", "f", std::string(1000, 'v')});
  Write({"SET", "k", std::string(1000, 'v'), "PX", "50"});
  LimitTo(75);
  now_ms_ += 100;
  ASSERT_FALSE(IsRefused());
  LimitTo(99);
  Configure({{"maxmemory", "0"}});
  ASSERT_EQ(machine_->expired_fields(), 0U);
  ASSERT_EQ(Write({"MOVE", "h", "1"}), ":1\r\n");
  LimitTo(50);
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(machine_->expired_fields(), 1U);
}

TEST_F(ExpiredFirstTest, NoLiveKeyIsEvictedWhileExpiredOnesRemain) {
  WriteMany(200, [](const std::string& number) { return Strings{"SET", number, "v"}; });
  SetExpiring(20'000, 50);
  now_ms_ += 50;
  LimitTo(2, "allkeys-random");
  Tick(0);
  EXPECT_EQ(machine_->expired_keys(), eviction::kMaxExpiredPerEntry);
  Ticks(5, 1);
  EXPECT_FALSE(eviction_.must_shrink);
  EXPECT_EQ(eviction_.evicted_keys, 0U);
}

TEST_F(ExpiredFirstTest, AWriteIsAcceptedWhenItsEntryCannotDeleteEnough) {
  SetExpiring(20'000, 50);
  LimitTo(2);
  now_ms_ += 50;
  EXPECT_FALSE(IsRefused());
  EXPECT_EQ(machine_->expired_keys(), eviction::kMaxExpiredPerEntry);
}

}  // namespace
}  // namespace metastore::replica::jobs
