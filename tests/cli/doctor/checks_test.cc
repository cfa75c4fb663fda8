#include "cli/doctor/checks.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <span>

namespace metastore::doctor {
namespace {

class DoctorChecksTest : public ::testing::Test {
 protected:
  DoctorChecksTest() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].id = std::to_string(i + 1);
      nodes_[i].fields = {{"disk_size_bytes", "1000000000"},
                          {"disk_free_bytes", "400000000"},
                          {"memory_limit_bytes", "1000000000"},
                          {"backup_age_s", "60"}};
      nodes_[i].options = {{"id", nodes_[i].id},
                           {"backup-dir", "/backup"},
                           {"backup-interval", "3600"},
                           {"election-timeout", "550"}};
    }
  }

  // The subject, problem and remedy of each finding.
  std::string Findings() const {
    std::string text;
    for (const Verdict& verdict : Judge(nodes_)) {
      for (const Finding& finding : verdict.findings) {
        EXPECT_FALSE(finding.remedy.empty());
        text += verdict.subject + ", " + finding.problem + ". " + finding.remedy + "\n";
      }
    }
    return text;
  }

  std::vector<Node> nodes_ = std::vector<Node>(3);
};

TEST_F(DoctorChecksTest, AHealthyClusterHasNoFindings) { EXPECT_EQ(Findings(), ""); }

TEST_F(DoctorChecksTest, EachFigureBeyondItsLimitNamesItsNode) {
  const std::vector<std::vector<std::string>> cases = {
      {"fsync_p50_us", "20000", "fsync, node 2"},
      {"round_trip_us_3", "80000", "round trips, node 2: 80.0 ms to node 3"},
      {"disk_free_bytes", "100000000", "disk, node 2: only 95 MiB (10%)"},
      {"data_bytes", "500000000", "disk, node 2: a snapshot"},
      {"resident_bytes", "950000000", "memory, node 2: it uses 95%"},
      {"backup_age_s", "8000", "backups, node 2: its last backup is 8000 s old"},
      {"backup_on_data_disk", "1", "backup disk, node 2: backup-dir is on the file system of"},
      {"stalled_percent", "40", "compaction, node 2: writes were delayed for 40%"},
      {"least_debt_bytes", "2147483648", "compaction, node 2: its debt has been at least 2048 MiB"},
      {"scrub_overdue", "1", "scrub, node 2: no scrub has completed"},
      {"scrub_last_status", "err", "scrub, node 2: its last scrub could not read"},
      {"repairs_last_day", "1", "scrub, node 2: it has repaired"},
      {"lacks_rwf_nowait", "1", "file system, node 2"},
      {"peer_listen", "10.0.0.2:12379", "ports, node 2: any host"}};
  const Node healthy = nodes_[1];
  for (const auto& words : cases) {
    nodes_[1] = healthy;
    nodes_[1].fields[words[0]] = words[1];
    EXPECT_THAT(Findings(), ::testing::StartsWith(words[2]));
  }
}

TEST_F(DoctorChecksTest, AFewCostlyLookupsAreNoFinding) {
  nodes_[0].fields.insert({{"bytes_per_lookup", "440000"}, {"recent_lookups", "999"}});
  EXPECT_EQ(Findings(), "");
  nodes_[0].fields["recent_lookups"] = "1000";
  EXPECT_THAT(Findings(), ::testing::StartsWith("lookups, node 1: a lookup reads 429 KiB"));
}

TEST_F(DoctorChecksTest, ALargeDatabaseMayHaveMoreDebt) {
  nodes_[0].fields.insert({{"least_debt_bytes", "5000000000"}, {"table_bytes", "20000000000"}});
  EXPECT_EQ(Findings(), "");
}

TEST_F(DoctorChecksTest, OnlyARecentUploadExcusesBackupsOnTheDataDisk) {
  nodes_[0].fields.insert({{"backup_on_data_disk", "1"}, {"backup_upload_age_s", "90000"}});
  EXPECT_EQ(Findings(), "");
  nodes_[0].fields["backup_upload_age_s"] = "180000";
  EXPECT_THAT(Findings(), ::testing::HasSubstr("was last uploaded 50 h ago"));
}

TEST_F(DoctorChecksTest, AClockIsBlamedOnlyBeyondTheErrorOfItsReading) {
  nodes_[0].clock_offset_us = -300'000;
  EXPECT_THAT(Findings(), ::testing::StartsWith("clocks, node 1: its clock is 300.0 ms behind"));
  nodes_[0].clock_error_us = 250'000;
  EXPECT_EQ(Findings(), "");
}

TEST_F(DoctorChecksTest, EvenSlotsAreReportedUnlessTheClusterIsStrict) {
  for (Node& node : nodes_)
    node.options.insert({{"cluster-enabled", "yes"}, {"cluster-slots", "even"}});
  EXPECT_THAT(Findings(), ::testing::StartsWith("slots, with cluster-slots even"));
  for (Node& node : nodes_) node.options["cluster-strict"] = "yes";
  EXPECT_EQ(Findings(), "");
}

// Nodes 0 to 2 are shard 0, and nodes 3 to 5 are shard 1.
class DoctorShardChecksTest : public DoctorChecksTest {
 protected:
  DoctorShardChecksTest() {
    const std::vector<Node> group = nodes_;
    nodes_.insert(nodes_.end(), group.begin(), group.end());
    for (size_t i = 0; i < nodes_.size(); ++i) {
      nodes_[i].shard = i / 3;
      nodes_[i].fields.insert(
          {{"shard_status", "active"}, {"shard_slots", "8192"}, {"shard_bytes", "100000000"}});
    }
  }
  std::span<Node> SecondShard() { return std::span(nodes_).subspan(3); }
};

TEST_F(DoctorShardChecksTest, OptionsMayDifferBetweenShards) {
  for (Node& node : SecondShard()) node.options["election-timeout"] = "1000";
  EXPECT_EQ(Findings(), "");
}

TEST_F(DoctorShardChecksTest, OneBackupSinceTheLastMoveIsEnough) {
  for (Node& node : SecondShard()) node.fields["backup_precedes_move"] = "1";
  EXPECT_THAT(Findings(), ::testing::StartsWith("backups, the shard has no backup since"));
  nodes_[4].fields["backup_precedes_move"] = "0";
  EXPECT_EQ(Findings(), "");
}

TEST_F(DoctorShardChecksTest, EachFaultNamesItsShard) {
  const std::vector<std::vector<std::string>> cases = {
      {"shard_bytes", "900000000", "balance, shard 1 holds 858 MiB"},
      {"shard_slots", "8193", "slot map, the shards claim 16385 slots"},
      {"shard_status", "joining", "shards, shard 1 has not finished joining"},
      {"shard_status", "leaving", "shards, shard 1 has not finished leaving"}};
  const std::vector<Node> healthy = nodes_;
  for (const auto& words : cases) {
    nodes_ = healthy;
    for (Node& node : SecondShard()) node.fields[words[0]] = words[1];
    EXPECT_THAT(Findings(), ::testing::StartsWith(words[2]));
  }
  nodes_ = healthy;
  for (Node& node : SecondShard()) node.has_stale_map = true;
  EXPECT_THAT(Findings(), ::testing::StartsWith("slot map, shard 1 has an older slot map"));
  for (Node& node : SecondShard()) node.error = "refused";
  EXPECT_THAT(Findings(), ::testing::HasSubstr("no member of shard 1 was examined"));
}

TEST_F(DoctorShardChecksTest, FiguresAreNotComparedDuringAMove) {
  for (Node& node : SecondShard()) {
    node.fields["shard_slots"] = "0";
    node.fields["shard_is_moving"] = "1";
  }
  EXPECT_EQ(Findings(), "");
}

TEST_F(DoctorShardChecksTest, ClocksAreComparedAcrossShards) {
  for (Node& node : SecondShard()) node.clock_offset_us = -2'000'000;
  EXPECT_THAT(Findings(),
              ::testing::StartsWith("clocks, node 1 of shard 1: its clock is 2000.0 ms"));
}

}  // namespace
}  // namespace metastore::doctor
