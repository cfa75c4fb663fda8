// CLUSTER and its like; the forms of the replies are those of redis-server 7.2.
#include <gtest/gtest.h>

#include "machine/shards/published.h"
#include "server/dispatch/dispatcher.h"
#include "tests/server/handler_test.h"
#include "tests/server/topology_support.h"
#include "tests/support/fake_clock.h"
#include "tests/support/loop_settings.h"

namespace metastore::server {
namespace {

using resp::Value;

const std::string kOne = TestNodeName(1), kTwo = TestNodeName(2), kThree = TestNodeName(3);

class ClusterCommandsTest : public HandlerTest {
 protected:
  ClusterCommandsTest() {
    replica_.info = TestClusterInfo(1);
    config_.Change([](Settings* written) { written->cluster_slots = "even"; });
  }
  // Lines without the first `skip` words, so that times do not matter.
  std::string Text(const std::vector<std::string>& words) { return Run(words).text; }
};

Value Node(const std::string& host, const std::string& name) {
  return Value::Array(
      {Value::Bulk(host), Value::Integer(6379), Value::Bulk(name), Value::Array({})});
}

TEST_F(ClusterCommandsTest, SlotsAreRangesWithTheirNode) {
  EXPECT_EQ(Run({"CLUSTER", "SLOTS"}),
            Value::Array({Value::Array({Int(0), Int(5460), Node("10.0.0.1", kOne)}),
                          Value::Array({Int(5461), Int(10921), Node("10.0.0.2", kTwo)}),
                          Value::Array({Int(10922), Int(16383), Node("10.0.0.3", kThree)})}));
  const std::string everywhere = Raw({"CLUSTER", "SLOTS"});
  for (raft::NodeId self : {2, 3}) {
    replica_.info = TestClusterInfo(self);
    EXPECT_EQ(Raw({"CLUSTER", "SLOTS"}), everywhere);
  }
  session_->protocol = 3;
  EXPECT_TRUE(Raw({"CLUSTER", "SLOTS"}).ends_with(kThree + "\r\n%0\r\n")) << "a map of more names";
}

TEST_F(ClusterCommandsTest, NodesAreLines) {
  ClusterOf(&replica_.info).topology.nodes[2].down = true;
  replica_.info.peers[1].linked_since_ms = 0;
  const std::string heard = std::to_string(clock_.WallMs() - 1500);
  EXPECT_EQ(Text({"CLUSTER", "NODES"}),
            kOne + " 10.0.0.1:6379@9021 myself,master - 0 0 7 connected 0-8191\n" + kTwo +
                " 10.0.0.2:6379@9021 master - 0 " + heard + " 7 connected 8192-16383\n" + kThree +
                " 10.0.0.3:6379@9021 master,fail - 0 " + heard + " 7 disconnected\n");
}

TEST_F(ClusterCommandsTest, ALearnerIsAReplicaOfTheLeader) {
  replica::ClusterState& state = ClusterOf(&replica_.info);
  state.membership.voters = {1, 2};
  state.membership.learners = {3};
  const std::string line = kThree + " 10.0.0.3:6379@9021 slave " + kOne + " 0 " +
                           std::to_string(clock_.WallMs() - 1500) + " 7 connected";
  EXPECT_TRUE(Text({"CLUSTER", "NODES"}).ends_with(line + "\n"));
  EXPECT_EQ(Run({"CLUSTER", "REPLICAS", kOne}), Value::Array({Bulk(line)}));
  EXPECT_EQ(Run({"CLUSTER", "SLAVES", kTwo}), Value::Array({}));
  EXPECT_EQ(Run({"CLUSTER", "REPLICAS", kThree}), Error("ERR The specified node is not a master"));
  EXPECT_EQ(Run({"CLUSTER", "REPLICAS", "x"}), Error("ERR Unknown node x"));
  EXPECT_EQ(Run({"CLUSTER", "SLOTS"}),
            Value::Array({Value::Array({Int(0), Int(8191), Node("10.0.0.1", kOne),
                                        Node("10.0.0.3", kThree)}),
                          Value::Array({Int(8192), Int(16383), Node("10.0.0.2", kTwo)})}));
  const auto membership = state.membership;
  for (const auto& [self, shard] : {std::pair(1, kOne), {2, kTwo}, {3, kOne}}) {
    replica_.info = TestClusterInfo(static_cast<raft::NodeId>(self));
    ClusterOf(&replica_.info).membership = membership;
    EXPECT_EQ(Run({"CLUSTER", "MYSHARDID"}), Bulk(shard)) << self;
  }
}

TEST_F(ClusterCommandsTest, InfoHasRedissFields) {
  EXPECT_EQ(Text({"CLUSTER", "INFO"}),
            "cluster_state:ok\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:16384\r\n"
            "cluster_slots_pfail:0\r\ncluster_slots_fail:0\r\ncluster_known_nodes:3\r\n"
            "cluster_size:3\r\ncluster_current_epoch:7\r\ncluster_my_epoch:7\r\n"
            "cluster_stats_messages_sent:0\r\ncluster_stats_messages_received:0\r\n"
            "total_cluster_links_buffer_limit_exceeded:0\r\n");
  replica_.info.leader = 0;
  EXPECT_TRUE(Text({"CLUSTER", "INFO"}).starts_with("cluster_state:fail\r\n")) << "no leader";
  replica_.info = replica::ReplicaInfo();
  EXPECT_TRUE(
      Text({"CLUSTER", "INFO"}).starts_with("cluster_state:fail\r\ncluster_slots_assigned:0\r\n"))
      << "nobody has announced itself";
}

TEST_F(ClusterCommandsTest, ShardsAreMapsInRedissOrder) {
  ClusterOf(&replica_.info).topology.nodes[1].down = true;
  const auto shard = [](Value slots, int n, const std::string& name, int offset,
                        const char* health) {
    const std::string host = "10.0.0." + std::to_string(n);
    return Value::Array(
        {Bulk("slots"), std::move(slots), Bulk("nodes"),
         Value::Array({Value::Array({Bulk("id"), Bulk(name), Bulk("port"), Int(6379), Bulk("ip"),
                                     Bulk(host), Bulk("endpoint"), Bulk(host), Bulk("role"),
                                     Bulk("master"), Bulk("replication-offset"), Int(offset),
                                     Bulk("health"), Bulk(health)})})});
  };
  EXPECT_EQ(Run({"CLUSTER", "SHARDS"}),
            Value::Array({shard(Value::Array({Int(0), Int(8191)}), 1, kOne, 9, "online"),
                          shard(Value::Array({}), 2, kTwo, 10, "fail"),
                          shard(Value::Array({Int(8192), Int(16383)}), 3, kThree, 10, "online")}));
}

TEST_F(ClusterCommandsTest, LinksAreThoseToOtherNodes) {
  replica_.info.peers[1].linked_since_ms = 0;
  EXPECT_EQ(Run({"CLUSTER", "LINKS"}),
            Value::Array({Value::Array({Bulk("direction"), Bulk("to"), Bulk("node"), Bulk(kTwo),
                                        Bulk("create-time"), Int(77), Bulk("events"), Bulk("rw"),
                                        Bulk("send-buffer-allocated"), Int(0),
                                        Bulk("send-buffer-used"), Int(0)})}));
}

TEST_F(ClusterCommandsTest, TheRestOfWhatANodeKnows) {
  EXPECT_EQ(Run({"CLUSTER", "MYID"}), Bulk(kOne));
  EXPECT_EQ(Run({"CLUSTER", "KEYSLOT", "foo"}), Int(12182));
  EXPECT_EQ(Run({"CLUSTER", "KEYSLOT", "{foo}bar"}), Int(12182));
  EXPECT_EQ(Run({"CLUSTER", "COUNT-FAILURE-REPORTS", kTwo}), Int(0));
  EXPECT_EQ(Run({"CLUSTER", "COUNT-FAILURE-REPORTS", "x"}), Error("ERR Unknown node x"));
  EXPECT_EQ(Run({"ASKING"}), Ok());
  EXPECT_EQ(Run({"READONLY"}), Ok());
  EXPECT_TRUE(session_->readonly);
  EXPECT_EQ(Run({"READWRITE"}), Ok());
  EXPECT_FALSE(session_->readonly);
}

TEST_F(ClusterCommandsTest, InClusterModeThereIsOneDatabase) {
  Settings settings = test::LoopSettings();
  settings.cluster_enabled = true;
  test::UseSettings(&config_, settings);
  EXPECT_EQ(Run({"SELECT", "0"}), Ok());
  EXPECT_EQ(Run({"SELECT", "1"}), Error("ERR SELECT is not allowed in cluster mode"));
  EXPECT_EQ(Run({"SELECT", "99"}), Error("ERR SELECT is not allowed in cluster mode"));
  EXPECT_EQ(Run({"SELECT", "x"}), Error("ERR value is not an integer or out of range"));
  const std::string hello = Raw({"HELLO"});
  EXPECT_NE(hello.find("$4\r\nmode\r\n$7\r\ncluster\r\n"), hello.npos) << hello;
}

TEST_F(ClusterCommandsTest, WithClusterStrictTheLeaderHasAllSlotsUnderAStableShardId) {
  replica_.interest().Shared<shards::Published>().SetStates(
      engine::SlotStates::Uniform(engine::SlotState::kOwned));
  EXPECT_EQ(Run({"CLUSTER", "SLOTS"}),
            Value::Array({Value::Array({Int(0), Int(16383), Node("10.0.0.1", kOne),
                                        Node("10.0.0.2", kTwo), Node("10.0.0.3", kThree)})}));
  const std::string shard = Text({"CLUSTER", "MYSHARDID"});
  EXPECT_EQ(shard.size(), replica::kNodeNameSize);
  ClusterOf(&replica_.info).topology.leader = 2;
  EXPECT_EQ(Text({"CLUSTER", "MYSHARDID"}), shard);
  EXPECT_EQ(Run({"CLUSTER", "REPLICAS", kTwo}).children.size(), 2U);
}

// This node is in shard 0. Shard 1 has nodes 4 and 5, and shard 2 was removed.
class ShardedClusterCommandsTest : public ClusterCommandsTest {
 protected:
  ShardedClusterCommandsTest() {
    map_.shards.resize(3);
    for (shards::ShardId id = 0; id < 3; ++id) {
      map_.shards[id].id = id;
      map_.shards[id].name = std::string(replica::kNodeNameSize, static_cast<char>('a' + id));
    }
    map_.shards[1].topology = {
        7, 1, 2, {{1, four_, "10.0.1.1", 6379, false}, {2, five_, "10.0.1.2", 6379, false}}};
    map_.shards[2].topology = {1, 1, 1, {{1, TestNodeName(6), "10.0.2.1", 6379, false}}};
    map_.shards[2].status = shards::ShardStatus::kRemoved;
    map_.Assign(SlotSet(100, 149), {1, 1});
    map_.Assign(SlotSet(150, 199), {1, 2});
    map_.Assign(SlotSet(16383, 16383), {1, 2});
    Publish();
  }
  void Publish() {
    replica_.interest().Shared<shards::Published>().SetMap(
        std::make_shared<const shards::ShardMap>(map_));
  }

  const std::string four_ = TestNodeName(4), five_ = TestNodeName(5);
  shards::ShardMap map_;
};

TEST_F(ShardedClusterCommandsTest, SlotsAreListedOnceAndInOrder) {
  const auto first = [](int from, int to) {
    return Value::Array({Int(from), Int(to), Node("10.0.0.1", kOne), Node("10.0.0.2", kTwo),
                         Node("10.0.0.3", kThree)});
  };
  const auto second = [this](int from, int to) {
    return Value::Array({Int(from), Int(to), Node("10.0.1.2", five_), Node("10.0.1.1", four_)});
  };
  EXPECT_EQ(Run({"CLUSTER", "SLOTS"}), Value::Array({first(0, 99), second(100, 199),
                                                     first(200, 16382), second(16383, 16383)}));
  const Value shards = Run({"CLUSTER", "SHARDS"});
  ASSERT_EQ(shards.children.size(), 2U);
  EXPECT_EQ(shards.children[1].children[1],
            Value::Array({Int(100), Int(199), Int(16383), Int(16383)}));
}

TEST_F(ShardedClusterCommandsTest, EachShardHasItsOwnEpoch) {
  const std::string nodes = Text({"CLUSTER", "NODES"});
  EXPECT_TRUE(nodes.starts_with(
      kOne + " 10.0.0.1:6379@9021 myself,master - 0 0 9216 connected 0-99 200-16382\n"));
  EXPECT_TRUE(nodes.ends_with(four_ + " 10.0.1.1:6379@0 slave " + five_ + " 0 0 9217 connected\n" +
                              five_ +
                              " 10.0.1.2:6379@0 master - 0 0 9217 connected 100-199 16383\n"))
      << nodes;
  EXPECT_NE(Text({"CLUSTER", "INFO"})
                .find("cluster_known_nodes:5\r\ncluster_size:2\r\ncluster_current_epoch:9217\r\n"
                      "cluster_my_epoch:9216\r\n"),
            std::string::npos);
  EXPECT_EQ(Run({"CLUSTER", "MYSHARDID"}), Bulk(map_.shards[0].name));
  EXPECT_EQ(Run({"CLUSTER", "REPLICAS", five_}).children.size(), 1U);
  EXPECT_EQ(Run({"CLUSTER", "LINKS"}).children.size(), 2U);
}

TEST_F(ShardedClusterCommandsTest, AFailedShardKeepsItsSlots) {
  map_.shards[1].topology.leader = raft::kNoNode;
  for (replica::TopologyNode& node : map_.shards[1].topology.nodes) node.down = true;
  Publish();
  EXPECT_EQ(Run({"CLUSTER", "SLOTS"}).children[1],
            Value::Array({Int(100), Int(199), Node("10.0.1.1", four_)}));
  EXPECT_TRUE(Text({"CLUSTER", "INFO"}).starts_with("cluster_state:ok\r\n"));
}

TEST_F(ShardedClusterCommandsTest, AFollowerIsAReplicaEvenOnTheBalancerPort) {
  session_->identity.port = ClientPort::kBalancer;
  replica_.info = TestClusterInfo(2);
  EXPECT_EQ(Run({"ROLE"}).children[0], Bulk("slave"));
}

// Through a dispatcher: what depends on cluster-enabled, and the reads.
class ClusterDispatchTest : public testing::Test, public replica::LaneSink {
 protected:
  ClusterDispatchTest() { replica_.SetLane(0, this); }
  void Deliver(replica::BatchReply reply) override { dispatcher_->Handle(std::move(reply)); }
  void Deliver(replica::ReadPermission permission) override { dispatcher_->Handle(permission); }

  void Start(bool cluster_enabled) {
    Settings settings = test::LoopSettings();
    settings.cluster_enabled = cluster_enabled;
    server_ = std::make_unique<Server>(&replica_, test::UseSettings(&config_, settings), &clock_,
                                       &CommandTable::All());
    dispatcher_ = std::make_unique<Dispatcher>(server_.get(), 0, server_->AddLoop());
    session_ =
        std::make_unique<Session>(server_->clients().NextId(), SessionKind::kResp, clock_.WallMs());
    server_->clients().Add(session_.get(), nullptr);
  }
  void TearDown() override { dispatcher_->Close(std::move(session_)); }

  std::string Run(const std::vector<std::string_view>& args) {
    EXPECT_TRUE(dispatcher_->Dispatch(session_.get(), args));
    dispatcher_->EndOfTurn();
    replica_.ApplyAll();
    return session_->replies.output().TakeAll();
  }

  test::FakeClock clock_;
  test::FakeReplica replica_{&CommandTable::All()};
  Config config_;
  std::unique_ptr<Server> server_;
  std::unique_ptr<Dispatcher> dispatcher_;
  std::unique_ptr<Session> session_;
};

TEST_F(ClusterDispatchTest, WithoutClusterModeTheyAreAllRefused) {
  Start(false);
  const std::string refusal = "-ERR This instance has cluster support disabled\r\n";
  for (std::string_view command : {"READONLY", "READWRITE", "ASKING"}) {
    EXPECT_EQ(Run({command}), refusal) << command;
  }
  for (std::string_view command : {"INFO", "HELP", "SLOTS", "MYID"}) {
    EXPECT_EQ(Run({"CLUSTER", command}), refusal) << command;
  }
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "1"}), refusal);
  EXPECT_EQ(Run({"CLUSTER", "NOSUCH"}), "-ERR unknown subcommand 'NOSUCH'. Try CLUSTER HELP.\r\n");
}

TEST_F(ClusterDispatchTest, ATransactionStaysInTheOneDatabase) {
  Start(true);
  for (std::vector<std::string_view> command :
       {std::vector<std::string_view>{"MULTI"}, {"SELECT", "1"}, {"SET", "k", "v"}}) {
    Run(command);
  }
  EXPECT_EQ(Run({"EXEC"}), "*2\r\n-ERR SELECT is not allowed in cluster mode\r\n+OK\r\n");
  EXPECT_EQ(Run({"GET", "k"}), "$1\r\nv\r\n");
}

TEST_F(ClusterDispatchTest, KeysInASlotAreCountedAndListed) {
  Start(true);
  EXPECT_EQ(Run({"MSET", "{foo}1", "v", "other", "v", "{foo}2", "v", "{foo}3", "v"}), "+OK\r\n");
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "12182"}), ":3\r\n");
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "12183"}), ":0\r\n");
  EXPECT_EQ(Run({"CLUSTER", "GETKEYSINSLOT", "12182", "0"}), "*0\r\n");
  EXPECT_TRUE(Run({"CLUSTER", "GETKEYSINSLOT", "12182", "2"}).starts_with("*2\r\n$6\r\n{foo}"));
  EXPECT_TRUE(Run({"CLUSTER", "GETKEYSINSLOT", "12182", "10"}).starts_with("*3\r\n"));
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "0"}), ":0\r\n");
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "16383"}), ":0\r\n");
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "16384"}), "-ERR Invalid slot\r\n");
  EXPECT_EQ(Run({"CLUSTER", "COUNTKEYSINSLOT", "x"}),
            "-ERR value is not an integer or out of range\r\n");
  EXPECT_EQ(Run({"CLUSTER", "GETKEYSINSLOT", "1", "-1"}),
            "-ERR Invalid slot or number of keys\r\n");
  EXPECT_EQ(Run({"CLUSTER", "GETKEYSINSLOT", "-1", "1"}),
            "-ERR Invalid slot or number of keys\r\n");
}

}  // namespace
}  // namespace metastore::server
