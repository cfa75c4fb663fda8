// The cache of searches alone, and under a Txn: whatever is written, taken back or installed, it
// finds what an iterator does.
#include "engine/legacy/seek_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>

#include "base/random.h"
#include "engine/checkpoint.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

constexpr Family kFamily = Family::kIndex;

std::string KeyFrom(const SeekCache& cache, std::string_view from) {
  const SeekCache::Rows::value_type* row = cache.Find(kFamily, from);
  return row == nullptr ? "(unknown)" : row->first + "=" + row->second.value;
}

TEST(SeekCacheTest, ASearchThatBeginsBetweenAnotherAndItsRowIsKnown) {
  SeekCache cache;
  EXPECT_EQ(KeyFrom(cache, "c"), "(unknown)");
  cache.Found(kFamily, "c", "g", "1");
  EXPECT_EQ(KeyFrom(cache, "b"), "(unknown)");
  EXPECT_EQ(KeyFrom(cache, "c"), "g=1");
  EXPECT_EQ(KeyFrom(cache, "g"), "g=1");
  EXPECT_EQ(KeyFrom(cache, "h"), "(unknown)");
  EXPECT_EQ(cache.Find(Family::kData, "d"), nullptr);
  cache.Found(kFamily, "b", "g", "1");
  EXPECT_EQ(KeyFrom(cache, "b"), "g=1");
}

TEST(SeekCacheTest, ItHoldsNoMemoryThatItDoesNotCount) {
  constexpr size_t kLong = 1 << 20;
  constexpr size_t kShort = 100;
  SeekCache cache;
  const auto kept = [&cache] {
    const SeekCache::Row& row = cache.Find(kFamily, "g")->second;
    return row.from.capacity() + row.value.capacity();
  };
  cache.Found(kFamily, "f" + std::string(kLong, 'f'), "g", std::string(kLong, 'v'));
  EXPECT_GE(kept(), 2 * kLong);
  cache.Found(kFamily, "b", "g", "1");
  EXPECT_LT(kept(), kShort);
  cache.Put(kFamily, "c" + std::string(kLong, 'c'), "2");
  EXPECT_LT(kept(), kLong + kShort);
  cache.Put(kFamily, "d", "3");
  EXPECT_LT(kept(), kShort);
}

TEST(SeekCacheTest, ItFollowsWhatIsWritten) {
  SeekCache cache;
  cache.Found(kFamily, "b", "g", "1");
  cache.Put(kFamily, "g", "2");
  EXPECT_EQ(KeyFrom(cache, "b"), "g=2");
  // A row between: what is before it ends there.
  cache.Put(kFamily, "d", "3");
  EXPECT_EQ(KeyFrom(cache, "a"), "(unknown)");
  EXPECT_EQ(KeyFrom(cache, "c"), "d=3");
  EXPECT_EQ(KeyFrom(cache, "d!"), "g=2");
  cache.Put(kFamily, "a", "4");
  cache.Put(kFamily, "h", "4");
  EXPECT_EQ(KeyFrom(cache, "e"), "g=2");
  cache.Delete(kFamily, "e");
  EXPECT_EQ(KeyFrom(cache, "e"), "g=2");
  // It goes: all ends at the next one, as far as that is known.
  cache.Delete(kFamily, "d");
  EXPECT_EQ(KeyFrom(cache, "b"), "g=2");
  cache.Delete(kFamily, "g");
  EXPECT_EQ(KeyFrom(cache, "e"), "(unknown)");
  EXPECT_EQ(cache.bytes(), 0u);
}

TEST(SeekCacheTest, ItHoldsNoMoreThanItsBytes) {
  SeekCache cache;
  std::string value(100'000, 'v');
  size_t most = 0;
  for (int i = 0; i < 1000; ++i) {
    const std::string key = std::to_string(i);
    cache.Found(kFamily, key, key, value);
    EXPECT_EQ(KeyFrom(cache, key), cache.bytes() > 0 ? key + "=" + value : "(unknown)");
    most = std::max(most, cache.bytes());
  }
  EXPECT_GT(most, SeekCache::kMaxBytes - 2 * value.size());
  EXPECT_LE(most, SeekCache::kMaxBytes);
  // Rows that are there may grow, and where searches begin, too.
  cache.Clear();
  for (int i = 0; i < 1000; ++i) cache.Found(kFamily, std::to_string(i), std::to_string(i), "");
  for (int i = 0; i < 1000; ++i) {
    cache.Put(kFamily, std::to_string(i), value);
    EXPECT_LE(cache.bytes(), SeekCache::kMaxBytes);
  }
}

TEST(SeekCacheTest, ATxnFindsWhatIsThereWhateverBecameOfIt) {
  using Model = std::map<std::string, std::string>;
  ScratchDirectory scratch;
  const EngineOptions options{
      .directory = scratch.path(), .block_cache_bytes = 8 << 20, .write_buffer_bytes = 4 << 20};
  std::unique_ptr<Engine> engine = std::move(*Engine::Open(options));
  Txn& txn = engine->txn();
  Random random(test::Seed());
  Model model;
  std::optional<Model> saved;
  const auto random_key = [&random] {
    std::string key(1 + random.Uniform(3), 'k');
    for (char& c : key) c = "\0ab\xff"[random.Uniform(4)];
    return key;
  };
  std::optional<Model> checkpoint;
  uint64_t index = 1;
  txn.BeginEntry(index, 1, 1);
  for (int step = 0; step < 100'000; ++step) {
    const std::string key = random_key();
    switch (random.Uniform(4)) {
      case 0:
        model[key] = std::to_string(step);
        txn.Put(kFamily, key, model[key]);
        break;
      case 1:
        model.erase(key);
        txn.Delete(kFamily, key);
        break;
      default: {
        const std::string prefix = key.substr(0, random.Uniform(key.size() + 1));
        std::string found, value;
        const bool any = txn.SeekFirst(kFamily, key, {}, prefix.size(), &found, &value);
        const auto expected = model.lower_bound(key);
        ASSERT_EQ(any, expected != model.end() && expected->first.starts_with(prefix));
        if (!any) break;
        ASSERT_EQ(found, expected->first);
        ASSERT_EQ(value, expected->second);
        if (prefix.empty()) break;
        const std::string end = PrefixEnd(prefix);
        if (end.empty()) break;
        const auto behind = model.lower_bound(end);
        ASSERT_TRUE(txn.SeekLast(kFamily, prefix, end, &found, &value));
        ASSERT_EQ(found, std::prev(behind)->first);
        ASSERT_EQ(value, std::prev(behind)->second);
      }
    }
    if (!saved && random.OneIn(50)) {
      txn.SetSavePoint();
      saved = model;
    } else if (saved && random.OneIn(20)) {
      if (random.OneIn(2)) {
        txn.RollbackToSavePoint();
        model = *saved;
      } else {
        txn.PopSavePoint();
      }
      saved.reset();
    }
    if (saved || !random.OneIn(200)) continue;
    if (random.OneIn(4)) {
      const std::string from = random_key(), to = from + random_key();
      txn.DeleteDeadRange(kFamily, from, to);
      model.erase(model.lower_bound(from), model.lower_bound(to));
    }
    ++index;
    txn.Put(Family::kSystem, kAppliedKey, EncodeApplied({index, 1, 1}));
    engine->Commit();
    txn.BeginEntry(index, 1, 1);
    if (!checkpoint && random.OneIn(20)) {
      ASSERT_TRUE(engine->Checkpoint(scratch / "checkpoint").ok());
      checkpoint = model;
    } else if (checkpoint && random.OneIn(5)) {
      ASSERT_TRUE(engine->Install(scratch / "checkpoint").ok());
      model = std::move(*checkpoint);
      checkpoint.reset();
    }
  }
}

}  // namespace
}  // namespace metastore::engine
