#include "server/node/generated_secrets.h"

#include <gtest/gtest.h>

#include <fstream>
#include <initializer_list>
#include <optional>

#include "tests/support/scratch.h"

namespace metastore::server {
namespace {

// A node's secrets across its restarts.
class SecretsHolder {
 public:
  enum class Directory { kNew, kOfOldRelease };

  explicit SecretsHolder(Directory directory) {
    if (directory == Directory::kNew) Restart();
    std::ofstream(scratch_.path() + "/IDENTITY") << "metastore-identity";
    if (directory == Directory::kOfOldRelease) Restart();
    secrets_->Save();
  }
  void Restart() { secrets_.emplace().Open(scratch_.path()); }
  GeneratedSecrets* operator->() { return &*secrets_; }

 private:
  engine::ScratchDirectory scratch_;
  std::optional<GeneratedSecrets> secrets_;
};
using enum SecretsHolder::Directory;

replica::ReplicaInfo WithPeers(std::initializer_list<raft::NodeId> ids, bool has_hold = false) {
  replica::ReplicaInfo info;
  for (const raft::NodeId id : ids) info.peers.emplace_back().id = id;
  info.has_hold = has_hold;
  return info;
}

TEST(GeneratedSecretsTest, WhatWasSharedOrAdoptedSurvivesACrash) {
  SecretsHolder first(kNew);
  SecretsHolder second(kNew);
  second->Adopt(1, first->Share());
  first.Restart();
  second.Restart();
  EXPECT_EQ(first->all().size(), 1U);
  EXPECT_EQ(second->all(), first->all());
  EXPECT_FALSE(second->is_upgrading());
}

TEST(GeneratedSecretsTest, ANodeThatWasGivenSecretsMakesNone) {
  SecretsHolder member(kNew);
  SecretsHolder newcomer(kNew);
  newcomer->Adopt(raft::kNoNode, member->Share());
  member->Adopt(2, newcomer->Share());
  EXPECT_EQ(member->all().size(), 1U);
}

TEST(GeneratedSecretsTest, TheNumberOfSecretsIsBounded) {
  SecretsHolder member(kNew);
  for (size_t i = 0; i <= kMaxGeneratedSecrets; ++i) member->Adopt(2, SecretsHolder(kNew)->Share());
  EXPECT_EQ(member->all().size(), kMaxGeneratedSecrets);
}

TEST(GeneratedSecretsTest, AnUpgradeIsFinishedWhenAllMembersHaveSecretsAndNoneHoldsIt) {
  SecretsHolder node(kOfOldRelease);
  SecretsHolder other(kOfOldRelease);
  node->Adopt(2, other->Share());
  node->Observe(WithPeers({2, 3}));
  EXPECT_TRUE(node->is_upgrading());
  node->Adopt(2, "");  // It was rolled back.
  node->Adopt(3, other->Share());
  node->Observe(WithPeers({2, 3}));
  EXPECT_TRUE(node->is_upgrading());
  node->Adopt(2, other->Share());
  node->Observe(WithPeers({2, 3}, /*has_hold=*/true));
  EXPECT_TRUE(node->is_upgrading());
  node->Observe(WithPeers({2, 3}));
  node.Restart();
  EXPECT_FALSE(node->is_upgrading());
}

TEST(GeneratedSecretsTest, ADiskIdentifiesOnlyAMemberThatMayRunTheOldRelease) {
  SecretsHolder node(kOfOldRelease);
  EXPECT_FALSE(node->AdmitsOldMember(2, 22, /*is_known=*/false));
  EXPECT_TRUE(node->AdmitsOldMember(2, 22, /*is_known=*/true));
  node->Adopt(2, SecretsHolder(kOfOldRelease)->Share());
  node->Observe(WithPeers({2, 3}, /*has_hold=*/true));
  EXPECT_TRUE(node->AdmitsOldMember(2, 22, /*is_known=*/true));
  node->Observe(WithPeers({2, 3}));
  EXPECT_FALSE(node->AdmitsOldMember(2, 22, /*is_known=*/true));
  EXPECT_TRUE(node->AdmitsOldMember(3, 33, /*is_known=*/true));
}

TEST(GeneratedSecretsTest, ANewcomerAdmitsOnlyTheOldMembersThatAnUpgradedOneHasNamed) {
  SecretsHolder member(kOfOldRelease);
  ASSERT_TRUE(member->AdmitsOldMember(2, 22, /*is_known=*/true));
  SecretsHolder newcomer(kNew);
  newcomer->Adopt(raft::kNoNode, "");  // The first answer is an old member's.
  EXPECT_TRUE(newcomer->AdmitsOldMember(3, 33, /*is_known=*/false));
  newcomer->Adopt(raft::kNoNode, member->Share());
  EXPECT_TRUE(newcomer->AdmitsOldMember(2, 22, /*is_known=*/false));
  EXPECT_FALSE(newcomer->AdmitsOldMember(2, 23, /*is_known=*/false));
  EXPECT_FALSE(newcomer->AdmitsOldMember(3, 33, /*is_known=*/false));
}

TEST(GeneratedSecretsTest, ANewcomerTakesOverTheUpgradeButNoAnswerReopensOne) {
  SecretsHolder newcomer(kNew);
  newcomer->Adopt(raft::kNoNode, SecretsHolder(kOfOldRelease)->Share());
  EXPECT_TRUE(newcomer->is_upgrading());
  SecretsHolder member(kNew);
  member.Restart();
  member->Adopt(raft::kNoNode, "");
  EXPECT_FALSE(member->is_upgrading());
}

}  // namespace
}  // namespace metastore::server
