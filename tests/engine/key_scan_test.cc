// When the record cache can answer that a key does not exist.
#include "engine/key_scan.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <string>
#include <vector>

#include "base/check.h"
#include "engine/engine.h"
#include "engine/key_filter.h"
#include "engine/record_cache.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

RecordCache::Answer Ask(RecordCache& cache, std::string_view key, uint64_t at) {
  std::string value;
  return cache.Find(Family::kMeta, key, at, &value);
}

TEST(KeyFilterTest, ItTouchesMemoryInProportionToItsKeysAndForgetsNoneWhenItWidens) {
  constexpr size_t kBytes = 200'003;
  KeyFilter filter(kBytes);
  std::mt19937_64 random(1);
  std::vector<uint64_t> hashes = {0, UINT64_MAX};
  const auto fill_to = [&](size_t count) {
    while (hashes.size() < count) hashes.push_back(random());
    for (const uint64_t hash : hashes) filter.Add(hash);
  };
  const auto check = [&](size_t max_bytes) {
    EXPECT_LE(filter.bytes(), max_bytes);
    for (const uint64_t hash : hashes) ASSERT_TRUE(filter.MayContain(hash));
    int false_reports = 0;
    for (int i = 0; i < 10'000; ++i) false_reports += filter.MayContain(random()) ? 1 : 0;
    EXPECT_LT(false_reports, 500);
  };

  fill_to(100);
  check(2 * KeyFilter::kMinBytes);
  filter.Reserve(1900);
  check(2000 * KeyFilter::kBitsPerKey / 4);
  fill_to(2000);
  check(2000 * KeyFilter::kBitsPerKey / 4);
  // These are more keys than were announced.
  while (hashes.size() < 20'000) filter.Add(hashes.emplace_back(random()));
  check(kBytes);
  filter.Clear();
  hashes.clear();
  check(0);
}

TEST(AbsentKeysTest, AKeyIsAbsentOnlyForViewsFromItsDeletionOn) {
  RecordCache cache(1 << 20);
  EXPECT_EQ(Ask(cache, "k", 0), RecordCache::Answer::kUnknown);
  cache.BeginScan(0);
  cache.EndScan();
  EXPECT_EQ(Ask(cache, "k", 0), RecordCache::Answer::kAbsent);
  cache.Put(Family::kMeta, "k", "v", 1);
  cache.Erase(Family::kMeta, "k", 2);
  EXPECT_EQ(Ask(cache, "k", 1), RecordCache::Answer::kUnknown);
  EXPECT_EQ(Ask(cache, "k", 2), RecordCache::Answer::kAbsent);
}

TEST(AbsentKeysTest, KeysThatWereEvictedOrTooLargeAreNeverAbsent) {
  RecordCache cache(64 << 10);
  cache.BeginScan(0);
  cache.EndScan();
  for (int i = 0; i < 2000; ++i) {
    cache.Put(Family::kMeta, std::to_string(i), std::string(i % 10 == 0 ? 20'000 : 100, 'v'), 1);
  }
  int absent = 0;
  for (int i = 0; i < 2000; ++i) {
    ASSERT_NE(Ask(cache, std::to_string(i), 1), RecordCache::Answer::kAbsent);
    absent += Ask(cache, "other " + std::to_string(i), 1) == RecordCache::Answer::kAbsent ? 1 : 0;
  }
  EXPECT_GT(absent, 1000);
}

TEST(AbsentKeysTest, AScanIsVoidIfItMayHaveMissedForgottenKeys) {
  RecordCache cache(1 << 20);
  cache.BeginScan(0);
  cache.Clear(1);
  cache.EndScan();
  EXPECT_EQ(Ask(cache, "k", 1), RecordCache::Answer::kUnknown);
  // RocksDB does not have commit 2 yet, and only the filter knows of its key.
  cache.Put(Family::kMeta, "k", std::string(100'000, 'v'), 2);
  cache.Resize(2 << 20);
  cache.BeginScan(1);
  cache.EndScan();
  EXPECT_EQ(Ask(cache, "k", 2), RecordCache::Answer::kUnknown);
  EXPECT_FALSE(cache.knows_all_keys());
}

class KeyScanTest : public ::testing::Test {
 protected:
  // More than one step of a scan takes.
  static constexpr int kKeys = KeyScan::kKeysPerStep + 1000;

  void Open(size_t record_cache_bytes = EngineOptions().record_cache_bytes) {
    engine_.reset();
    engine_ = std::move(
        *Engine::Open({.directory = scratch_.path(), .record_cache_bytes = record_cache_bytes}));
  }
  // Returns how many of these lookups went to RocksDB.
  uint64_t LookUp(const std::string& prefix, int count, bool exist) {
    const uint64_t before = engine_->Stats().record_cache_misses;
    std::string value;
    for (int i = 0; i < count; ++i) {
      CHECK_EQ(engine_->txn().Get(Family::kMeta, prefix + std::to_string(i), &value), exist);
    }
    return engine_->Stats().record_cache_misses - before;
  }

  ScratchDirectory scratch_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(KeyScanTest, MissingKeysNeedNoLookupInANewDatabaseOrAfterAScan) {
  Open();
  for (int i = 0; i < kKeys; ++i) engine_->txn().Put(Family::kMeta, "k" + std::to_string(i), "v");
  engine_->Commit();
  EXPECT_EQ(LookUp("other", 1000, false), 0U);

  Open();
  for (int step = 0; step < 2; ++step) CHECK_OK(engine_->ReclaimSpace());
  constexpr int kMisses = KeyScan::kMinMisses + kKeys / KeyScan::kKeysPerMiss;
  EXPECT_EQ(LookUp("other", kMisses, false), uint64_t{kMisses});
  CHECK_OK(engine_->ReclaimSpace());
  EXPECT_EQ(LookUp("other", 1000, false), 1000U);
  engine_->txn().Put(Family::kMeta, "before the position0", "v");
  engine_->Commit();
  CHECK_OK(engine_->ReclaimSpace());
  EXPECT_LT(LookUp("other", 1000, false), 100U);
  LookUp("k", kKeys, true);
  LookUp("before the position", 1, true);
}

TEST_F(KeyScanTest, AScanTakesAFewBytesPerKeyHoweverLargeTheCachesAre) {
  constexpr int kStored = 100'000;
  Open();
  for (int i = 0; i < kStored; ++i) {
    engine_->txn().Put(Family::kMeta, "k" + std::to_string(i), std::string(100, 'v'));
  }
  engine_->Commit();
  Open(/*record_cache_bytes=*/size_t{1} << 30);
  // These keys sort after all stored ones, so their lookups read no block.
  LookUp("other", KeyScan::kMinMisses + kStored, false);

  const auto before = engine_->Stats();
  CHECK_OK(engine_->ReclaimSpace());
  const auto after = engine_->Stats();
  EXPECT_LT(LookUp("other", 1000, false), 100U);
  EXPECT_LE(after.record_cache_bytes, before.record_cache_bytes + uint64_t{kStored} * 20);
  EXPECT_LE(after.block_cache_bytes, before.block_cache_bytes + uint64_t{kStored} * 5);
}

}  // namespace
}  // namespace metastore::engine
