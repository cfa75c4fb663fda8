// What a lookup reads from a table whose filter and index are not cached, and how whole tables
// come to be partitioned.
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "base/check.h"
#include "engine/engine.h"
#include "engine/reads/lookup_cost.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

constexpr int kRows = 100'000;
constexpr uint64_t kFewBlocks = 16 << 10;
constexpr uint64_t kWholeFilter = kRows;

class TableFormatTest : public ::testing::Test {
 protected:
  static std::string Key(int number) { return "key" + std::to_string(1'000'000 + number); }

  void Fill(Family family, int tables = 1) {
    for (int i = 0; i < kRows; ++i) {
      engine_->txn().Put(family, Key(i), "value");
      if ((i + 1) % (kRows / tables) != 0) continue;
      engine_->Commit();
      CHECK_OK(engine_->Flush());
    }
  }
  // The tables are then too large to be pinned.
  void ReopenWithoutCaches(int max_open_files = -1) {
    engine_.reset();
    engine_ = std::move(*Engine::Open({.directory = scratch_.path(),
                                       .block_cache_bytes = 0,
                                       .record_cache_bytes = 0,
                                       .write_buffer_bytes = 64 << 10,
                                       .max_open_files = max_open_files}));
    // The job's first round also sees the lookups of earlier tests.
    CHECK_OK(engine_->CountTombstones().status());
  }
  uint64_t BytesPerLookup(Family family) {
    constexpr int kLookups = 100;
    const std::unique_ptr<View> view = engine_->NewView(0);
    const uint64_t before = TotalLookupCost().read_bytes;
    std::string value;
    for (int i = 0; i < kRows; i += kRows / kLookups)
      EXPECT_TRUE(view->Get(family, Key(i), &value));
    return (TotalLookupCost().read_bytes - before) / kLookups;
  }
  void RunCompactionJob() {
    while (*engine_->CountTombstones() > 0)
      CHECK_OK(engine_->Compact({.worthwhile = true}).status());
  }
  int CountRows() {
    const std::unique_ptr<View> view = engine_->NewView(0);
    const std::unique_ptr<Iterator> rows = view->NewIterator(Family::kData, "k", "l");
    int count = 0;
    for (rows->Seek("k"); rows->Valid(); rows->Next()) ++count;
    return count;
  }

  const ScratchDirectory scratch_;
  std::unique_ptr<Engine> engine_ = std::move(*Engine::Open({.directory = scratch_.path()}));
};

TEST_F(TableFormatTest, ALookupReadsAFewBlocks) {
  Fill(Family::kData);
  ReopenWithoutCaches();
  EXPECT_LT(BytesPerLookup(Family::kData), kFewBlocks);
}

TEST_F(TableFormatTest, WholeTablesAreRewrittenOnceLookupsSuffer) {
  Fill(Family::kMeta);
  ReopenWithoutCaches();
  EXPECT_GT(BytesPerLookup(Family::kMeta), kWholeFilter);
  RunCompactionJob();
  EXPECT_LT(BytesPerLookup(Family::kMeta), kFewBlocks);
}

TEST_F(TableFormatTest, AScanThatOpensAPartitionedTableFindsNoDamage) {
  Fill(Family::kData, /*tables=*/20);
  ReopenWithoutCaches(/*max_open_files=*/20);
  EXPECT_EQ(CountRows(), kRows);
}

TEST_F(TableFormatTest, AScanDoesNotSkipATableWithADamagedPartition) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  Fill(Family::kData, /*tables=*/20);
  ReopenWithoutCaches(/*max_open_files=*/20);
  const auto damage_and_scan = [this] {
    for (const auto& entry : std::filesystem::recursive_directory_iterator(scratch_.path())) {
      if (entry.path().extension() != ".sst" || entry.file_size() < kFewBlocks) continue;
      // The filter ends shortly before the end of the file. A scan reads it only to open the table.
      std::fstream table(entry.path(), std::ios::in | std::ios::out | std::ios::binary);
      table.seekp(-3000, std::ios::end) << "damage";
    }
    CountRows();
  };
  EXPECT_DEATH(damage_and_scan(), "failed while iterating");
}

}  // namespace
}  // namespace metastore::engine
