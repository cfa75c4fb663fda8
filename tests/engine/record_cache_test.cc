#include "engine/record_cache.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <fstream>
#include <map>
#include <optional>
#include <thread>
#include <vector>

#include "base/random.h"
#include "engine/engine.h"
#include "tests/support/sanitized.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

constexpr size_t kBytes = 256 << 10;

std::string Get(RecordCache& cache, std::string_view key, uint64_t at) {
  std::string value;
  return cache.Get(Family::kMeta, key, at, &value) ? value : "(unknown)";
}

TEST(RecordCacheTest, AViewSeesAnEntryOnlyFromTheCommitThatWroteItOn) {
  RecordCache cache(kBytes);
  cache.Put(Family::kMeta, "k", "one", 5);
  EXPECT_EQ(Get(cache, "k", 5), "one");
  EXPECT_EQ(Get(cache, "k", 4), "(unknown)");
  cache.Put(Family::kMeta, "k", "two", 7);
  EXPECT_EQ(Get(cache, "k", 6), "(unknown)");
  EXPECT_EQ(Get(cache, "k", 7), "two");
  cache.Put(Family::kMeta, "k", "a value of another size", 8);
  EXPECT_EQ(Get(cache, "k", 8), "a value of another size");
  cache.Erase(Family::kMeta, "k", 9);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
}

TEST(RecordCacheTest, ARowOfACollectionIsKeptOnceItWasRead) {
  RecordCache cache(kBytes);
  std::string value;
  cache.Put(Family::kMeta, "k", "record", 1);
  cache.Put(Family::kData, "k", "row", 1);
  EXPECT_FALSE(cache.Get(Family::kData, "k", 1, &value));
  cache.Fill(Family::kData, "k", "row", 1);
  cache.Put(Family::kData, "k", "new", 2);
  ASSERT_TRUE(cache.Get(Family::kData, "k", 2, &value));
  EXPECT_EQ(value, "new");
  cache.Put(Family::kData, "k", "of another size", 3);
  ASSERT_TRUE(cache.Get(Family::kData, "k", 3, &value));
  EXPECT_EQ(value, "of another size");
  cache.Erase(Family::kData, "k", 4);
  EXPECT_FALSE(cache.Get(Family::kData, "k", 4, &value));
  EXPECT_EQ(Get(cache, "k", 4), "record");
}

TEST(RecordCacheTest, AnOldViewDoesNotBringBackWhatALaterCommitReplaced) {
  RecordCache cache(kBytes);
  cache.Put(Family::kMeta, "k", "new", 5);
  cache.Erase(Family::kMeta, "k", 6);
  cache.Fill(Family::kMeta, "k", "old", 4);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
  cache.Fill(Family::kMeta, "k", "new", 6);
  EXPECT_EQ(Get(cache, "k", 6), "new");
  EXPECT_EQ(Get(cache, "k", 5), "(unknown)");
}

TEST(RecordCacheTest, NothingOfBeforeAClearIsFoundOrFilledAfterIt) {
  RecordCache cache(kBytes);
  cache.Put(Family::kMeta, "k", "v", 1);
  cache.Clear(2);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
  cache.Fill(Family::kMeta, "k", "v", 1);
  cache.Fill(Family::kMeta, "other", "v", 1);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
  EXPECT_EQ(Get(cache, "other", RecordCache::kNow), "(unknown)");
  cache.Fill(Family::kMeta, "k", "v", 2);
  EXPECT_EQ(Get(cache, "k", 2), "v");
}

TEST(RecordCacheTest, ACacheOfNoBytesKeepsNothing) {
  RecordCache cache(0);
  cache.Put(Family::kMeta, "k", "v", 1);
  cache.Fill(Family::kMeta, "k", "v", 1);
  cache.Clear(2);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
  EXPECT_EQ(cache.bytes(), 0u);
}

TEST(RecordCacheTest, AValueThatIsTooLargeDropsTheOldOne) {
  RecordCache cache(kBytes);
  cache.Put(Family::kMeta, "k", "small", 1);
  cache.Put(Family::kMeta, "k", std::string(64 << 10, 'x'), 2);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
  cache.Fill(Family::kMeta, "k", std::string(64 << 10, 'x'), 2);
  EXPECT_EQ(Get(cache, "k", RecordCache::kNow), "(unknown)");
}

TEST(RecordCacheTest, ALargeCacheTakesMemoryAsItFills) {
  const auto resident_bytes = [] {
    uint64_t total, resident;
    std::ifstream("/proc/self/statm") >> total >> resident;
    return resident * static_cast<uint64_t>(::getpagesize());
  };
  const uint64_t before = resident_bytes();
  RecordCache cache(4ULL << 30);
  for (int i = 0; i < 5000; ++i) cache.Put(Family::kMeta, "key" + std::to_string(i), "value", 1);
  EXPECT_LT(cache.bytes(), 8u << 20);
  EXPECT_LT(resident_bytes(), before + (64u << 20));
}

TEST(RecordCacheTest, MemoryStaysWithinTheBudgetAndUsedEntriesOutliveUnusedOnes) {
  // Of the small ones the index is full before the memory is.
  for (size_t value_bytes : {100, 8}) {
    RecordCache cache(1 << 20);
    const std::string value(value_bytes, 'v');
    for (int i = 0; i < 100'000; ++i) {
      if (i < 100) cache.Put(Family::kMeta, "hot " + std::to_string(i), value, 1);
      cache.Put(Family::kMeta, "cold " + std::to_string(i), value, 1);
      if (i % 1000 != 0) continue;
      for (int hot = 0; hot < 100; ++hot) Get(cache, "hot " + std::to_string(hot), 1);
    }
    EXPECT_LE(cache.bytes(), size_t{1} << 20);
    int found = 0;
    for (int i = 0; i < 100; ++i) found += Get(cache, "hot " + std::to_string(i), 1) == value;
    EXPECT_GE(found, 90);
    // Most of what was put last is there: the memory is used.
    int last = 0;
    for (int i = 95'000; i < 100'000; ++i) {
      last += Get(cache, "cold " + std::to_string(i), 1) == value;
    }
    EXPECT_GE(last, 4'500);
  }
}

int CountFound(RecordCache& cache, const std::string& prefix, int count) {
  int found = 0;
  for (int i = 0; i < count; ++i) {
    found += Get(cache, prefix + std::to_string(i), RecordCache::kNow) != "(unknown)" ? 1 : 0;
  }
  return found;
}

TEST(RecordCacheTest, HotKeysOutliveAScanABulkLoadAndShrinking) {
  constexpr int kHot = 5000, kCold = 200'000;
  const std::string value(200, 'v');
  RecordCache cache(8 << 20);
  for (int i = 0; i < kHot; ++i) cache.Put(Family::kMeta, "hot" + std::to_string(i), value, 1);
  for (int use = 0; use < 3; ++use) EXPECT_EQ(CountFound(cache, "hot", kHot), kHot);
  for (int i = 0; i < kCold; ++i) cache.Put(Family::kMeta, "cold" + std::to_string(i), value, 1);
  for (int i = 0; i < kCold; ++i) cache.Fill(Family::kMeta, "cold" + std::to_string(i), value, 1);
  EXPECT_GT(cache.bytes(), 7U << 20);
  cache.Limit(2 << 20);
  EXPECT_LE(cache.bytes(), 2U << 20);
  EXPECT_EQ(CountFound(cache, "hot", kHot), kHot);
}

TEST(RecordCacheTest, NewHotKeysReplaceOldOnesEvenIfTheyAreReadInACycle) {
  constexpr int kKeys = 25'000;
  const std::string value(200, 'v');
  RecordCache cache(8 << 20);
  for (const std::string prefix : {"old", "new"}) {
    for (int pass = 0; pass < 12; ++pass) {
      for (int i = 0; i < kKeys; ++i) {
        const std::string key = prefix + std::to_string(i);
        if (Get(cache, key, 1) != value) cache.Fill(Family::kMeta, key, value, 1);
      }
    }
    EXPECT_GT(CountFound(cache, prefix, kKeys), kKeys * 3 / 4) << prefix;
  }
  EXPECT_GT(cache.repeated_misses(), uint64_t{kKeys} / 4);
}

TEST(RecordCacheTest, TheSpaceOfReplacedEntriesIsReused) {
  constexpr int kKeys = 1000;
  RecordCache cache(16 << 20);
  for (int i = 0; i < kKeys; ++i) cache.Put(Family::kMeta, "idle" + std::to_string(i), "v", 1);
  for (int i = 0; i < 200 * kKeys; ++i) {
    const std::string value(i / kKeys % 2 == 0 ? 100 : 300, 'v');
    cache.Put(Family::kMeta, "busy" + std::to_string(i % kKeys), value, 1);
  }
  EXPECT_LT(cache.bytes(), 2U << 20);
  EXPECT_EQ(CountFound(cache, "idle", kKeys), kKeys);
}

// Views, and the apply role with commits that are refused and built again with more in them, in any
// order; the cache is so small that everything is moved and dropped all the time. What the cache
// answers must be what the database holds for whoever asks.
TEST(RecordCacheTest, RandomCommitsAndViewsAgreeWithTheDatabase) {
  Random random(test::Seed());
  using Key = std::pair<Family, std::string>;
  using State = std::map<Key, std::string>;
  struct OldView {
    uint64_t commit;
    State state;
  };
  for (int round = 0; round < 40; ++round) {
    RecordCache cache(random.OneIn(2) ? 64 << 10 : 8 << 10);
    State state;
    std::map<Key, std::optional<std::string>> gathered;
    std::vector<OldView> views{{0, {}}};
    uint64_t committed = 0, writes = 0, reads = 0, hits = 0;
    const uint64_t key_count = 1 + random.Uniform(600);
    const auto random_key = [&]() -> Key {
      return {random.OneIn(2) ? Family::kMeta : Family::kData,
              "key " + std::to_string(random.Uniform(key_count))};
    };
    const auto read = [&](const State& expected, uint64_t at) {
      const Key key = random_key();
      const bool apply = at == RecordCache::kNow;
      if (apply && gathered.contains(key)) return;
      const auto found = expected.find(key);
      reads += found != expected.end();
      std::string value;
      if (cache.Get(key.first, key.second, at, &value)) {
        ++hits;
        ASSERT_TRUE(found != expected.end()) << key.second << " at " << at;
        ASSERT_EQ(value, found->second) << key.second << " at " << at;
      } else if (!apply && found != expected.end()) {
        cache.Fill(key.first, key.second, found->second, at);
      }
    };
    const auto view = [&] {
      const OldView& old = views[random.Uniform(views.size())];
      read(old.state, old.commit);
    };
    const auto take_view = [&] {
      views.push_back({committed, state});
      if (views.size() > 4) views.erase(views.begin());
    };
    const auto build = [&] {
      for (const auto& [key, value] : gathered) {
        if (value) {
          cache.Put(key.first, key.second, *value, committed + 1);
        } else {
          cache.Erase(key.first, key.second, committed + 1);
        }
        view();
      }
    };
    const auto commit = [&] {
      build();
      for (const auto& [key, value] : gathered) {
        if (value) {
          state[key] = *value;
        } else {
          state.erase(key);
        }
      }
      gathered.clear();
      // A snapshot may be taken before the number is out.
      if (random.OneIn(2)) take_view();
      ++committed;
    };
    for (int step = 0; step < 6000 && !HasFatalFailure(); ++step) {
      switch (random.Uniform(10)) {
        case 0:
        case 1:
        case 2: {
          std::string value(random.Uniform(random.OneIn(20) ? 1000 : 60), 'a');
          value += std::to_string(++writes);
          gathered[random_key()] = random.OneIn(4) ? std::nullopt : std::optional(value);
          break;
        }
        case 3:
        case 4:
          read(state, RecordCache::kNow);
          break;
        case 5:
          random.OneIn(4) ? build() : commit();
          break;
        case 6:
          take_view();
          break;
        case 7:
          if (random.OneIn(20)) cache.Limit(random.OneIn(4) ? random.Uniform(16 << 10) : SIZE_MAX);
          if (!random.OneIn(50)) break;
          commit();
          cache.Clear(++committed);
          state.clear();
          break;
        default:
          view();
      }
    }
    if (HasFatalFailure()) return;
    EXPECT_GT(hits, reads / 20);
  }
}

// Every commit writes the same number to all keys, so a View that finds two numbers has seen a
// part of a commit.
TEST(RecordCacheTest, ViewsOfManyThreadsSeeWholeCommitsOnly) {
  ScratchDirectory scratch;
  Result<std::unique_ptr<Engine>> engine = Engine::Open({.directory = scratch.path(),
                                                         .block_cache_bytes = 1 << 20,
                                                         .record_cache_bytes = 32 << 10,
                                                         .write_buffer_bytes = 1 << 20});
  ASSERT_TRUE(engine.ok()) << engine.ToString();
  constexpr int kKeys = 40, kCommits = test::kSanitized ? 1000 : 3000;
  std::atomic<bool> done = false;
  std::atomic<int> torn = 0;
  std::vector<std::thread> readers;
  for (int r = 0; r < 2; ++r) {
    readers.emplace_back([&, r] {
      Random random(static_cast<uint64_t>(r));
      int64_t last = -1;
      while (!done) {
        std::unique_ptr<View> view = (*engine)->NewView(0);
        std::string first, value;
        if (!view->Get(Family::kMeta, "key 0", &first)) continue;
        for (int i = 0; i < kKeys; ++i) {
          std::string key = "key " + std::to_string(random.Uniform(kKeys));
          const Family family = random.OneIn(2) ? Family::kMeta : Family::kData;
          if (!view->Get(family, key, &value) || value != first) ++torn;
        }
        int64_t now = std::stoll(first);
        if (now < last) ++torn;
        last = now;
      }
    });
  }
  for (int commit = 0; commit < kCommits; ++commit) {
    Txn& txn = (*engine)->txn();
    txn.BeginEntry(static_cast<uint64_t>(commit) + 1, 1, 1);
    for (int i = 0; i < kKeys; ++i) {
      for (Family family : {Family::kMeta, Family::kData}) {
        txn.Put(family, "key " + std::to_string(i), std::to_string(commit));
      }
    }
    (*engine)->Commit();
  }
  done = true;
  for (std::thread& reader : readers) reader.join();
  EXPECT_EQ(torn, 0);
}

}  // namespace
}  // namespace metastore::engine
