#include "replica/peers/known_peers.h"

#include <gtest/gtest.h>

namespace metastore::replica {
namespace {

std::string Url(raft::NodeId id) { return "http://node:" + std::to_string(id); }

raft::Membership MembersAre(std::vector<raft::NodeId> ids, raft::Position added = {}) {
  raft::Membership membership{ids, {}, {}, {}};
  for (raft::NodeId id : ids) membership.peers.push_back({id, Url(id), false, added});
  return membership;
}

// Node 1, as it is after each of its starts.
class KnownPeersTest : public ::testing::Test {
 protected:
  KnownPeersTest() { Restart(); }
  void Restart() {
    peers_.emplace(KnownPeersOptions{
        .self = 1,
        .seeds = {{9, Url(9)}},
        .get_record = [this](const std::string& name) -> std::optional<std::string> {
          auto record = records_.find(name);
          if (record == records_.end()) return std::nullopt;
          return record->second;
        },
        .put_record = [this](std::string name, std::string value) { records_[name] = value; },
        .hold = &hold_});
  }
  std::vector<raft::NodeId> SpokenTo(const raft::Membership& in_force) {
    std::vector<raft::NodeId> ids;
    for (const auto& [id, address] : peers_->UpdateAddresses(in_force)) {
      EXPECT_EQ(address.url, Url(id));
      ids.push_back(id);
    }
    return ids;
  }

  std::map<std::string, std::string> records_;
  VersionHold hold_;
  std::optional<KnownPeers> peers_;
};

using Ids = std::vector<raft::NodeId>;

TEST_F(KnownPeersTest, ANodeThatIsNoMemberYetLooksWhereItWasTold) {
  EXPECT_EQ(SpokenTo({}), Ids({9}));
  EXPECT_EQ(SpokenTo(MembersAre({2, 3})), Ids({2, 3, 9}));
  EXPECT_EQ(SpokenTo(MembersAre({1, 2, 3})), Ids({2, 3}));
}

TEST_F(KnownPeersTest, WhoIsRemovedIsSpokenToUntilThatIsCommitted) {
  peers_->OnApplied({5, MembersAre({1, 2, 3})});
  EXPECT_EQ(SpokenTo(MembersAre({1, 2})), Ids({2, 3}));
  EXPECT_EQ(peers_->NotAMember(3, 5, MembersAre({1, 2})), std::nullopt);
  peers_->OnApplied({8, MembersAre({1, 2})});
  EXPECT_EQ(SpokenTo(MembersAre({1, 2})), Ids({2}));
  EXPECT_EQ(peers_->NotAMember(3, 5, MembersAre({1, 2})), 8u);
  // It may have been added since.
  EXPECT_EQ(peers_->NotAMember(3, 9, MembersAre({1, 2})), std::nullopt);
}

TEST_F(KnownPeersTest, AStrangerThatKnowsMoreIsAnswered) {
  const raft::Membership known = MembersAre({1, 2});
  peers_->OnApplied({5, known});
  EXPECT_EQ(SpokenTo(known), Ids({2}));
  EXPECT_FALSE(peers_->OnGreeting(2, {{}, 7, Url(2)}));
  EXPECT_FALSE(peers_->OnGreeting(4, {{}, 7, "nowhere"}));
  EXPECT_TRUE(peers_->OnGreeting(4, {{}, 7, Url(4)}));
  EXPECT_EQ(SpokenTo(known), Ids({2, 4}));
  peers_->OnApplied({7, known});
  EXPECT_EQ(SpokenTo(known), Ids({2}));
}

// While a cluster is upgraded its log holds only what the older program can compute.
TEST_F(KnownPeersTest, EntriesHaveTheNewestVersionThatAllMembersKnow) {
  const uint8_t kOld = engine::kOldestPeerVersion, kNew = engine::kMachineVersion;
  const raft::Membership all = MembersAre({1, 2, 3});
  EXPECT_EQ(peers_->MachineVersion(MembersAre({1})), kNew);
  EXPECT_EQ(peers_->MachineVersion(all), kOld) << "nothing was heard of them yet";
  peers_->OnGreeting(2, {{}, 0, Url(2), kNew});
  peers_->OnGreeting(3, {{}, 0, Url(3), kOld});
  EXPECT_EQ(peers_->MachineVersion(all), kOld);
  EXPECT_EQ(peers_->MachineVersion(MembersAre({1, 2})), kNew);
  peers_->OnGreeting(3, {{}, 0, Url(3), kNew});
  EXPECT_EQ(peers_->MachineVersion(all), kNew);
  peers_->OnGreeting(2, {{}, 0, Url(2), kOld});  // the way back
  EXPECT_EQ(peers_->MachineVersion(all), kOld);
  EXPECT_EQ(peers_->GreetingTo(2, all).machine_version, kNew);
}

TEST_F(KnownPeersTest, OneMemberThatHoldsTheVersionKeepsTheClusterAtIt) {
  const uint8_t kLogged = engine::kOldestPeerVersion, kNew = engine::kMachineVersion;
  const raft::Membership all = MembersAre({1, 2, 3});
  Greeting greeting = peers_->GreetingTo(2, all);
  peers_->OnGreeting(2, greeting);
  VersionHold of_third;
  of_third.Open(3, /*is_declared=*/true, "");
  greeting.holds = of_third.Encode();
  peers_->OnGreeting(3, greeting);
  EXPECT_EQ(peers_->MachineVersion(all, kLogged), kLogged);
  EXPECT_EQ(peers_->MachineVersion(all, kNew), kNew) << "a new cluster has logged no version";
  EXPECT_EQ(peers_->MachineVersion(MembersAre({1, 2}), kLogged), kLogged) << "node 3 was removed";
  hold_.Set(false);
  EXPECT_EQ(peers_->MachineVersion(all, kLogged), kNew);
}

TEST_F(KnownPeersTest, AMemberKeepsItsDiskUntilItIsAddedAgain) {
  const raft::Membership founders = MembersAre({1, 2});
  EXPECT_TRUE(peers_->KnowsDisk(2, 77, founders));
  EXPECT_TRUE(peers_->KnowsDisk(2, 77, founders));
  EXPECT_FALSE(peers_->KnowsDisk(2, 78, founders));
  Restart();
  EXPECT_FALSE(peers_->KnowsDisk(2, 78, founders));
  const raft::Membership again = MembersAre({1, 2}, {3, 12});
  EXPECT_TRUE(peers_->KnowsDisk(2, 78, again));
  EXPECT_FALSE(peers_->KnowsDisk(2, 77, again));
  EXPECT_TRUE(peers_->KnowsDisk(4, 1, again)) << "nobody knows it";
}

TEST_F(KnownPeersTest, ItsOwnAdditionOutlivesARun) {
  DriverOptions founder;
  peers_->ReadAddition(&founder);
  EXPECT_EQ(founder.added, raft::Position());
  EXPECT_TRUE(founder.has_entered);
  peers_->RecordAddition(founder.added, founder.has_entered);
  EXPECT_TRUE(records_.empty());

  records_[kJoinedRecord] = "1";
  DriverOptions joining;
  peers_->ReadAddition(&joining);
  EXPECT_EQ(joining.added, std::nullopt);
  EXPECT_FALSE(joining.has_entered);

  for (bool has_entered : {false, true}) {
    peers_->RecordAddition(raft::Position{3, 12}, has_entered);
    Restart();
    DriverOptions added;
    peers_->ReadAddition(&added);
    EXPECT_EQ(added.added, (raft::Position{3, 12}));
    EXPECT_EQ(added.has_entered, has_entered);
  }
}

TEST_F(KnownPeersTest, AMemberIsRecognizedOnlyOnTheDiskThatWasSeenBefore) {
  const raft::Membership members = MembersAre({1, 2, 3});
  EXPECT_FALSE(peers_->Recognizes(2, 22, members));
  ASSERT_TRUE(peers_->KnowsDisk(2, 22, members));
  Restart();
  EXPECT_TRUE(peers_->Recognizes(2, 22, members));
  EXPECT_FALSE(peers_->Recognizes(2, 23, members));
  EXPECT_FALSE(peers_->Recognizes(3, 33, members));
  EXPECT_FALSE(peers_->Recognizes(4, 44, members));
}

}  // namespace
}  // namespace metastore::replica
