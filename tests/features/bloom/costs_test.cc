// What filters read, write and prefetch.
#include <set>

#include "base/memory_budget.h"
#include "engine/engine.h"
#include "features/bloom/bit_pages.h"
#include "tests/features/bloom/bloom_fixture.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "types/core/logical_size.h"

namespace metastore::test {
namespace {

// Records the pages that are read and peeked at. All of the state counts as being in memory.
class PageLog final : public engine::View {
 public:
  explicit PageLog(const engine::View& view) : view_(view) { ShareTimeOf(view); }

  engine::PageRef GetPage(const engine::PageId& id) const override {
    read.insert(id.number);
    return view_.GetPage(id);
  }
  engine::PageRef PeekPage(const engine::PageId& id) const override {
    peeked.insert(id.number);
    return view_.GetPage(id);
  }
  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    return view_.Get(family, key, value);
  }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return view_.NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return view_.databases(); }
  engine::KeyCounts Counts(uint8_t prefix) const override { return view_.Counts(prefix); }

  mutable std::set<uint64_t> read, peeked;

 private:
  const engine::View& view_;
};

TEST_F(BloomTest, AHugeFilterCostsWhatItStores) {
  ASSERT_EQ(Run({"BF.RESERVE", "f", "0.01", "100000000"}), Ok());
  EXPECT_LT(txn_.weight().bytes(), 200u);
  EXPECT_LT(types::LogicalBytes(txn_), 200);
  EXPECT_GT(InfoOf("f", "SIZE"), 137'000'000);
  const int64_t empty = types::LogicalBytes(txn_);
  Run(WithItems({"BF.MADD", "f"}, 0, 10));
  EXPECT_EQ(types::LogicalBytes(txn_) - empty, 10 * 8 * (2 + 4 + int64_t{bloom::kRowBytes}));
  EXPECT_EQ(Damage("f"), "");
  Run({"DEL", "f"});
  types::Reclaim(txn_);
  EXPECT_EQ(types::LogicalBytes(txn_), 0);
  EXPECT_TRUE(txn_.table(engine::Family::kData).empty());
}

TEST_F(BloomTest, ABitOfAYoungFilterForABillionItemsTakesAFewBytes) {
  constexpr int kItems = 2000, kHashes = 11;
  Run({"BF.RESERVE", "f", "0.001", "1000000000"});
  const int64_t empty = types::LogicalBytes(txn_);
  for (int i = 0; i < kItems; i += 100) Run(WithItems({"BF.MADD", "f"}, i, i + 100));
  EXPECT_LE(types::LogicalBytes(txn_) - empty, kItems * kHashes * 8);
  EXPECT_LT(txn_.table(engine::Family::kData).size(), kItems * kHashes / 100u);
  Run({"COPY", "f", "copy"});
  EXPECT_EQ(DigestOf("copy"), DigestOf("f"));
  const resp::Value found = Run(WithItems({"BF.MEXISTS", "copy"}, kItems - 50, kItems + 70));
  EXPECT_EQ(std::ranges::count(found.children, Int(1)), 50);
  EXPECT_EQ(Damage("copy"), "");
}

TEST_F(BloomTest, DumpRefusesAHugeFilterWithoutReadingIt) {
  Run({"BF.INSERT", "f", "CAPACITY", "6000000000", "ITEMS", "a"});
  const uint64_t before = txn_.work();
  const MemoryBudget budget(1 << 20);
  EXPECT_EQ(Run({"DUMP", "f"}), Error("ERR the value is too large to be dumped: more than 512 MB"));
  EXPECT_LT(txn_.work() - before, 10'000u);
}

TEST_F(BloomTest, AnAddReadsOnePagePerProbeAndWritesOneBytePerNewBit) {
  Run({"BF.RESERVE", "f", "0.01", "1000000"});
  std::string bits = BitsOf("f");
  bits.assign(bits.size(), '\x55');
  Load("f", {{std::ssize(bits) + 1, bits}});
  constexpr uint64_t kHashes = 8, kRecordBytes = 130;
  uint64_t written = 0, absent_reads = 0;
  for (const std::string& item : WithItems({}, 0, 100)) {
    txn_.TakeReads();
    Run({"BF.EXISTS", "f", item});
    absent_reads += txn_.TakeReads();
    Run({"BF.ADD", "f", item});
    written += txn_.weight().bytes();
    // The record, and the root for the logical size.
    EXPECT_LE(txn_.TakeReads(), kHashes + 2);
    Run({"BF.EXISTS", "f", item});
    EXPECT_EQ(txn_.TakeReads(), kHashes + 1);
  }
  // Half of the bits are set, so about 4 are new, and a search ends after about 2.
  EXPECT_LT(written / 100, kRecordBytes + 5 * (engine::EntryWeight::kWriteBytes + 1));
  EXPECT_LT(absent_reads / 100, 1 + 4u);
}

TEST(BitPagesTest, WhatIsCachedChangesNeitherBitsNorWork) {
  const uint64_t seed = Seed();
  SCOPED_TRACE("seed " + std::to_string(seed));
  std::set<std::pair<uint64_t, uint64_t>> outcomes;
  for (const size_t cache_bytes : {0, 200 << 10, 64 << 20}) {
    const engine::ScratchDirectory scratch;
    const std::unique_ptr<engine::Engine> engine = std::move(
        *engine::Engine::Open({.directory = scratch.path(), .page_cache_bytes = cache_bytes}));
    engine::Txn& txn = engine->txn();
    const uint64_t work_before = txn.work();
    Random random(seed);
    std::set<uint64_t> bits;
    for (uint64_t i = 0; i < 3000; ++i) {
      // The range grows, so that the root gains levels.
      const uint64_t bit = random.Uniform(uint64_t{1} << random.Uniform(10 + i / 120));
      ASSERT_EQ(bloom::BitPages(txn, 7).Test(bit), bits.contains(bit));
      ASSERT_EQ(bloom::WritableBitPages(txn, 7).Set(bit), bits.insert(bit).second);
      if (random.OneIn(20)) engine->Commit();
    }
    outcomes.emplace(txn.digest().value(), txn.work() - work_before);
    engine->Commit();
  }
  EXPECT_EQ(outcomes.size(), 1u);
}

TEST_F(BloomTest, ACommandWithManyItemsPrefetchesThePagesThatItProbes) {
  Run(WithItems({"BF.INSERT", "f", "CAPACITY", "100000000", "ITEMS"}, 0, 10));
  const std::vector<std::string> words = WithItems({"BF.MEXISTS", "f"}, 5, 15);
  const PageLog log(txn_);
  commands::ReadContext context(log, 0, 0);
  std::string bytes;
  resp::Writer reply(&bytes, 2);
  ASSERT_TRUE(FindCommand("bf.mexists")->handler.read(context, Words(words), reply).ok());
  EXPECT_GT(log.read.size(), 10U);
  EXPECT_EQ(log.peeked, log.read);
}

}  // namespace
}  // namespace metastore::test
