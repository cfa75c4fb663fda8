// The work of lookups when the data is larger than the caches.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <memory>
#include <string>

#include "engine/core/page.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

class BeyondCachesTest : public testing::Test {
 protected:
  static constexpr uint64_t kLeafCount = 2000;

  BeyondCachesTest() { Open(); }
  void Open() {
    engine_.reset();
    engine_ =
        std::move(*Engine::Open({.directory = scratch_.path(), .block_cache_bytes = 1 << 20}));
  }
  void CommitAndFlush() {
    engine_->Commit();
    ASSERT_TRUE(engine_->Flush().ok());
  }
  void EditAllLeaves(PageEdit::Kind kind, std::string_view key) {
    const InlineBytes entry = Page::Entry{key, std::string(600, 'v')}.Encode();
    for (uint64_t i = 0; i < kLeafCount; ++i) engine_->txn().EditPage({1, i}, {kind, 0, 0, entry});
    CommitAndFlush();
  }
  void LookUpLeaves(uint64_t step) {
    for (uint64_t i = 0; i < kLeafCount; i += step) {
      const PageRef leaf = engine_->NewView(0)->GetPage({1, i});
      ASSERT_TRUE(leaf->HasKey(leaf->LowerBound("c"), "c"));
    }
  }
  template <class Work>
  static uint64_t Count(uint64_t rocksdb::PerfContext::*counter, const Work& work) {
    const rocksdb::PerfLevel level = rocksdb::GetPerfLevel();
    rocksdb::SetPerfLevel(rocksdb::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    work();
    rocksdb::SetPerfLevel(level);
    return rocksdb::get_perf_context()->*counter;
  }

  const ScratchDirectory scratch_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(BeyondCachesTest, PageEditsAreCompactedOnceReadersHavePaidForIt) {
  EditAllLeaves(PageEdit::kCreate, "c");
  EditAllLeaves(PageEdit::kSplice, "b");
  EditAllLeaves(PageEdit::kSplice, "a");
  engine_->ResizeCaches({.block_bytes = 1 << 20, .record_bytes = 0, .page_bytes = 0});
  const auto visited_files = [this] {
    return Count(&rocksdb::PerfContext::bloom_sst_hit_count, [this] { LookUpLeaves(1); });
  };
  LookUpLeaves(kLeafCount);
  EXPECT_FALSE(*engine_->Compact({.worthwhile = true}));
  EXPECT_EQ(visited_files(), 3 * kLeafCount);
  EXPECT_FALSE(*engine_->Compact({}));

  EXPECT_TRUE(*engine_->Compact({.worthwhile = true}));

  EXPECT_EQ(visited_files(), kLeafCount);
  EXPECT_FALSE(*engine_->Compact({.worthwhile = true}));
}

TEST_F(BeyondCachesTest, FiltersAndIndexesGetTheirMemoryFirst) {
  constexpr int kKeyCount = 100'000;
  constexpr size_t kBlockCache = 64 << 10, kPageCache = 1 << 20;
  for (int i = 0; i < kKeyCount; ++i) engine_->txn().Put(Family::kMeta, std::to_string(i), "v");
  // The tombstone takes the table out of level 0, where filters are pinned.
  engine_->txn().Delete(Family::kMeta, "gone");
  EditAllLeaves(PageEdit::kCreate, "c");
  while (*engine_->Compact({.everything = true})) {
  }
  engine_->ResizeCaches({.block_bytes = kBlockCache, .record_bytes = 0, .page_bytes = kPageCache});
  const auto filter_reads = [this] {
    return Count(&rocksdb::PerfContext::filter_block_read_count, [this] {
      std::string value;
      for (int i = 0; i < kKeyCount; i += 1000) {
        EXPECT_TRUE(engine_->NewView(0)->Get(Family::kMeta, std::to_string(i), &value));
      }
    });
  };
  // The filter has a few dozen partitions, and this cache cannot keep them.
  filter_reads();
  EXPECT_GE(filter_reads(), 25u);

  ASSERT_TRUE(engine_->CountTombstones().ok());
  engine_->ResizeCaches({.block_bytes = SIZE_MAX, .record_bytes = 0, .page_bytes = SIZE_MAX});
  LookUpLeaves(1);
  engine_->FitCaches({.bytes = kPageCache});

  filter_reads();  // loads each partition once
  EXPECT_LE(filter_reads(), 2u);
  LookUpLeaves(1);
  EXPECT_LE(filter_reads(), 2u);
}

TEST_F(BeyondCachesTest, TheCountsOfUnusedDatabasesNeedNoLookup) {
  engine_->txn().SetCounts(3, {.keys = 7});
  engine_->Commit();
  for (const bool restarted : {false, true}) {
    if (restarted) Open();
    engine_->txn().Put(Family::kSystem, "+test:", "so that the memtable is searched");
    engine_->Commit();
    const auto read_all = [view = engine_->NewView(0)] {
      for (uint8_t db = 0; db < kDatabases; ++db) EXPECT_EQ(view->Counts(db).keys, db == 3 ? 7 : 0);
    };
    EXPECT_EQ(Count(&rocksdb::PerfContext::get_from_memtable_count, read_all), 1u);
  }
}

}  // namespace
}  // namespace metastore::engine
