#include "replica/roles/disk_room.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

const raft::Membership kThree{{1, 2, 3}, {}, {}, {}};

TEST(DiskRoomTest, AMajorityWithoutRoomIsToldFromAMinority) {
  DiskReports reports;
  EXPECT_FALSE(reports.MajorityNearlyFull(kThree, 1, true, 0));
  reports.OnReport(2, true, 0);
  EXPECT_FALSE(reports.MajorityNearlyFull(kThree, 1, false, 0));
  EXPECT_TRUE(reports.MajorityNearlyFull(kThree, 1, true, 0));
  reports.OnReport(2, false, 0);
  EXPECT_FALSE(reports.MajorityNearlyFull(kThree, 1, true, 0));
  // A learner's disk decides nothing.
  reports.OnReport(4, true, 0);
  EXPECT_FALSE(reports.MajorityNearlyFull(kThree, 1, true, 0));
}

TEST(DiskRoomTest, OldReportsAreForgotten) {
  DiskReports reports;
  reports.OnReport(2, true, 0);
  EXPECT_TRUE(reports.MajorityNearlyFull(kThree, 1, true, kDiskReportNs));
  EXPECT_FALSE(reports.MajorityNearlyFull(kThree, 1, true, kDiskReportNs + 1));
  EXPECT_TRUE(reports.IsNearlyFull(2, kDiskReportNs));
  EXPECT_FALSE(reports.IsNearlyFull(2, kDiskReportNs + 1));
}

}  // namespace
}  // namespace metastore::replica
