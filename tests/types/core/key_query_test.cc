#include "types/core/key_query.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "engine/core/slot_states.h"
#include "features/key_index/key_index.h"
#include "tests/support/memory_txn.h"
#include "tests/support/seed.h"
#include "types/core/index_ledger.h"
#include "types/core/keyspace_rows.h"
#include "types/core/name_index.h"
#include "types/core/shadow_databases.h"
#include "types/string_value.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {
namespace {

using Names = std::vector<std::string>;

class KeyQueryTest : public testing::Test {
 protected:
  void Advance() { txn_.NextEntry(txn_.now_ms() + 1); }
  void Fill(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) PutString(txn_, 0, prefix + std::to_string(i), "v");
  }
  void Build() {
    BeginNameIndex(txn_);
    while (!NameIndex::Load(txn_)->ready()) ContinueNameIndex(txn_);
  }
  uint64_t Page(int db, const KeyQuery& query, Names* found) {
    return QueryKeys(txn_, db, query, [found](std::string_view key, const Header& /*header*/) {
      found->emplace_back(key);
      return true;
    });
  }
  Names Seek(const Names& prefixes, int db = 0) {
    Names found;
    EXPECT_EQ(Page(db, {.prefixes = prefixes}, &found), 0U);
    return found;
  }
  // A query without prefixes never uses the index.
  Names Walk(const Names& prefixes, int db = 0) {
    const auto matches = [&](std::string_view key) {
      return std::ranges::any_of(prefixes, [key](auto& prefix) { return key.starts_with(prefix); });
    };
    Names found;
    Page(db, {.matches = matches}, &found);
    return found;
  }
  uint64_t WorkOf(const std::string& prefix, size_t matches) {
    txn_.TakeReads();
    txn_.TakeErasedSteps();
    EXPECT_EQ(Seek({prefix}).size(), matches);
    return txn_.TakeReads() + txn_.TakeErasedSteps();
  }
  void Hide(Random& random) {
    engine::DatabaseMap map = txn_.databases();
    SlotSet slots;
    const int first = static_cast<int>(random.Uniform(kSlots / 2));
    for (int slot = first; slot < first + kSlots / 3; ++slot) slots.Add(slot);
    const auto owned = engine::SlotStates::Uniform(engine::SlotState::kOwned);
    map.slots = random.OneIn(2) ? owned->With(slots, engine::SlotState::kImporting) : nullptr;
    txn_.SetDatabases(map);
  }

  test::MemoryTxn txn_;
};

const Names& Stems() {
  static const Names stems = {"a",
                              "ab",
                              "ab\xff",
                              "{tag}",
                              "{tag}x",
                              std::string(1, '\0'),
                              std::string(kMaxIndexedNameBytes - 1, 'l'),
                              std::string(kMaxIndexedNameBytes + 5, 'l'),
                              std::string(kMaxIndexedNameBytes + 5, 'l') + "m"};
  return stems;
}

std::string AnyStem(Random& random) { return Stems()[random.Uniform(Stems().size())]; }
std::string AnyName(Random& random) {
  return (random.OneIn(3) ? "other" : AnyStem(random)) + std::to_string(random.Uniform(400));
}

TEST_F(KeyQueryTest, TheCheckNoticesAMissingNameAndAnExtraOne) {
  Fill("k", 100);
  Build();
  const auto problems = [this] {
    return key_index::KeyIndex().CheckAgainstKeys(txn_, txn_.databases()).size();
  };
  for (const auto& [name, exists] : {std::pair("k7", true), std::pair("none", false)}) {
    const std::string meta_key = MetaKey(PrefixOf(txn_, 0), name);
    EXPECT_EQ(problems(), 0U);
    IndexExistence(txn_, meta_key, !exists);
    EXPECT_EQ(problems(), 1U) << name;
    IndexExistence(txn_, meta_key, exists);
  }
}

TEST_F(KeyQueryTest, BothRoutesFindTheSameUnderRandomChanges) {
  Random random(test::Seed());
  int with_index = 0;
  for (int round = 0; round < 150; ++round) {
    Advance();
    const int db = static_cast<int>(random.Uniform(2));
    for (int i = 0; i < 60; ++i) {
      const std::string name = AnyName(random), other = AnyName(random);
      const uint64_t change = random.Uniform(8);
      if (change == 0) WritableKey(txn_, db, name).Delete();
      if (change == 1) PutString(txn_, db, name, "v", txn_.now_ms() + 5);
      if (change == 2 && Exists(txn_, db, name)) Rename(txn_, db, name, 1 - db, name);
      if (change == 3 && Exists(txn_, db, name) && other != name) Rename(txn_, db, name, db, other);
      if (change > 3) PutString(txn_, db, name, "v");
    }
    // Most keys have none of the prefixes, or the index would not be used.
    if (DatabaseCounts(txn_, 0).keys < 3000) Fill("filler", 3000);
    if (random.OneIn(10)) SwapDatabases(txn_, 0, 1);
    if (random.OneIn(40)) FlushDatabase(txn_, db);
    if (random.OneIn(3)) Reclaim(txn_);
    if (random.OneIn(60)) DropNameIndex(txn_);
    if (random.OneIn(3)) BeginNameIndex(txn_);
    ContinueNameIndex(txn_);
    if (random.OneIn(10)) {
      txn_.SetSavePoint();
      DropNameIndex(txn_);
      WritableKey(txn_, db, AnyName(random)).Delete();
      txn_.RollbackToSavePoint();
      PutString(txn_, db, AnyName(random), "v");
    }

    const engine::DatabaseMap before = txn_.databases();
    Hide(random);
    const Names prefixes = random.OneIn(4)   ? Names{AnyStem(random), AnyStem(random)}
                           : random.OneIn(3) ? Names{AnyStem(random) + "1"}
                                             : Names{AnyStem(random)};
    ASSERT_EQ(Seek(prefixes, db), Walk(prefixes, db)) << "round " << round;
    txn_.SetDatabases(before);

    const std::optional<NameIndex> index = NameIndex::Load(txn_);
    if (!index || !index->ready()) continue;
    ++with_index;
    ASSERT_EQ(index->names(txn_).size(),
              DatabaseCounts(txn_, 0).keys + DatabaseCounts(txn_, 1).keys);
  }
  EXPECT_GT(with_index, 75);
}

TEST_F(KeyQueryTest, AScanThatDeletesAndChangesItsRouteSeesEachKeyOnce) {
  const Names prefixes = {"p:"};
  Fill("other:", 20'000);
  for (const bool is_short : {false, true}) {
    DropNameIndex(txn_);
    Fill("p:", 2200);
    Names expected = Walk(prefixes), found;
    int calls = 0;
    KeyQuery query = {.prefixes = prefixes, .count = 10, .effort = kLongPageKeys};
    if (is_short) query.cursors = ScanCursors::ForClients(txn_);
    do {
      Advance();
      if (++calls % 30 == 3) Build();
      if (calls % 30 == 4) DropNameIndex(txn_);
      Names page;
      query.cursor = Page(0, query, &page);
      EXPECT_LE(page.size(), kLongPageKeys + 1);
      EXPECT_TRUE(!is_short || query.cursor >> 31 == 0);
      for (const std::string& key : page) WritableKey(txn_, 0, key).Delete();
      found.insert(found.end(), page.begin(), page.end());
    } while (query.cursor != 0);
    EXPECT_GT(calls, 4);
    EXPECT_EQ(found, expected);
  }
}

TEST_F(KeyQueryTest, AQueryCostsWhatItFinds) {
  Fill("p:", 100);
  Fill("other:", 20'000);
  const uint64_t avoidable = index_ledger.spared_records;
  EXPECT_GT(WorkOf("p:", 100), 20'000U);
  EXPECT_EQ(index_ledger.spared_records - avoidable, 20'000U);
  // An index would not help a query that finds most keys.
  WorkOf("other:", 20'000);
  EXPECT_EQ(index_ledger.spared_records - avoidable, 20'000U);
  Build();
  const uint64_t among_few = WorkOf("p:", 100);
  EXPECT_GT(index_ledger.spared_records - avoidable, 38'000U);
  EXPECT_LT(index_ledger.spared_records - avoidable, 40'000U);
  EXPECT_LT(among_few, 1000U);
  Fill("more:", 40'000);
  EXPECT_LT(WorkOf("p:", 100), among_few + among_few / 2);
  EXPECT_LT(WorkOf("more:", 40'000), 65'000U);
}

TEST_F(KeyQueryTest, ShortPagesUnderOneHashTagCostAboutOneWalk) {
  Fill("{app}:other:", 50'000);
  Fill("{app}:p:", 6000);
  const std::string prefix = "{app}:p:";
  const auto work_of_listing = [&] {
    uint64_t steps = 0, found = 0;
    KeyQuery query = {.prefixes = {&prefix, 1}, .on_step = [&] { ++steps; }, .visited_keys = 100};
    do {
      query.cursor = QueryKeys(txn_, 0, query, [&](std::string_view, const Header&) {
        return ++found % query.visited_keys != 0;
      });
    } while (query.cursor != 0);
    EXPECT_EQ(found, 6000U);
    return steps;
  };
  const uint64_t without = work_of_listing();
  Build();
  EXPECT_LT(work_of_listing(), without + without / 10);
}

TEST_F(KeyQueryTest, AnEntryWithTooMuchUpkeepDropsTheIndexUnlessItIsRolledBack) {
  Fill("k:", 10);
  Build();
  Advance();
  const std::string long_name(250, 'x');
  txn_.SetSavePoint();
  Fill(long_name, 60'000);
  EXPECT_TRUE(HasOutgrownNameIndex(txn_));
  EXPECT_FALSE(NameIndex::Load(txn_).has_value());
  EXPECT_LT(txn_.weight().upkeep_bytes(), 17U << 20);
  txn_.RollbackToSavePoint();
  Fill("more:", 10);
  EXPECT_FALSE(HasOutgrownNameIndex(txn_));
  EXPECT_EQ(NameIndex::Load(txn_)->names(txn_).size(), 20U);
}

TEST_F(KeyQueryTest, PollingABusyPrefixDoesNotAge) {
  txn_.KeepErased();
  Fill("other:", 20'000);
  Fill("p:", 100);
  Build();
  const uint64_t fresh = WorkOf("p:", 100);
  for (int i = 100; i < 10'000; ++i) {
    PutString(txn_, 0, "p:" + std::to_string(i), "v");
    WritableKey(txn_, 0, "p:" + std::to_string(i - 100)).Delete();
  }
  EXPECT_LT(WorkOf("p:", 100), fresh + fresh / 4);
}

TEST_F(KeyQueryTest, TheIndexChargesNoCommandAndOverwritesLeaveItAlone) {
  const auto charges = [&](const std::string& prefix) {
    Advance();
    const MemoryBudget budget(1 << 30);
    const uint64_t steps = txn_.work();
    Fill(prefix, 1000);
    for (int i = 0; i < 1000; ++i) WritableKey(txn_, 0, prefix + std::to_string(i)).Delete();
    return std::pair(txn_.work() - steps, MemoryBudget::PeakOf(budget.charges()));
  };
  Fill("k:", 1000);
  const auto without = charges("a:");
  Build();
  EXPECT_EQ(charges("b:"), without);
  const test::MemoryTxn::Table pages = txn_.table(engine::Family::kData);
  Fill("k:", 1000);
  EXPECT_EQ(txn_.table(engine::Family::kData), pages);
}

TEST_F(KeyQueryTest, TheKeysOfAnImportAreInTheIndexWhenTheyArePublished) {
  ASSERT_TRUE(CreateShadowDatabases(txn_));
  const engine::DatabaseMap live = txn_.databases();
  txn_.SetDatabases(*ShadowDatabases(txn_));
  Fill("other:", 5000);
  Fill("p:", 10);
  txn_.SetDatabases(live);
  Fill("p:old", 100);
  Build();
  PublishShadowDatabases(txn_);
  EXPECT_EQ(Seek({"p:"}).size(), 10U);
  EXPECT_EQ(NameIndex::Load(txn_)->names(txn_).size(), 5010U);
}

TEST_F(KeyQueryTest, ADroppedIndexLeavesNoRows) {
  Fill("k:", 20'000);
  Build();
  FlushDatabase(txn_, 0);
  Fill("k:", 100);
  DropNameIndex(txn_);
  for (int i = 0; i < 100; ++i) {
    Advance();
    Reclaim(txn_);
  }
  EXPECT_EQ(CountDetached(txn_), 0U);
  // The empty root of the queue of detached pages may stay.
  EXPECT_LE(txn_.table(engine::Family::kData).size(), 1U);
}

TEST_F(KeyQueryTest, TheBytesOfARowAreFixed) {
  using std::string_literals::operator""s;
  // The slot of "foo" is 12,182, whose top 6 bits are 47.
  EXPECT_EQ(NameRow::Of(MetaKey(3, "foo")), "\x03\x2f"s + "foo");
  const std::string name(1'000'000, 'a');
  const std::string row = NameRow::Of(MetaKey(0, name));
  EXPECT_EQ(row.size(), 2 + kMaxIndexedNameBytes + 8 + 16);
  EXPECT_EQ(NameRow::Parse(row)->hash, KeyHash(name));
  // FIPS 180-2 gives the SHA-256 of this name.
  EXPECT_TRUE(row.ends_with("\xcd\xc7\x6e\x5c\x99\x14\xfb\x92\x81\xa1\xc7\xe2\x84\xd7\x3e\x67"));
}

}  // namespace
}  // namespace metastore::types
