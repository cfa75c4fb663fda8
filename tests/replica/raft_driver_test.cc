#include "replica/raft_driver.h"

#include <gtest/gtest.h>

#include <map>

#include "raft/membership.h"
#include "replica/lease_promise.h"
#include "replica/open_requests.h"

namespace metastore::replica {
namespace {

// A driver whose disk and state machine are done with everything at once.
class Leader : public DriverOutputs,
               public PeerOutputs,
               public WorkOutputs,
               public raft::LogReader {
 public:
  explicit Leader(const DriverLimits& limits = {}) {
    DriverOptions options;
    options.limits = limits;
    options.raft.id = 1;
    options.raft.membership = {{1}, {}, {}, {{1, "http://node:1", false, {}}}};
    driver_ = std::make_unique<RaftDriver>(options, this, now_ns_, this, this, this);
  }
  RaftDriver& driver() { return *driver_; }

  void SetDiskHangs(bool hangs) { disk_hangs_ = hangs; }
  // Of changes of membership, by ticket.
  const std::map<uint64_t, Status>& answers() const { return answers_; }
  const std::vector<raft::Message>& sent() const { return sent_; }
  raft::Index applied() const { return applied_.index; }

  // 10 ms pass, and each of `peers` says that its log holds what the leader's does up to `match`.
  void Turn(raft::Index match = 0, const std::vector<raft::NodeId>& peers = {2}) {
    now_ns_ += 10'000'000;
    driver_->OnTime(now_ns_, now_ns_ / 1'000'000);
    for (raft::NodeId peer : peers) {
      if (match == 0) break;
      raft::Message reply;
      reply.type = raft::MessageType::kAppendReply;
      reply.from = peer;
      reply.to = 1;
      reply.term = driver_->node().term();
      reply.log_index = match;
      driver_->OnRaftMessage(std::move(reply));
    }
    driver_->Pump();
    if (disk_hangs_) return;
    for (uint64_t number : std::exchange(written_, {})) driver_->OnPersisted(number);
    driver_->Pump();
    if (applied_.index > 0 && !apply_is_held) driver_->OnApplied(applied_, 0);
  }

  Result<raft::Term> TermAt(raft::Index index) const override {
    if (index == 0) return raft::Term{0};
    if (index > entries_.size()) return Status::NotFound();
    return entries_[index - 1].term;
  }
  Result<std::vector<raft::Entry>> Read(raft::Index from, raft::Index to, size_t) const override {
    if (from == 0 || to > entries_.size() + 1) return Status::NotFound();
    return std::vector<raft::Entry>(entries_.begin() + static_cast<ptrdiff_t>(from - 1),
                                    entries_.begin() + static_cast<ptrdiff_t>(to - 1));
  }
  void Write(uint64_t persist_number, engine::LogWrite write) override {
    for (raft::Entry& entry : write.entries) {
      CHECK_EQ(entry.index, entries_.size() + 1);
      entries_.push_back(std::move(entry));
    }
    written_.push_back(persist_number);
  }
  void Apply(std::vector<raft::Entry> entries) override {
    applied_ = {entries.back().term, entries.back().index};
  }
  void SendRaft(const raft::Message& message) override { sent_.push_back(message); }
  bool MayForward(raft::NodeId, size_t bytes) override { return bytes <= link_capacity; }
  void SendForward(raft::NodeId, std::vector<raft::Payload> batches) override {
    for (const raft::Payload& payload : batches) {
      const std::string& batch = *payload;
      BatchHeader header;
      CHECK_OK(ReadBatch(batch, &header));
      if (batch.size() > link_capacity) continue;
      link_capacity -= batch.size();
      forwarded.push_back(header.seq);
    }
  }
  void GrantRead(raft::Index, Lane, uint64_t) override {}
  void RefuseRead(Lane, uint64_t) override {}
  void Abandon(uint64_t, Lane, BatchReply) override {}
  void Answer(Lane, BatchReply) override {}
  void PublishCommit(raft::Index) override {}
  void PublishLease(int64_t) override {}
  void SendSnapshot(raft::NodeId) override {}
  void Install(const raft::SnapshotMetadata&) override {}
  void Compact(raft::Position, const raft::Membership&) override {}
  void OnMembership() override {}
  void SendChange(raft::NodeId, uint64_t, const MembershipChange&) override {}
  void AnswerChange(raft::NodeId, uint64_t ticket, const ChangeResult& result) override {
    answers_[ticket] = result.status;
  }
  void OnRoleChange(raft::Role, raft::Term, raft::NodeId) override {}
  uint8_t MachineVersion(uint8_t unheard) const override { return known_version.value_or(unheard); }
  bool HasListeners() const override { return false; }

  std::optional<uint8_t> known_version;
  bool apply_is_held = false;
  size_t link_capacity = SIZE_MAX;
  std::vector<uint64_t> forwarded;

 private:
  int64_t now_ns_ = 1'000'000'000;
  std::vector<raft::Entry> entries_;
  std::vector<uint64_t> written_;
  bool disk_hangs_ = false;
  std::vector<raft::Message> sent_;
  std::map<uint64_t, Status> answers_;
  raft::Position applied_;
  std::unique_ptr<RaftDriver> driver_;
};

TEST(RaftDriverTest, NothingFollowsALargeEntryUntilItIsApplied) {
  DriverLimits limits;
  limits.forwarded_bytes = kLargeWriteBytes;
  Leader leader(limits);
  for (int i = 0; i < 25; ++i) leader.Turn();
  RaftDriver& driver = leader.driver();
  const raft::Index large = driver.node().last_index() + 1;

  driver.Submit(kNoLane, 0, std::string(kLargeWriteBytes, 'x'), 1);
  driver.Pump();
  EXPECT_FALSE(driver.WantsForwards());
  driver.Submit(kNoLane, 0, "small", 1);
  leader.Turn();  // It applies the entry after its last Pump.
  EXPECT_EQ(driver.node().last_index(), large);

  EXPECT_TRUE(driver.WantsForwards());
  leader.Turn();
  EXPECT_EQ(driver.node().last_index(), large + 1);
}

TEST(RaftDriverTest, AVerdictDoesNotWaitForTheLargeEntriesBeforeIt) {
  for (const int large_batches : {1, 3}) {
    Leader leader({.entry_bytes = kLargeWriteBytes, .forwarded_bytes = kLargeWriteBytes});
    for (int i = 0; i < 25; ++i) leader.Turn();
    leader.apply_is_held = true;
    RaftDriver& driver = leader.driver();
    const auto submit_large = [&] {
      driver.Submit(kNoLane, 0, std::string(kLargeWriteBytes, 'x'), 1);
    };
    const auto new_commits = [&] {
      const raft::Index before = driver.node().commit_index();
      for (int i = 0; i < 10; ++i) leader.Turn();
      return static_cast<int>(driver.node().commit_index() - before);
    };

    for (int i = 0; i < large_batches; ++i) submit_large();
    EXPECT_EQ(new_commits(), 1);
    driver.SubmitVerdict("verdict");
    EXPECT_EQ(new_commits(), large_batches);

    // Once the verdict is logged, large entries take turns again, even if it is repeated.
    submit_large();
    submit_large();
    driver.SubmitVerdict("verdict");
    EXPECT_EQ(new_commits(), 1);
  }
}

// Before that it votes for nobody, so a leader that counted it and restarted would never lead again
// (seed 3576 of the simulation).
TEST(RaftDriverTest, ALearnerBecomesAVoterOnlyWhenItsLogHoldsItsAddition) {
  Leader leader;
  for (int i = 0; i < 25; ++i) leader.Turn();
  const raft::Node& node = leader.driver().node();
  ASSERT_EQ(node.role(), raft::Role::kLeader);
  const raft::Index before = node.commit_index();
  ASSERT_GT(before, 0u);
  leader.driver().ChangeMembership(1, 1, {{{2, "http://node:2", false}}, {}, {}, {}});
  for (int i = 0; i < 30; ++i) leader.Turn(before);
  ASSERT_TRUE(raft::IsLearner(node.membership(), 2));
  const raft::Index addition = node.membership_index();
  ASSERT_EQ(node.commit_index(), addition);
  for (int i = 0; i < 30; ++i) leader.Turn(addition);
  EXPECT_TRUE(raft::IsVoter(node.membership(), 2));
}

TEST(RaftDriverTest, AChangeWaitsForTheOneUnderWay) {
  Leader leader;
  for (int i = 0; i < 25; ++i) leader.Turn();
  const auto ask = [&leader](uint64_t ticket, MembershipChange change) {
    leader.driver().ChangeMembership(1, ticket, std::move(change));
    leader.Turn();
  };
  leader.SetDiskHangs(true);
  ask(1, {.add = {{2, "http://node:2", true}}});
  ask(2, {.add = {{3, "http://node:3", true}}});
  EXPECT_TRUE(leader.answers().empty());
  leader.SetDiskHangs(false);
  for (int i = 0; i < 5; ++i) leader.Turn();
  ASSERT_EQ(leader.answers().size(), 2u);
  EXPECT_TRUE(leader.answers().at(1).ok());
  EXPECT_TRUE(leader.answers().at(2).ok());
  EXPECT_EQ(leader.driver().node().membership().learners, (std::vector<raft::NodeId>{2, 3}));

  // Node 2 is a member as long as its removal may be lost with this leader.
  leader.SetDiskHangs(true);
  ask(3, {.remove = {2}});
  ask(4, {.remove = {2}});
  EXPECT_EQ(leader.answers().size(), 2u);
  for (int i = 0; i < 600; ++i) leader.Turn();
  ASSERT_EQ(leader.answers().size(), 4u);
  EXPECT_EQ(leader.answers().at(3).code(), Code::kUnavailable);
  EXPECT_EQ(leader.answers().at(4).code(), Code::kBusy);
}

// The node that was asked for it asks the next leader, and takes any answer for that one's.
TEST(RaftDriverTest, WhoDoesNotLeadLeavesAnothersChangeUnanswered) {
  Leader later;
  later.driver().ChangeMembership(2, 1, {{{3, "http://node:3", true}}, {}, {}, {}});
  for (int i = 0; i < 600; ++i) later.Turn();
  EXPECT_EQ(later.driver().node().role(), raft::Role::kLeader);
  EXPECT_TRUE(later.answers().empty());
}

void GrowToThree(Leader* leader) {
  for (int i = 0; i < 25; ++i) leader->Turn();
  leader->driver().ChangeMembership(
      1, 1, {{{2, "http://node:2", false}, {3, "http://node:3", false}}, {}, {}, {}});
  for (int i = 0; i < 90; ++i) leader->Turn(leader->driver().node().last_index(), {2, 3});
}

TEST(RaftDriverTest, ASyncInFlightIsTimedUntilItEnds) {
  Leader leader;
  GrowToThree(&leader);
  leader.SetDiskHangs(true);
  leader.driver().Submit(0, 1, "batch", 1);
  leader.Turn();
  const int64_t before_ns = leader.driver().SyncingNs();
  leader.Turn();
  EXPECT_GT(leader.driver().SyncingNs(), before_ns);
  leader.SetDiskHangs(false);
  leader.Turn();
  EXPECT_EQ(leader.driver().SyncingNs(), 0);
}

TEST(RaftDriverTest, ARepeatedForwardIsLoggedAgainOnlyAfterAGap) {
  Leader leader;
  GrowToThree(&leader);
  const raft::Node& node = leader.driver().node();
  std::vector<uint64_t> logged;
  for (uint64_t seq : {1, 2, 1, 2, 4, 3, 4, 3}) {
    const raft::Index before = node.last_index();
    leader.driver().OnForward(EncodeBatch({.node = 2, .incarnation = 1, .seq = seq}, ""));
    leader.Turn(before, {2, 3});
    if (node.last_index() > before) logged.push_back(seq);
  }
  EXPECT_EQ(logged, (std::vector<uint64_t>{1, 2, 4, 3, 4}));
}

TEST(RaftDriverTest, AFollowerForwardsMoreThanItsLinkHoldsWhileNothingIsApplied) {
  Leader node;
  GrowToThree(&node);
  raft::Message heartbeat;
  heartbeat.type = raft::MessageType::kHeartbeat;
  heartbeat.from = 2;
  heartbeat.to = 1;
  heartbeat.term = node.driver().node().term() + 1;
  node.driver().OnRaftMessage(heartbeat);
  for (uint64_t ticket = 1; ticket <= 5; ++ticket) {
    node.driver().Submit(0, ticket, std::string(1000, 'v'), 1);
  }
  for (int i = 0; i < 3; ++i) {
    node.link_capacity = 2500;
    node.Turn();
  }
  EXPECT_EQ(node.forwarded, (std::vector<uint64_t>{1, 2, 3, 4, 5}));
}

TEST(RaftDriverTest, AFollowerGathersEntriesUnlessAReadWaitsForThem) {
  for (const bool reads : {false, true}) {
    Leader node;
    GrowToThree(&node);
    RaftDriver& driver = node.driver();
    const raft::Index next = driver.node().last_index() + 1;
    raft::Message append;
    append.type = raft::MessageType::kAppend;
    append.from = 2;
    append.to = 1;
    append.log_index = next - 1;
    append.log_term = driver.node().term();
    append.term = append.log_term + 1;
    append.commit_index = next;
    append.entries = *node.Read(1, 2, SIZE_MAX);
    append.entries[0].index = next;
    append.entries[0].term = append.term;
    driver.OnRaftMessage(append);
    driver.Pump();
    if (reads) {
      // The read is granted while the entry is still on its way to the disk.
      driver.RequestRead(0, 1);
      driver.Pump();
      raft::Message grant = node.sent().back();
      ASSERT_EQ(grant.type, raft::MessageType::kReadIndex);
      grant.type = raft::MessageType::kReadIndexReply;
      std::swap(grant.from, grant.to);
      grant.commit_index = next;
      driver.OnRaftMessage(grant);
    }
    node.Turn();
    EXPECT_EQ(node.applied(), reads ? next : next - 1);
    node.Turn();
    node.Turn();
    EXPECT_EQ(node.applied(), next);
  }
}

// It always lacks what was committed during the last round trip.
TEST(RaftDriverTest, AFarLearnerBecomesAVoterUnderLoad) {
  for (const bool knows_round : {false, true}) {
    Leader leader;
    for (int i = 0; i < 25; ++i) leader.Turn();
    const raft::Node& node = leader.driver().node();
    if (knows_round) leader.driver().SetRound(600'000'000);
    leader.driver().OnReport(2, 1000, 0);
    leader.driver().ChangeMembership(1, 1, {{{2, "http://node:2", false}}, {}, {}, {}});
    constexpr raft::Index kEntriesInFlight = 60;
    for (uint64_t ticket = 1; ticket <= 500 && !raft::IsVoter(node.membership(), 2); ++ticket) {
      leader.driver().Submit(0, ticket, "batch", 1);
      leader.Turn(node.last_index() - std::min(node.last_index(), kEntriesInFlight));
    }
    EXPECT_EQ(raft::IsVoter(node.membership(), 2), knows_round);
  }
}

TEST(PaceTest, RequestsTimeOutOnlyWithoutProgressAndLaterOnASlowCluster) {
  Pace pace(5000);
  pace.OnProgress(10'000);
  EXPECT_EQ(pace.OverdueNs(14'999), INT64_MIN);
  EXPECT_EQ(pace.OverdueNs(15'000), 15'000);
  pace.set_round_ns(100);
  EXPECT_EQ(pace.OverdueNs(15'999), INT64_MIN);
  EXPECT_EQ(pace.OverdueNs(16'000), 15'000);
}

TEST(PaceTest, OneHungSyncDoesNotMakeTheDiskSlow) {
  Pace pace(5000);
  for (const int64_t ns : {10, 10, 10, 9000}) pace.OnSync(ns, 0);
  EXPECT_EQ(pace.SyncNs(), 10);
  pace.OnSync(8000, 0);
  EXPECT_EQ(pace.SyncNs(), 8000);
  EXPECT_EQ(pace.MedianSyncNs(), 10);
  for (int i = 0; i < 3; ++i) pace.OnSync(7000, 0);
  EXPECT_EQ(pace.MedianSyncNs(), 7000);
}

TEST(RaftDriverTest, AFounderThatIsDownDoesNotLowerTheVersionOfANewCluster) {
  EXPECT_EQ(Leader().driver().MachineVersion(), engine::kMachineVersion);
}

TEST(RaftDriverTest, TheVersionDoesNotFallBelowThatOfAnUncommittedEntry) {
  Leader leader;
  for (int i = 0; i < 25; ++i) leader.Turn();
  leader.SetDiskHangs(true);
  leader.driver().Submit(1, 1, "", 0);
  leader.Turn();
  ASSERT_GT(leader.driver().node().last_index(), leader.driver().node().commit_index());
  leader.known_version = engine::kOldestPeerVersion;
  EXPECT_EQ(leader.driver().MachineVersion(), engine::kMachineVersion);
}

TEST(LeasePromiseTest, TheRecordGrowsAtOnceAndShrinksAfterTheOldPromiseHasRunOut) {
  EXPECT_EQ(LeasePromise(std::nullopt, 55).NextRecord(0), "55");
  EXPECT_EQ(LeasePromise("55", 500).NextRecord(0), "500");
  LeasePromise shorter("500", 55);
  EXPECT_EQ(shorter.NextRecord(500), std::nullopt);
  EXPECT_EQ(shorter.recorded_ticks(), 500);
  EXPECT_EQ(shorter.NextRecord(501), "55");
  EXPECT_EQ(shorter.NextRecord(502), std::nullopt);
}

TEST(StallDetectorTest, AWaitAfterALongScriptCountsFromTheEndOfTheScript) {
  constexpr int64_t kMs = 1'000'000;
  StallDetector stall;
  EXPECT_EQ(stall.Sample(60'000 * kMs, 50'000 * kMs), 0);
  EXPECT_EQ(stall.Sample(60'250 * kMs, 50'000 * kMs), 250 * kMs);
  EXPECT_EQ(stall.Sample(60'500 * kMs, 50'002 * kMs), 500 * kMs);
  EXPECT_EQ(stall.Sample(60'750 * kMs, 50'005 * kMs), 0);
}

TEST(StallDetectorTest, TheTimeBeforeTheFirstSampleIsNoStall) {
  StallDetector stall;
  EXPECT_EQ(stall.Sample(3'600'000'000'000, 0), 0);
  EXPECT_EQ(stall.Sample(3'600'000'000'100, 0), 100);
}

TEST(OpenRequestsTest, EachRequestIsAnsweredOnceAndOverdueOnesAreBounded) {
  OpenRequests open;
  for (uint64_t ticket = 0; ticket < kMaxOverdueRequests; ++ticket) {
    ASSERT_TRUE(open.Open({0, ticket, 10}));
  }
  ASSERT_TRUE(open.Open({1, 0, 20}));
  EXPECT_EQ(open.Expire(10).size(), kMaxOverdueRequests);
  EXPECT_TRUE(open.Expire(10).empty());
  EXPECT_FALSE(open.Open({1, 1, 30}));
  EXPECT_TRUE(open.Close(1, 0));
  EXPECT_FALSE(open.Close(0, 7));
  EXPECT_TRUE(open.Open({1, 1, 30}));
}

// Recent entries stay in the log's cache, which counts what they hold and not what they could.
TEST(RaftDriverTest, AnEntryKeepsNoRoomForABatchThatDidNotFit) {
  Leader leader;
  for (int i = 0; i < 25; ++i) leader.Turn();
  ASSERT_EQ(leader.driver().node().role(), raft::Role::kLeader);
  const raft::Index before = leader.driver().node().last_index();
  leader.driver().Submit(0, 1, "small", 1);
  leader.driver().Submit(0, 2, std::string(kMaxEntryBytes, 'l'), 1);
  for (int i = 0; i < 3; ++i) leader.Turn();
  ASSERT_EQ(leader.driver().node().last_index(), before + 2);
  const auto entries = leader.Read(before + 1, before + 3, SIZE_MAX);
  ASSERT_TRUE(entries.ok());
  EXPECT_LT(entries->at(0).data->capacity(), size_t{10'000});
  EXPECT_GT(entries->at(1).data->size(), kMaxEntryBytes);
}

}  // namespace
}  // namespace metastore::replica
