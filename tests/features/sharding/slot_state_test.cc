// What a shard does with the keys, locks and tokens of slots that are hidden or frozen.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "engine/core/slot_states.h"
#include "features/coordination/state/lock_moves.h"
#include "features/coordination/state/lock_sweep.h"
#include "features/coordination/state/token_moves.h"
#include "features/eviction/limit.h"
#include "machine/fields.h"
#include "machine/shards/published.h"
#include "rdb/file_writer.h"
#include "tests/support/command_harness.h"
#include "types/core/expiry_queue.h"
#include "types/core/keyspace_rows.h"

namespace metastore::test {
namespace {

using coordination::Lock;
using coordination::MoveRecord;
using coordination::OnceRequest;
using coordination::TokenStore;
using coordination::WritableLock;
using engine::SlotState;
using types::ExpiryQueue;

void MakeStrict(engine::Txn& txn) {
  engine::DatabaseMap map = txn.databases();
  map.slots = engine::SlotStates::Uniform(SlotState::kOwned);
  txn.SetDatabases(map);
}

SlotSet LowerHalf() { return {0, kSlots / 2 - 1}; }

// Names whose slots are in the lower half, or are not.
std::vector<std::string> NamesInHalf(bool lower, size_t count) {
  std::vector<std::string> names;
  for (int i = 0; names.size() < count; ++i) {
    const std::string name = "n" + std::to_string(i);
    if ((KeySlot(name) < kSlots / 2) == lower) names.push_back(name);
  }
  return names;
}

class HiddenSlotTest : public CommandTest {
 protected:
  HiddenSlotTest() {
    MakeStrict(txn_);
    for (const std::string& key : lower_) Run({"SET", key, "hidden value", "PX", "100"});
    lower_counts_ = types::DatabaseCounts(txn_, 0);
    for (const std::string& key : upper_) Run({"SET", key, "v", "PX", "200"});
  }

  void HideLowerHalf() {
    shards::SetSlotStates(txn_, LowerHalf(), SlotState::kImporting);
    shards::AddHiddenCounts(txn_, lower_counts_);
  }
  void PassTime(int64_t ms) {
    Advance(ms);
    Run({"SET", upper_[0], "v"});
  }

  const std::vector<std::string> lower_ = NamesInHalf(true, 300);
  const std::vector<std::string> upper_ = NamesInHalf(false, 100);
  engine::KeyCounts lower_counts_;
};

TEST_F(HiddenSlotTest, ScansAndCountsShowOnlyReadableSlots) {
  HideLowerHalf();
  std::multiset<std::string> seen;
  uint64_t cursor = 0, calls = 0;
  do {
    cursor = types::Scan(txn_, 0, cursor, 10,
                         [&](std::string_view key, const types::Header&) { seen.emplace(key); });
    ++calls;
  } while (cursor != 0);
  EXPECT_EQ(seen, std::multiset<std::string>(upper_.begin(), upper_.end()));
  EXPECT_EQ(calls, upper_.size() / 10);
  EXPECT_EQ(Run({"DBSIZE"}), Int(100));
  EXPECT_EQ(types::CountKeysInSlot(txn_, 0, KeySlot(lower_[0])), 0U);
  EXPECT_TRUE(types::KeysInSlot(txn_, 0, KeySlot(lower_[0]), 10).empty());
  EXPECT_GE(types::CountKeysInSlot(txn_, 0, KeySlot(upper_[0])), 1U);
}

TEST_F(HiddenSlotTest, RandomKeysAreSpreadOverTheVisibleOnes) {
  HideLowerHalf();
  std::set<std::string> drawn;
  for (uint64_t seed = 0; seed < 2000; ++seed) {
    drawn.insert(types::RandomKey(txn_, 0, Random(seed)).value_or(""));
  }
  EXPECT_EQ(drawn, std::set<std::string>(upper_.begin(), upper_.end()));
  shards::SetSlotStates(txn_, SlotSet::All(), SlotState::kUnverified);
  EXPECT_EQ(types::RandomKey(txn_, 0, Random(1)), std::nullopt);
}

TEST_F(HiddenSlotTest, AnRdbFileAndMaxmemoryLeaveHiddenKeysOut) {
  const int64_t all_bytes = replica::UsedBytes(txn_, {});
  HideLowerHalf();
  EXPECT_EQ(replica::UsedBytes(txn_, {}), all_bytes - lower_counts_.bytes);
  std::string file;
  const auto append = [&](std::string_view bytes) {
    file.append(bytes);
    return Status::Ok();
  };
  ASSERT_TRUE(rdb::WriteFile(txn_, {}, append).ok());
  EXPECT_NE(file.find(upper_.back()), std::string::npos);
  EXPECT_EQ(file.find("hidden value"), std::string::npos);
}

TEST_F(HiddenSlotTest, FrozenKeysBecomeDueAfterAnAbortAlthoughTheFloorHasPassedThem) {
  shards::SetSlotStates(txn_, LowerHalf(), SlotState::kFrozen);
  ExpiryQueue queue(ExpiryQueue::Of::kKeys);
  PassTime(150);
  EXPECT_EQ(queue.Count(txn_, now_ms_), 0U);
  EXPECT_GT(queue.FloorMs(txn_), kStartMs + 100);
  PassTime(100);
  EXPECT_EQ(queue.Fairest(txn_, now_ms_, 1000).size(), upper_.size() - 1);
  shards::SetSlotStates(txn_, LowerHalf(), SlotState::kOwned);
  EXPECT_EQ(queue.Count(txn_, now_ms_), lower_.size() + upper_.size() - 1);
}

TEST_F(HiddenSlotTest, AnEvictionItemSparesFrozenKeys) {
  txn_.Attached<engine::ClusterSettings>().maxmemory_bytes = 1;
  txn_.Attached<engine::ClusterSettings>().maxmemory_policy = "allkeys-random";
  shards::SetSlotStates(txn_, LowerHalf(), SlotState::kFrozen);
  const std::string frozen = types::MetaKey(0, lower_[0]), owned = types::MetaKey(0, upper_[0]);
  const std::string any_version(sizeof(uint64_t), '\0');
  const std::vector<std::string_view> victims = {frozen, any_version, owned, any_version};
  EXPECT_EQ(eviction::ApplyEvictItem(txn_, victims), 1U);
  EXPECT_TRUE(types::Exists(txn_, 0, lower_[0]));
}

// Two shards, of which the source has the longer log and the target's expiry clock is ahead.
class MovingClaimTest : public testing::Test {
 protected:
  static constexpr int64_t kShiftMs = 70'000;
  static constexpr coordination::TokenLimits kLimits = {300'000, 1 << 20};

  MovingClaimTest() {
    MakeStrict(source_);
    MakeStrict(target_);
    SetTime(0);
    move_.slots = LowerHalf();
    move_.shift_ms = kShiftMs;
  }

  void SetTime(int64_t ms) {
    constexpr int64_t kStartMs = 1'000'000;
    ++entries_;
    source_.BeginEntry(1000 + entries_, kStartMs + ms, 0);
    target_.BeginEntry(entries_, kStartMs + kShiftMs + ms, 0);
  }

  void CopyLocks() {
    const auto import = [&](std::string_view record) {
      MoveRecord kind = MoveRecord::kSwept;
      EXPECT_TRUE(TakeFields(&record, kind));
      return coordination::ImportClaim(target_, move_, kind, record);
    };
    ASSERT_TRUE(coordination::ExportLocks(source_, move_.slots, import).ok());
  }

  void CopyTokens(engine::Txn& from, engine::Txn& to, TokenStore* store) {
    move_.shift_ms = to.now_ms() - from.now_ms();
    const auto import = [&](std::string_view record) {
      return coordination::ImportToken(to, move_, record.substr(1), store);
    };
    ASSERT_TRUE(coordination::ExportTokens(from, move_.slots, import).ok());
    store->EndEntry(to);
  }

  // The stored reply, or else `reply`, which is then stored.
  static std::string Once(engine::Txn& txn, TokenStore* store, const OnceRequest& request,
                          const std::string& reply) {
    const Result<std::string_view> first = store->Admit(txn, kLimits, request);
    if (!first.ok()) return first.status().message().substr(0, first.status().message().find(' '));
    if (!first->empty()) return std::string(*first);
    store->Add(txn, request, reply);
    store->EndEntry(txn);
    return reply;
  }

  MemoryTxn source_, target_;
  TokenStore source_tokens_, target_tokens_;
  shards::Incoming move_;
  uint64_t entries_ = 0;
};

TEST_F(MovingClaimTest, ALockKeepsItsTokenItsTimeAndTheOrderOfItsQueue) {
  const std::string name = NamesInHalf(true, 1)[0], other = NamesInHalf(false, 1)[0];
  const uint64_t token = *WritableLock(source_, 0, name).Acquire("a", 1000, true);
  ASSERT_EQ(*WritableLock(source_, 0, name).Acquire("b", 1000, true), 0U);
  ASSERT_NE(*WritableLock(source_, 0, other).Acquire("a", 1000, true), 0U);
  CopyLocks();
  EXPECT_EQ(coordination::CountClaims(target_), 2U);
  EXPECT_EQ(Lock(target_, 0, name).Holder()->number, token);
  EXPECT_EQ(Lock(target_, 0, name).Holder()->deadline_ms, target_.now_ms() + 1000);
  ASSERT_EQ(*WritableLock(target_, 0, name).Acquire("c", 1000, true), 0U);
  EXPECT_EQ(Lock(target_, 0, name).FirstWaiter()->owner, "b");
}

TEST_F(MovingClaimTest, SweepsPassFrozenClaimsOnceAndDropsAreBounded) {
  for (const bool lower : {true, false}) {
    for (const std::string& name : NamesInHalf(lower, lower ? 2500 : 10)) {
      ASSERT_TRUE(WritableLock(source_, 0, name).Acquire("a", lower ? 10 : 20, false).ok());
    }
  }
  shards::SetSlotStates(source_, LowerHalf(), SlotState::kFrozen);
  SetTime(100);
  coordination::SweepLocks(source_);
  coordination::SweepLocks(source_);
  EXPECT_EQ(coordination::CountExpiredClaims(source_), 0U);
  EXPECT_EQ(coordination::CountClaims(source_), 2500U);
  shards::SetSlotStates(source_, LowerHalf(), SlotState::kOwned);
  EXPECT_EQ(coordination::CountExpiredClaims(source_), 2500U);

  ASSERT_TRUE(WritableLock(source_, 0, NamesInHalf(false, 1)[0]).Acquire("a", 10, false).ok());
  EXPECT_FALSE(coordination::DropLocks(source_, LowerHalf()));
  EXPECT_TRUE(coordination::DropLocks(source_, LowerHalf()));
  EXPECT_EQ(coordination::CountClaims(source_), 1U);
}

TEST_F(MovingClaimTest, TokensThatMoveBackAndForthNeitherMultiplyNorLiveLonger) {
  const OnceRequest request = {"user", "token", 1, 2, 7};
  ASSERT_EQ(Once(source_, &source_tokens_, request, ":1\r\n"), ":1\r\n");
  for (int round = 1; round <= 3; ++round) {
    SetTime(round * kLimits.retention_ms / 4);
    CopyTokens(source_, target_, &target_tokens_);
    CopyTokens(target_, source_, &source_tokens_);
  }
  EXPECT_EQ(coordination::TokenQueue::Read(source_).tokens, 1U);
  EXPECT_EQ(coordination::TokenQueue::Read(target_).tokens, 1U);
  target_tokens_.Load(target_);
  SetTime(kLimits.retention_ms);
  EXPECT_EQ(Once(target_, &target_tokens_, request, ":2\r\n"), ":1\r\n");
  SetTime(kLimits.retention_ms + 2000);
  EXPECT_EQ(Once(target_, &target_tokens_, request, ":2\r\n"), ":2\r\n");
  EXPECT_TRUE(coordination::CheckTokens(target_).ok());
}

TEST_F(MovingClaimTest, ATokenThatTwoShardsHaveAcceptedKeepsBothReplies) {
  const OnceRequest moving = {"user", "token", 1, 2, 7}, staying = {"user", "token", 2, 2, 9000};
  Once(source_, &source_tokens_, moving, ":1\r\n");
  EXPECT_EQ(Once(source_, &source_tokens_, staying, ":2\r\n"), "ONCEMISMATCH");
  Once(target_, &target_tokens_, staying, ":2\r\n");
  CopyTokens(source_, target_, &target_tokens_);
  EXPECT_EQ(Once(target_, &target_tokens_, moving, ":3\r\n"), ":1\r\n");
  EXPECT_EQ(Once(target_, &target_tokens_, staying, ":3\r\n"), ":2\r\n");
  shards::SetSlotStates(source_, LowerHalf(), SlotState::kElsewhere);
  EXPECT_EQ(Once(source_, &source_tokens_, staying, ":4\r\n"), ":4\r\n");
}

TEST_F(MovingClaimTest, TokensWithoutASlotGoWithEveryMove) {
  Once(source_, &source_tokens_, {"user", "old", 1, 2}, ":1\r\n");
  EXPECT_TRUE(coordination::CheckTokensHaveSlots(source_).ok());
  CopyTokens(source_, target_, &target_tokens_);
  EXPECT_EQ(Once(target_, &target_tokens_, {"user", "old", 1, 2, 7}, ":2\r\n"), ":1\r\n");
}

}  // namespace
}  // namespace metastore::test
