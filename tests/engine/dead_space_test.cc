// What the caches hold after data has been rewritten or deleted.
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "engine/core/page.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

constexpr size_t kDataBytes = 1 << 20;

class DeadSpaceTest : public ::testing::Test {
 protected:
  void SetUp() override { Reopen(); }
  // Without a record cache, every read reaches the block cache.
  void Reopen() {
    engine_.reset();
    engine_ = std::move(*Engine::Open({.directory = scratch_.path(), .record_cache_bytes = 0}));
  }

  // Writes kDataBytes, and compacts until no file holds their earlier values.
  void Rewrite(Family family, size_t value_bytes) {
    for (size_t i = 0; i < kDataBytes / value_bytes; ++i) {
      engine_->txn().Put(family, std::to_string(i), std::string(value_bytes, 'v'));
    }
    engine_->Commit();
    ASSERT_TRUE(engine_->Flush().ok());
    while (*engine_->Compact({.everything = true})) {
    }
    ASSERT_TRUE(engine_->ReclaimSpace().ok());
  }
  // Returns the bytes that the reads have added to the block cache.
  size_t Read(Family family, size_t value_bytes) {
    const size_t before = block_bytes();
    const std::unique_ptr<View> view = engine_->NewView(0);
    std::string value;
    for (size_t i = 0; i < kDataBytes / value_bytes; ++i) {
      EXPECT_TRUE(view->Get(family, std::to_string(i), &value));
    }
    return block_bytes() - before;
  }
  size_t block_bytes() const { return engine_->CachedBytes().block_bytes; }

  ScratchDirectory scratch_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(DeadSpaceTest, TheBlockCacheHoldsOneCopyOfDataThatIsRewritten) {
  // The larger values are stored in blob files.
  for (const size_t value_bytes : {1 << 10, 16 << 10}) {
    engine_->DropCaches();
    for (int round = 0; round < 5; ++round) {
      Rewrite(Family::kData, value_bytes);
      EXPECT_LT(block_bytes(), kDataBytes / 8) << value_bytes << " in round " << round;
      EXPECT_GE(Read(Family::kData, value_bytes), kDataBytes);
    }
  }
}

TEST_F(DeadSpaceTest, BlocksOfLiveFilesStayCached) {
  Rewrite(Family::kIndex, 1 << 10);
  ASSERT_GE(Read(Family::kIndex, 1 << 10), kDataBytes);

  for (int round = 0; round < 5; ++round) Rewrite(Family::kData, 1 << 10);

  EXPECT_EQ(Read(Family::kIndex, 1 << 10), 0u);
}

TEST_F(DeadSpaceTest, BlocksOfAnEarlierRunsFilesLeaveWithThem) {
  for (const size_t value_bytes : {1 << 10, 16 << 10}) {
    Rewrite(Family::kData, value_bytes);
    Reopen();
    ASSERT_GE(Read(Family::kData, value_bytes), kDataBytes);

    Rewrite(Family::kData, value_bytes);

    EXPECT_LT(block_bytes(), kDataBytes / 8) << value_bytes;
  }
}

TEST_F(DeadSpaceTest, BlocksOfAReplacedStateLeaveTheCache) {
  Rewrite(Family::kData, 1 << 10);
  ASSERT_GE(Read(Family::kData, 1 << 10), kDataBytes);
  const std::string checkpoint = scratch_.path() + "/checkpoint";
  ASSERT_TRUE(engine_->Checkpoint(checkpoint).ok());

  ASSERT_TRUE(engine_->Install(checkpoint).ok());

  EXPECT_LT(block_bytes(), kDataBytes / 8);
}

TEST_F(DeadSpaceTest, OnlyThePagesOfADeletedCollectionLeaveThePageCache) {
  constexpr uint64_t kPages = 500;
  std::string entry;
  Page::Entry{"k", std::string(2000, 'v')}.AppendTo(&entry);
  for (const uint64_t collection : {1, 2}) {
    for (uint64_t i = 0; i < kPages; ++i) {
      engine_->txn().EditPage({collection, i}, {PageEdit::kCreate, 0, 0, entry});
    }
  }
  engine_->Commit();
  const size_t before = engine_->CachedBytes().page_bytes;

  engine_->txn().DeleteDeadRange(Family::kData, PageId{1, 0}.Key().substr(0, 8),
                                 PageId{2, 0}.Key().substr(0, 8));
  engine_->Commit();
  ASSERT_TRUE(engine_->ReclaimSpace().ok());

  EXPECT_LT(engine_->CachedBytes().page_bytes, before * 6 / 10);
  const std::unique_ptr<View> view = engine_->NewView(0);
  for (uint64_t i = 0; i < kPages; ++i) ASSERT_NE(view->PeekPage({2, i}), nullptr);
}

}  // namespace
}  // namespace metastore::engine
