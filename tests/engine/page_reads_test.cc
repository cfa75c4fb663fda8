// What the state machine's reads of pages leave in the block cache.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "engine/core/page.h"
#include "engine/engine.h"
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

}  // namespace
}  // namespace metastore::engine
