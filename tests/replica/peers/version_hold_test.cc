#include "replica/peers/version_hold.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

class VersionHoldTest : public testing::Test {
 protected:
  VersionHoldTest() {
    holder_.Open(1, /*is_declared=*/true, "");
    other_.Open(2, /*is_declared=*/false, "");
    other_.Merge(holder_.Encode());
  }
  static bool IsHeldAfterRestart(raft::NodeId id, bool is_declared, const std::string& record) {
    VersionHold restarted;
    restarted.Open(id, is_declared, record);
    return restarted.is_held();
  }

  VersionHold holder_;
  VersionHold other_;
};

TEST_F(VersionHoldTest, AHoldOutlastsItsMemberAndARestartOfTheOthers) {
  VersionHold replacement;
  replacement.Open(1, /*is_declared=*/false, "");
  other_.Merge(replacement.Encode());
  EXPECT_TRUE(IsHeldAfterRestart(2, false, other_.TakeRecord().value_or("")));
  EXPECT_EQ(other_.TakeRecord(), std::nullopt);
}

TEST_F(VersionHoldTest, AnyMemberEndsItAndAnUnchangedFileDoesNotRenewIt) {
  other_.Set(false);
  other_.Merge(holder_.Encode());
  holder_.Merge(other_.Encode());
  EXPECT_FALSE(other_.is_held());
  std::string record = holder_.TakeRecord().value_or("");
  EXPECT_FALSE(IsHeldAfterRestart(1, true, record));
  --record.at(0);
  EXPECT_TRUE(IsHeldAfterRestart(1, true, record)) << "the next upgrade";
}

TEST_F(VersionHoldTest, RemovingTheLineWithdrawsOnlyTheOwnRequest) {
  EXPECT_FALSE(IsHeldAfterRestart(1, false, holder_.TakeRecord().value_or("")));
  other_.Set(true);
  holder_.Merge(other_.Encode());
  EXPECT_TRUE(IsHeldAfterRestart(1, false, holder_.TakeRecord().value_or("")));
}

}  // namespace
}  // namespace metastore::replica
