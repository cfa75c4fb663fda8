#include "replica/roles/apply_role.h"

#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <optional>
#include <thread>

#include "base/parse.h"
#include "commands/core/command_spec.h"
#include "raft/mixed_copies.h"
#include "tests/support/fake_clock.h"
#include "tests/support/memory_engine.h"
#include "types/string_value.h"

namespace metastore::replica {
namespace {

const commands::CommandSpec* FindCommand(std::string_view name) {
  for (auto group :
       {commands::StringCommands(), commands::GenericCommands(), commands::PublishCommands(),
        commands::ScriptCommands(), commands::SetCommands()}) {
    for (const commands::CommandSpec& spec : group) {
      if (EqualsIgnoreCase(spec.name, name)) return &spec;
    }
  }
  return nullptr;
}

raft::Entry EntryWith(raft::Index index, const std::vector<std::string_view>& command,
                      ItemKind kind = ItemKind::kWrite, uint64_t incarnation = 1) {
  std::string data;
  BeginEntry(1000 * static_cast<int64_t>(index), 7, &data);
  BatchBuilder builder;
  builder.Add(kind, 2, 0, command);
  data += EncodeBatch({1, incarnation, index, 0, index, 1}, builder.Take());
  return {1, index, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))};
}

raft::Entry Append(raft::Index index) { return EntryWith(index, {"APPEND", "key", "x"}); }

// Makes whoever commits wait until there is room, as RocksDB does.
class FullEngine : public testing_support::MemoryEngine {
 public:
  bool Commit(bool may_wait) override {
    if (may_wait) full.wait(true);
    if (full) return false;
    staged = 0;
    return MemoryEngine::Commit(may_wait);
  }
  void Stage() override { staged = 1; }
  size_t staged_bytes() const override { return staged; }
  std::atomic<size_t> staged = 0;
  std::atomic<bool> full = false;
};

class Outputs : public ApplyOutputs {
 public:
  void Deliver(Lane, BatchReply reply) override {
    EXPECT_EQ(reply.ticket, ++replies);
    if (on_reply) on_reply();
  }
  void Deliver(Lane, ReadPermission) override { ++permissions; }
  void Deliver(const std::shared_ptr<const engine::CommitEvents>&) override {
    ++events;
    if (on_events) on_events();
  }
  void OnApplied(raft::Position, uint64_t) override {}
  void OnInstalled(const raft::SnapshotMetadata&, uint64_t) override {}
  void OnAppliedMembership(const AppliedMembership&) override {}
  void OnAppliedTopology(std::shared_ptr<const ClusterState>) override {}
  void OnDigests(std::vector<DigestPoint>) override {}

  std::atomic<uint64_t> replies = 0;
  std::atomic<int> permissions = 0;
  int events = 0;
  std::function<void()> on_events;
  std::function<void()> on_reply;
};

// An io loop may apply, but it has other clients too. The role's own thread comes when the test
// starts it.
class ApplyRoleTest : public ::testing::Test {
 protected:
  ApplyRoleTest() {
    ApplyRoleOptions options;
    options.node = options.incarnation = 1;
    options.find_command = FindCommand;
    options.after_turn = [] {};
    role_.emplace(options, &engine_, &clock_, &interest_, &outputs_);
  }

  std::string ValueSeen() {
    const std::unique_ptr<engine::View> view = engine_.NewView(0);
    const std::optional<types::Record> record = types::Find(*view, 0, "key");
    return record ? std::string(record->payload()) : "";
  }

  test::FakeClock clock_;
  FullEngine engine_;
  Outputs outputs_;
  engine::Interest interest_;
  std::optional<ApplyRole> role_;
};

TEST_F(ApplyRoleTest, NobodyIsAnsweredWithWhatAnotherLifeOfThisRunHasWritten) {
  role_->SetMade(2);
  role_->Apply({Append(1), Append(2)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 2u);
  role_->Apply({Append(3)});
  EXPECT_EXIT(role_->TryApply(), ::testing::ExitedWithCode(raft::kExitMixedCopies),
              "commands of this run of the node that it never accepted");
}

TEST_F(ApplyRoleTest, ARunThatALaterOneHasFollowedStops) {
  role_->Apply({EntryWith(1, {"APPEND", "key", "x"}, ItemKind::kWrite, 2)});
  EXPECT_TRUE(role_->TryApply());
  role_->Apply({Append(2)});
  EXPECT_EXIT(role_->TryApply(), ::testing::ExitedWithCode(raft::kExitMixedCopies),
              "the log holds entries from a later run of this node: .*if the other nodes are "
              "available, remove this one");
}

TEST_F(ApplyRoleTest, WhoHelpsDoesNotWaitForTheDisk) {
  role_->Apply({Append(1)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 1u);

  engine_.full = true;
  role_->Apply({Append(2)});
  role_->GrantRead(2, 0, 1);
  EXPECT_TRUE(role_->TryApply());
  role_->Apply({Append(3)});
  EXPECT_FALSE(role_->TryApply());  // the role's own thread has its turn first
  EXPECT_EQ(role_->shown(), 0u);
  EXPECT_EQ(outputs_.replies, 2u);
  EXPECT_EQ(outputs_.permissions, 0);

  role_->Start({});
  engine_.full = false;
  engine_.full.notify_all();
  role_->Stop();
  EXPECT_EQ(role_->shown(), 3u);
  EXPECT_EQ(outputs_.replies, 3u);
  EXPECT_EQ(outputs_.permissions, 1);
}

TEST_F(ApplyRoleTest, RepliesDoNotWaitForTheCommitButReadsDo) {
  role_->Apply({Append(1)});
  EXPECT_TRUE(role_->TryApply());
  role_->Apply({Append(2)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 2u);
  EXPECT_EQ(role_->shown(), 0u);
  EXPECT_EQ(ValueSeen(), "");

  role_->Show();
  EXPECT_EQ(role_->shown(), 2u);
  EXPECT_EQ(ValueSeen(), "xx");

  role_->Apply({Append(3)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(ValueSeen(), "xx");
  role_->GrantRead(3, 0, 1);
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.permissions, 1);
  EXPECT_EQ(ValueSeen(), "xxx");
}

TEST_F(ApplyRoleTest, WhoHasNoPermissionWaitsForWhoCommits) {
  engine_.full = true;
  role_->Apply({Append(1)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 1u);
  role_->Start({});
  EXPECT_EQ(ValueSeen(), "");
  std::thread disk([this] {
    engine_.full = false;
    engine_.full.notify_all();
  });
  role_->AwaitShown(std::chrono::minutes(1));
  EXPECT_EQ(ValueSeen(), "x");
  disk.join();
  role_->Stop();
}

// An io loop, which would serve nobody while client after client asks it for INFO.
TEST_F(ApplyRoleTest, ForAHangingDiskIsWaitedOnceAndNotLong) {
  const auto began = std::chrono::steady_clock::now();
  constexpr std::chrono::seconds kLong(30);
  role_->Start({});
  for (raft::Index index = 1; index <= 3; ++index) {
    engine_.full = true;
    role_->Apply({Append(index)});
    role_->Call();
    while (role_->applied() < index) std::this_thread::yield();
    role_->AwaitShown(std::chrono::milliseconds(1));
    role_->AwaitShown(kLong);
    EXPECT_LT(role_->shown(), index);

    engine_.full = false;
    engine_.full.notify_all();
    role_->GrantRead(index, 0, index);
    role_->Call();
    while (outputs_.permissions < static_cast<int>(index)) std::this_thread::yield();
  }
  EXPECT_LT(std::chrono::steady_clock::now() - began, kLong);
  // Behind it who commits is waited for as ever.
  role_->Apply({Append(4)});
  role_->Call();
  while (role_->applied() < 4) std::this_thread::yield();
  role_->AwaitShown(kLong);
  EXPECT_EQ(ValueSeen(), "xxxx");
  role_->Stop();
}

TEST_F(ApplyRoleTest, MuchIsCommittedWithoutBeingAskedFor) {
  const std::string value(4 << 10, 'x');
  raft::Index index = 0;
  while (role_->shown() == 0 && index < kMaxHiddenBytes / value.size() + 2) {
    ++index;
    role_->Apply({EntryWith(index, {"APPEND", "key" + std::to_string(index), value})});
    EXPECT_TRUE(role_->TryApply());
  }
  EXPECT_EQ(role_->shown(), index);
  EXPECT_GT(index, 2u);
}

TEST_F(ApplyRoleTest, TheOwnThreadStagesMuchAndCommitsItOnRequest) {
  role_->Start({});
  role_->Apply({EntryWith(1, {"APPEND", "large", std::string(2 * kMaxHiddenBytes, 'x')})});
  role_->Call();
  while (engine_.staged == 0) std::this_thread::yield();
  EXPECT_EQ(outputs_.replies, 1u);
  EXPECT_EQ(role_->shown(), 0u);
  role_->Show();
  while (role_->shown() == 0) std::this_thread::yield();
  role_->Stop();
}

TEST_F(ApplyRoleTest, AnotherThreadAppliesNothingWhileWritesAreStaged) {
  engine_.Stage();
  role_->Apply({Append(1)});
  EXPECT_FALSE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 0u);
}

TEST_F(ApplyRoleTest, ALargeEntryIsAnsweredBeforeTheNextIsApplied) {
  const std::string value(3 << 10, 'x');
  outputs_.on_reply = [this] { EXPECT_EQ(role_->applied(), outputs_.replies); };
  role_->Apply({EntryWith(1, {"APPEND", "key", value}), EntryWith(2, {"APPEND", "key", value})});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.replies, 2u);
}

TEST_F(ApplyRoleTest, WhoListensHearsOfAWriteBehindItsCommit) {
  interest_.AddKeys(1);
  outputs_.on_events = [this] { EXPECT_EQ(ValueSeen(), "x"); };
  role_->Apply({Append(1)});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.events, 1);
  EXPECT_EQ(role_->shown(), 1u);
}

TEST_F(ApplyRoleTest, AnotherThreadAppliesUntilManyEventsAreUnawaited) {
  interest_.AddKeys(1);
  const std::string key(1 << 10, 'k');
  raft::Index index = 0;
  do {
    role_->Apply({EntryWith(++index, {"APPEND", key, "x"})});
  } while (role_->TryApply() && index < 100);
  EXPECT_GT(index, 2u);
  EXPECT_LT(index, 100u);
  EXPECT_EQ(outputs_.events, index - 1);
}

// As a View that it takes then may not show the write yet.
TEST_F(ApplyRoleTest, WhoBeginsToListenBeforeTheCommitHearsOfIt) {
  role_->Apply({Append(1)});
  EXPECT_TRUE(role_->TryApply());
  interest_.AddKeys(1);
  role_->Show();
  EXPECT_EQ(outputs_.events, 1);
}

TEST_F(ApplyRoleTest, WhoBeginsToListenBehindTheCommitDoesNotHearOfIt) {
  role_->Start({});
  for (raft::Index index = 1; index <= 3000; ++index) {
    role_->Apply({Append(index)});
    role_->GrantRead(index, 0, index);
    role_->Call();
    while (role_->shown() < index) std::this_thread::yield();
    interest_.AddKeys(1);
    while (outputs_.permissions < static_cast<int>(index)) std::this_thread::yield();
    interest_.AddKeys(-1);
  }
  role_->Stop();
  EXPECT_EQ(outputs_.events, 0);
}

TEST_F(ApplyRoleTest, WhatMustBeCommittedAtOnceIsLeftToTheOwnThread) {
  role_->Apply({EntryWith(1, {"SWAPDB", "0", "1"}), Append(2)});
  EXPECT_FALSE(role_->TryApply());
  role_->Start({});
  role_->Stop();
  EXPECT_EQ(role_->shown(), 2u);
}

// The answer has the next batch of keys made, at once if this one was full.
TEST_F(ApplyRoleTest, WhoIsAnsweredFindsTheExpiredKeysCounted) {
  uint64_t counted = 0;
  outputs_.on_reply = [&] { counted = role_->expired_keys(); };
  const std::string key = types::MetaKey(engine_.NewView(0)->databases().prefix[0], "key");
  role_->Apply({EntryWith(1, {"SET", "key", "x", "PXAT", "1500"})});
  role_->Apply({EntryWith(2, {key, "1500"}, ItemKind::kExpire)});
  role_->Start({});
  role_->Stop();
  EXPECT_EQ(counted, 1u);
}

TEST_F(ApplyRoleTest, AMessageNeedsNoCommitButAReadAfterItDoes) {
  interest_.AddMessages(1);
  outputs_.on_events = [this] {
    EXPECT_EQ(role_->applied(), 2u);
    EXPECT_EQ(outputs_.replies, 0u);
  };
  role_->Apply({Append(1), EntryWith(2, {"PUBLISH", "channel", "written"})});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.events, 1);
  EXPECT_EQ(role_->shown(), 0u);

  role_->Show();
  EXPECT_EQ(ValueSeen(), "x");
  EXPECT_EQ(outputs_.events, 1);
}

TEST_F(ApplyRoleTest, AnEarlyMessageDoesNotHideAWriteFromALaterListener) {
  interest_.AddMessages(1);
  role_->Apply({Append(1), EntryWith(2, {"PUBLISH", "channel", "written"})});
  EXPECT_TRUE(role_->TryApply());
  interest_.AddKeys(1);
  role_->Show();
  EXPECT_EQ(outputs_.events, 2);
}

TEST_F(ApplyRoleTest, AMessageDoesNotOvertakeAKeyEvent) {
  interest_.AddMessages(1);
  interest_.AddKeys(1);
  outputs_.on_events = [this] { EXPECT_EQ(ValueSeen(), "x"); };
  role_->Apply({Append(1), EntryWith(2, {"PUBLISH", "channel", "written"})});
  EXPECT_TRUE(role_->TryApply());
  EXPECT_EQ(outputs_.events, 1);
}

raft::Entry TransactionOf(raft::Index index, int count,
                          const std::vector<std::string_view>& command) {
  BatchBuilder items;
  for (int i = 0; i < count; ++i) items.Add(ItemKind::kWrite, 2, 0, command);
  return EntryWith(index, {"", items.Take()}, ItemKind::kTransaction);
}

TEST_F(ApplyRoleTest, AnotherThreadAppliesOnlyShortTransactions) {
  role_->Apply({TransactionOf(1, 8, {"APPEND", "key", "x"})});
  EXPECT_TRUE(role_->TryApply());
  role_->Apply({TransactionOf(2, 9, {"APPEND", "key", "x"})});
  EXPECT_FALSE(role_->TryApply());
}

TEST_F(ApplyRoleTest, AnotherThreadAppliesNoTransactionWithAScript) {
  role_->Apply({TransactionOf(1, 1, {"EVAL", "return 1", "0"})});
  EXPECT_FALSE(role_->TryApply());
}

TEST_F(ApplyRoleTest, EarlierWritesAreShownBeforeAPopOfManyElements) {
  role_->Apply({Append(1), TransactionOf(2, 1, {"SPOP", "set", "10"})});
  EXPECT_TRUE(role_->TryApply());
  role_->Apply({TransactionOf(3, 1, {"SPOP", "set", "30000"})});
  EXPECT_FALSE(role_->TryApply());
  outputs_.on_reply = [this] { EXPECT_EQ(role_->shown(), 2u); };
  role_->Start({});
  role_->Stop();
  EXPECT_EQ(outputs_.replies, 3u);
}

TEST_F(ApplyRoleTest, ALoneScriptIsCommittedRightAfterItsReply) {
  outputs_.on_reply = [this] { EXPECT_EQ(role_->shown(), 0u); };
  role_->Apply({EntryWith(1, {"EVAL", "redis.call('SET', 'key', 'x')", "0"})});
  role_->Start({});
  const auto hung_at = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (role_->shown() < 1 && std::chrono::steady_clock::now() < hung_at) {
    std::this_thread::yield();
  }
  EXPECT_EQ(ValueSeen(), "x");
  role_->Stop();
}

}  // namespace
}  // namespace metastore::replica
