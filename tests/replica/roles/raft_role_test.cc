// What the replica simulator does not reach: joining, and frames that are refused or dropped.
#include "replica/roles/raft_role.h"

#include <gtest/gtest.h>

#include <utility>

#include "raft/membership.h"
#include "replica/peer.pb.h"
#include "tests/support/fake_clock.h"
#include "tests/support/memory_engine.h"

namespace metastore::replica {
namespace {

using wire::FrameType;

constexpr char kNewUrl[] = "http://node:2";

// A cluster of one node, whose disk and state machine are done with everything at once.
class RaftRoleTest : public testing::Test, public RaftHost, public Transport, raft::LogReader {
 protected:
  void SetUp() override {
    RaftRoleOptions options;
    options.cluster = "ours";
    options.driver.raft.id = 1;
    options.driver.raft.membership = {{1}, {}, {}, {{1, "http://node:1", false, {}}}};
    role_.emplace(options, &clock_, this, this, &intake_);
    role_->Adopt({}, std::make_shared<ClusterState>());
    CHECK_OK(role_->Start(this, *engine_.NewView(0), [](auto&, auto&) { return Status::Ok(); }));
    role_->Enter();
    OnTurn();
  }

  peer::JoinAnswer Ask(const peer::Join& join) {
    answer_.reset();
    role_->OnJoin(/*connection=*/1, join.SerializeAsString());
    OnTurn();
    CHECK(answer_.has_value());
    return *answer_;
  }
  bool Receive(raft::NodeId from, std::string_view frame) {
    size_t wanted = 0;
    return role_->OnFrame(from, *wire::TakeFrame(&frame, &wanted));
  }
  static std::string AppendFrom(raft::NodeId from) {
    raft::Message append;
    append.type = raft::MessageType::kAppend;
    append.from = from;
    append.to = 1;
    append.term = 7;
    return wire::EncodeRaft(append);
  }
  const raft::Node& node() { return role_->driver().node(); }

  void OnTurn() override {
    for (int round = 0; round < 5; ++round) {
      clock_.Advance(1);
      role_->ReadClock();
      for (const auto& work : std::exchange(posted_, {})) work();
      role_->Turn();
    }
  }
  void Post(std::function<void()> work) override { posted_.push_back(std::move(work)); }
  void Write(uint64_t number, engine::LogWrite write) override {
    entries_.insert(entries_.end(), write.entries.begin(), write.entries.end());
    Post([this, number] { role_->driver().OnPersisted(number); });
  }
  void Apply(std::vector<raft::Entry> entries) override {
    const raft::Position last = {entries.back().term, entries.back().index};
    Post([this, last] { role_->driver().OnApplied(last, 0); });
  }
  Result<raft::Term> TermAt(raft::Index index) const override {
    return index == 0 ? 0 : entries_.at(index - 1).term;
  }
  Result<std::vector<raft::Entry>> Read(raft::Index from, raft::Index, size_t) const override {
    return std::vector{entries_.at(from - 1)};
  }
  void AnswerJoin(uint64_t, std::string frame) override {
    CHECK(answer_.emplace().ParseFromString(frame.substr(wire::kFrameHeaderBytes)));
  }
  Status Listen() override { return listening_; }
  bool LogWaitsForRoom() const override { return log_is_full_; }

  void Enter() override {}
  void Leave() override {}
  std::optional<std::string> GetRecord(const std::string&) const override { return {}; }
  void PutRecord(std::string, std::string) override {}
  bool OwnDiskNearlyFull() const override { return false; }
  int64_t ApplyCpuNs() override { return 0; }
  void PublishEarly(std::vector<raft::Entry> /*entries*/) override {}
  void OnLeadership(bool) override {}
  void BeforePublish(PublishedInfo&) override {}
  void GrantRead(raft::Index, Lane, uint64_t) override {}
  void Abandon(uint64_t, Lane, BatchReply) override {}
  void SendSnapshot(raft::NodeId) override {}
  void Install(const raft::SnapshotMetadata&) override {}
  void Compact(raft::Position, const raft::Membership&) override {}
  bool HasListeners() const override { return false; }
  void Run(TransportHandler*) override {}
  void Wake() override {}
  void Stop() override {}
  void SetPeers(const std::map<raft::NodeId, PeerAddress>&) override {}
  void Send(raft::NodeId, wire::Channel, std::string, std::shared_ptr<const std::string>) override {
  }
  bool HasCapacity(raft::NodeId, wire::Channel, size_t) const override { return true; }
  void Flush() override {}
  void AcceptForwards(bool) override {}
  int64_t LastContactNs(raft::NodeId) const override { return 0; }

  test::FakeClock clock_;
  testing_support::MemoryEngine engine_;
  std::vector<raft::Entry> entries_;
  std::vector<std::function<void()>> posted_;
  std::optional<peer::JoinAnswer> answer_;
  Status listening_;
  bool log_is_full_ = false;
  Intake intake_;
  std::optional<RaftRole> role_;
};

TEST_F(RaftRoleTest, AJoinWithoutAnAddressOnlyLearnsTheCluster) {
  const peer::JoinAnswer answer = Ask({});
  EXPECT_EQ(answer.cluster(), "ours");
  EXPECT_EQ(answer.id(), 0U);
  EXPECT_EQ(answer.members_size(), 1);
}

TEST_F(RaftRoleTest, ANodeJoinsAsALearnerOnceThisOneCanListen) {
  peer::Join join;
  join.set_url(kNewUrl);
  listening_ = {Code::kIoError, "the port is taken"};
  EXPECT_EQ(Ask(join).error(), "the port is taken");
  EXPECT_EQ(node().membership().peers.size(), 1U);

  listening_ = Status::Ok();
  const peer::JoinAnswer answer = Ask(join);
  EXPECT_EQ(answer.error(), "");
  EXPECT_TRUE(raft::IsLearner(node().membership(), answer.id()));
}

TEST_F(RaftRoleTest, AnEmptyNodeIsToldItsIdOnlyWhenItsAdditionIsCommitted) {
  peer::Join join;
  join.set_empty_id(2);
  const peer::JoinAnswer leader = Ask(join);
  EXPECT_TRUE(leader.leads());

  join.set_url(kNewUrl);
  join.set_membership_index(leader.membership_index());
  const peer::JoinAnswer proposed = Ask(join);
  EXPECT_EQ(proposed.id(), 0U);
  EXPECT_NE(Ask(join).wait_reason(), "");  // a delayed copy of the same request

  join.set_membership_index(proposed.membership_index());
  join.set_added_index(proposed.added_index());
  join.set_added_term(proposed.added_term());
  EXPECT_EQ(Ask(join).id(), 2U);
}

TEST_F(RaftRoleTest, MalformedAndMisplacedFramesAreRefusedAndUnknownOnesSkipped) {
  for (const FrameType type : {FrameType::kRaft, FrameType::kForward, FrameType::kChange,
                               FrameType::kChangeAnswer, FrameType::kDiskState}) {
    EXPECT_FALSE(Receive(2, wire::MakeFrame(type, "\xff"))) << static_cast<int>(type);
  }
  EXPECT_FALSE(Receive(2, wire::MakeFrame(FrameType::kHello, "")));
  EXPECT_FALSE(Receive(2, AppendFrom(3)));
  EXPECT_TRUE(Receive(2, wire::MakeFrame(static_cast<FrameType>(200), "\xff")));
}

TEST_F(RaftRoleTest, AppendsAreDroppedWhileTheLogIsFull) {
  log_is_full_ = true;
  EXPECT_TRUE(Receive(2, AppendFrom(2)));
  EXPECT_EQ(node().term(), 1U);
  log_is_full_ = false;
  EXPECT_TRUE(Receive(2, AppendFrom(2)));
  EXPECT_EQ(node().term(), 7U);
}

}  // namespace
}  // namespace metastore::replica
