// What reads of pages and large values decode, and what they leave in the caches.
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <memory>
#include <string>

#include "engine/core/page.h"
#include "engine/engine.h"
#include "engine/pages/page_cache.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

TEST(PageReadsTest, PagesAreNotCachedTwiceWhileThePageCacheHasSpace) {
  constexpr uint64_t kCount = 4000, kBytes = 2000;
  const ScratchDirectory scratch;
  {
    const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
    std::string entry;
    Page::Entry{"k", std::string(kBytes, 'v')}.AppendTo(&entry);
    for (uint64_t i = 0; i < kCount; ++i) {
      engine->txn().EditPage({1, i}, {PageEdit::kCreate, 0, 0, entry});
    }
    engine->Commit();
  }
  const auto block_bytes_after_reading = [&](size_t page_cache_bytes) {
    const std::unique_ptr<Engine> engine = std::move(
        *Engine::Open({.directory = scratch.path(), .page_cache_bytes = page_cache_bytes}));
    for (uint64_t i = 0; i < kCount; ++i) EXPECT_NE(engine->txn().GetPage({1, i}), nullptr);
    return engine->Stats().block_cache_bytes;
  };

  EXPECT_LT(block_bytes_after_reading(64 << 20), kCount * kBytes / 3);
  EXPECT_GT(block_bytes_after_reading(1 << 20), kCount * kBytes * 2 / 3);
}

TEST(PageReadsTest, PinningAFlushedValueDoesNotWalkTheDeletedRowsAfterIt) {
  for (const bool as_range : {true, false}) {
    const ScratchDirectory scratch;
    const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
    Txn& txn = engine->txn();
    txn.Put(Family::kData, "a", "value");
    engine->Commit();
    ASSERT_TRUE(engine->Flush().ok());
    for (int i = 0; i < 2000; ++i) txn.Put(Family::kData, "b" + std::to_string(i), "dead");
    engine->Commit();
    if (as_range) txn.DeleteDeadRange(Family::kData, "b", "c");
    for (int i = 0; i < 2000 && !as_range; ++i) txn.Delete(Family::kData, "b" + std::to_string(i));
    engine->Commit();

    const auto view = engine->NewView(0);
    const rocksdb::PerfLevel level = rocksdb::GetPerfLevel();
    rocksdb::SetPerfLevel(rocksdb::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    EXPECT_EQ(*view->Pin(Family::kData, "a"), "value");
    EXPECT_GT(rocksdb::get_perf_context()->seek_on_memtable_count, 0u);
    EXPECT_LT(rocksdb::get_perf_context()->next_on_memtable_count, 100u);
    rocksdb::SetPerfLevel(level);
  }
}

TEST(PageReadsTest, APinnedValueOutlivesItsViewAndLaterWrites) {
  const ScratchDirectory scratch;
  const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
  const std::string value(64 << 10, 'v');
  engine->txn().Put(Family::kData, "row", value);
  const PinnedBytes gathered = engine->txn().Pin(Family::kData, "row");
  engine->Commit();
  const PinnedBytes unflushed = engine->NewView(0)->Pin(Family::kData, "row");
  // Neither reader has a copy of its own.
  EXPECT_EQ(engine->NewView(0)->Pin(Family::kData, "row")->data(), unflushed->data());
  EXPECT_EQ(engine->NewView(0)->Pin(Family::kData, "ro"), nullptr);
  ASSERT_TRUE(engine->Flush().ok());
  const PinnedBytes flushed = engine->NewView(0)->Pin(Family::kData, "row");
  const auto before = engine->NewView(0);
  engine->txn().Put(Family::kData, "row", "newer");
  engine->Commit();
  EXPECT_EQ(*engine->NewView(0)->Pin(Family::kData, "row"), "newer");
  engine->txn().Delete(Family::kData, "row");
  engine->Commit();
  EXPECT_TRUE(*before->Pin(Family::kData, "row") == value);
  engine->DropCaches();

  EXPECT_EQ(engine->NewView(0)->Pin(Family::kData, "row"), nullptr);
  for (const PinnedBytes& pinned : {gathered, unflushed, flushed}) {
    EXPECT_TRUE(pinned != nullptr && *pinned == value);
  }
}

}  // namespace
}  // namespace metastore::engine
