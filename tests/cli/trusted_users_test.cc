#include "cli/trusted_users.h"

#include <gtest/gtest.h>

#include "replica/recovery.h"
#include "tests/support/scratch.h"

namespace metastore {
namespace {

class TrustedUsersTest : public testing::Test {
 protected:
  raft::Index Index() const { return IndexOfTrustedUsers(settings_, *log_); }

  engine::ScratchDirectory scratch_;
  std::unique_ptr<engine::LogStore> log_ =
      std::move(*engine::LogStore::Open({.directory = scratch_.path()}));
  server::Settings settings_;
};

TEST_F(TrustedUsersTest, ANodeThatJoinedNeedsItsOwnAdditionInItsLog) {
  ASSERT_TRUE(log_->PutRecord(replica::kJoinedRecord, "1").ok());
  EXPECT_EQ(Index(), UINT64_MAX);
  ASSERT_TRUE(replica::RecordAddition({2, 40}, /*has_entered=*/false, log_.get()).ok());
  EXPECT_EQ(Index(), UINT64_MAX);
  ASSERT_TRUE(replica::RecordAddition({2, 40}, /*has_entered=*/true, log_.get()).ok());
  EXPECT_EQ(Index(), 40u);
}

TEST_F(TrustedUsersTest, TheFirstMemberOfARestoredClusterTrustsItsState) {
  ASSERT_TRUE(replica::RecordAddition({2, 40}, /*has_entered=*/true, log_.get()).ok());
  ASSERT_TRUE(log_->PutRecord(replica::kSeparatedRecord, "40").ok());
  EXPECT_EQ(Index(), 0u);
}

TEST_F(TrustedUsersTest, AFounderWaitsOnlyIfItIsEmptyAndHasACredential) {
  settings_.cluster_secrets = {"none"};
  EXPECT_EQ(Index(), 0u);
  settings_.cluster_secrets = {"secret", "none"};
  EXPECT_EQ(Index(), UINT64_MAX);
  engine::LogWrite write;
  write.entries.emplace_back();
  write.entries[0].term = write.entries[0].index = 1;
  ASSERT_TRUE(log_->Append(write).ok());
  EXPECT_EQ(Index(), 0u);
}

}  // namespace
}  // namespace metastore
