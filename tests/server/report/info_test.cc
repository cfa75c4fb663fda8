#include "server/report/info.h"

#include "server/report/overview.h"
#include "tests/server/handler_test.h"
#include "tests/server/topology_support.h"
#include "tests/support/loop_settings.h"

namespace metastore::server {
namespace {

class InfoTest : public HandlerTest {
 protected:
  std::string Info(const std::vector<std::string>& sections) {
    std::vector<std::string_view> views(sections.begin(), sections.end());
    return InfoText(server_, views);
  }
  static bool Has(const std::string& text, const std::string& line) {
    return ("\r\n" + text).find("\r\n" + line + "\r\n") != std::string::npos;
  }
};

TEST_F(InfoTest, EverySectionHasItsTitleAndLinesEndAsInRedis) {
  std::string text = Info({"everything"});
  for (const char* title :
       {"Server", "Clients", "Memory", "Persistence", "Stats", "Replication", "Raft", "CPU",
        "Modules", "Commandstats", "Errorstats", "Latencystats", "Cluster", "Keyspace"}) {
    EXPECT_TRUE(Has(text, "# " + std::string(title))) << title;
  }
  for (size_t at = text.find('\n'); at != text.npos; at = text.find('\n', at + 1)) {
    EXPECT_EQ(text[at - 1], '\r');
  }
}

TEST_F(InfoTest, TheDefaultLeavesOutWhatRedisLeavesOut) {
  std::string text = Info({});
  EXPECT_EQ(text.find("# Commandstats"), text.npos);
  EXPECT_EQ(text.find("# Latencystats"), text.npos);
  EXPECT_TRUE(Has(text, "# Keyspace"));
  EXPECT_TRUE(Has(text, "loading:0"));
}

TEST_F(InfoTest, LoadingFailoverAndBuffersAreReported) {
  replica_.info.loading = true;
  replica_.info.transferring_leadership = true;
  session_->usage.output_memory = 4096;
  for (const char* line : {"loading:1", "master_failover_state:failover-in-progress",
                           "client_recent_max_output_buffer:4096"}) {
    EXPECT_TRUE(Has(Info({}), line)) << line;
  }
}

TEST_F(InfoTest, AFollowerDerivesLagsFromTheLeadersReport) {
  replica::ReplicaInfo& info = replica_.info;
  info.role = raft::Role::kFollower;
  info.leader = 2;
  info.peers.resize(3);
  for (size_t i = 0; i < 3; ++i) info.peers[i].id = i + 2;
  const auto lags = [this] {
    std::string text;
    for (const MemberOverview& member : CollectOverview(server_).members) {
      text += member.lag_entries ? std::to_string(*member.lag_entries) : "?";
    }
    return text;
  };
  info.copies = {93, 100, 0};
  EXPECT_EQ(lags(), "700?");
  info.copies = {93, 100};  // of another membership
  EXPECT_EQ(lags(), "????");
}

TEST_F(InfoTest, TheOverviewHasAnAlarmForEachCondition) {
  EXPECT_TRUE(CollectOverview(server_).alarms.empty());
  replica::ReplicaInfo& info = replica_.info;
  info.alarms = {{"two_histories", ""}};
  info.state_differs = info.clocks_differ = 1;
  info.snapshots = {{replica::SnapshotProgress::Phase::kWaitingForSpace, 2, 0, 100}};
  replica_.disk_nearly_full = true;
  replica_.backup.last_failed = true;
  std::string names;
  for (const replica::Alarm& alarm : CollectOverview(server_).alarms) names += alarm.name + " ";
  EXPECT_EQ(names,
            "two_histories catching_up state_differs clocks_differ "
            "disk_nearly_full snapshot_needs_space backup_failed ");
}

TEST_F(InfoTest, SectionsAreChosenInAnyCaseAndUnknownOnesAreNothing) {
  EXPECT_EQ(Info({"CLUSTER"}), "# Cluster\r\ncluster_enabled:0\r\n");
  EXPECT_EQ(Info({"nosuch"}), "");
  std::string two = Info({"keyspace", "cluster"});
  EXPECT_EQ(two, "# Cluster\r\ncluster_enabled:0\r\n\r\n# Keyspace\r\n");
}

// Prometheus' exporter and others for monitoring read these; one that is missing is a gap in a
// graph.
TEST_F(InfoTest, WhatMonitoringReadsByNameIsThere) {
  std::string text = Info({});
  for (const char* name : {"client_recent_max_input_buffer",
                           "used_memory_peak_perc",
                           "used_memory_overhead",
                           "used_memory_startup",
                           "used_memory_dataset",
                           "used_memory_dataset_perc",
                           "used_memory_lua",
                           "allocator_frag_ratio",
                           "allocator_rss_ratio",
                           "rss_overhead_ratio",
                           "mem_fragmentation_bytes",
                           "mem_clients_slaves",
                           "lazyfree_pending_objects",
                           "rdb_last_cow_size",
                           "aof_last_cow_size",
                           "aof_base_size",
                           "aof_buffer_length",
                           "aof_pending_rewrite",
                           "aof_pending_bio_fsync",
                           "aof_delayed_fsync",
                           "lazyfreed_objects",
                           "sync_partial_ok",
                           "sync_partial_err",
                           "expired_stale_perc",
                           "expired_time_cap_reached_count",
                           "migrate_cached_sockets",
                           "slave_expires_tracked_keys",
                           "active_defrag_hits"}) {
    EXPECT_NE(text.find("\r\n" + std::string(name) + ":"), text.npos) << name;
  }
}

TEST_F(InfoTest, ReplicationFollowsTheRole) {
  replica_.info = TestClusterInfo(1);
  replica_.info.peers[0].match_index = 7;
  replica_.info.peers[0].last_contact_ms = 2500;
  ClusterOf(&replica_.info).topology.nodes[2].down = true;
  std::string text = Info({"replication"});
  EXPECT_TRUE(Has(text, "role:master")) << text;
  EXPECT_TRUE(Has(text, "connected_slaves:1")) << text;
  EXPECT_TRUE(Has(text, "slave0:ip=10.0.0.2,port=6379,state=online,offset=7,lag=2")) << text;
  EXPECT_EQ(text.find("slave1:"), text.npos) << "WAIT cannot reach a node that is down";
  replica_.info = TestClusterInfo(2);
  text = Info({"replication"});
  EXPECT_TRUE(Has(text, "role:slave")) << text;
  EXPECT_TRUE(Has(text, "master_host:10.0.0.1")) << text;
  EXPECT_TRUE(Has(text, "master_port:6379")) << text;
  EXPECT_TRUE(Has(text, "master_link_status:up")) << text;
  replica_.info.leader = 0;
  EXPECT_TRUE(Has(Info({"replication"}), "master_link_status:down"));
}

TEST_F(InfoTest, ClusterModeShows) {
  EXPECT_TRUE(Has(Info({"server"}), "redis_mode:standalone"));
  Settings settings = test::LoopSettings();
  settings.cluster_enabled = true;
  test::UseSettings(&config_, settings);
  EXPECT_TRUE(Has(Info({"server"}), "redis_mode:cluster"));
  EXPECT_TRUE(Has(Info({"cluster"}), "cluster_enabled:1"));
}

TEST_F(InfoTest, RaftSectionHasTheNodesFigures) {
  replica_.info.term = 4;
  replica_.info.commit_index = 12;
  std::string text = Info({"raft"});
  EXPECT_TRUE(Has(text, "raft_role:leader")) << text;
  EXPECT_TRUE(Has(text, "raft_term:4")) << text;
  EXPECT_TRUE(Has(text, "raft_commit_index:12")) << text;
}

TEST_F(InfoTest, TheAppendOnlyFileIsTheDataAndTheLog) {
  replica_.info.log_disk_bytes = 300;
  const uint64_t data = replica_.EngineStats().sst_bytes;
  const std::string text = Info({"persistence"});
  EXPECT_TRUE(Has(text, "aof_base_size:" + std::to_string(data))) << text;
  EXPECT_TRUE(Has(text, "aof_current_size:" + std::to_string(data + 300))) << text;
}

TEST_F(InfoTest, CommandStatsCountByFullName) {
  LoopStats* loop = server_.AddLoop();
  const Command* list = server_.commands().Find("client")->FindSubcommand("list");
  loop->command(list->index).calls.Add(2);
  loop->command(list->index).failed.Add(1);
  std::string text = Info({"commandstats"});
  EXPECT_TRUE(Has(text,
                  "cmdstat_client|list:calls=2,usec=0,usec_per_call=0.00,rejected_calls=0,"
                  "failed_calls=1"))
      << text;
}

TEST_F(InfoTest, TimesAndErrorsOfCommandsAreShown) {
  LoopStats* loop = server_.AddLoop();
  LoopStats::PerCommand& get = loop->command(server_.commands().Find("get")->index);
  for (int i = 0; i < 98; ++i) get.Took(3'000);
  for (int i = 0; i < 2; ++i) get.Took(1'000'000);
  EXPECT_EQ(Info({"latencystats"}),
            "# Latencystats\r\n"
            "latency_percentiles_usec_get:p50=3.020,p99=768.000,p99.9=998.400\r\n");
  loop->CountError(&Account::of_nobody, "-WRONGTYPE Operation against a key\r\n");
  loop->CountError(&Account::of_nobody, "-oops\r\n");
  EXPECT_EQ(Info({"errorstats"}),
            "# Errorstats\r\nerrorstat_ERR:count=1\r\nerrorstat_WRONGTYPE:count=1\r\n");
}

}  // namespace
}  // namespace metastore::server
