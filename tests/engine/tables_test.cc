// Table files under damage and after deletions.
#include <gtest/gtest.h>
#include <rocksdb/metadata.h>

#include <fstream>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/checkpoint_record.h"
#include "engine/database.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

constexpr int kRows = 600;

std::string Key(int row) { return std::to_string(1000 + row); }

class TablesTest : public ::testing::Test {
 protected:
  // Several files in the last level.
  void SetUp() override {
    Open();
    Random random(1);
    rocksdb::WriteBatch batch;
    for (int row = 0; row < kRows; ++row) {
      std::string value;
      while (value.size() < 200) value += std::to_string(random.Next());
      ASSERT_TRUE(batch.Put(family(), Key(row), value).ok());
    }
    database_->Write(&batch, {});
    ASSERT_TRUE(database_->Flush().ok());
    rocksdb::CompactionOptions options;
    options.output_file_size_limit = 32 << 10;
    ASSERT_TRUE(database_->db()->CompactFiles(options, family(), {Files().at(0).name}, 6).ok());
    ASSERT_GE(Files().size(), 3U);
  }
  void Open() {
    DatabaseOptions options;
    options.create = true;
    options.write_buffer_bytes = 1 << 20;
    database_ = std::move(*Database::Open(scratch_.path() + "/db", options));
  }
  rocksdb::ColumnFamilyHandle* family() const { return database_->family(Family::kData); }
  std::vector<rocksdb::LiveFileMetaData> Files() const {
    std::vector<rocksdb::LiveFileMetaData> files;
    database_->db()->GetLiveFilesMetaData(&files);
    return files;
  }
  int Scan(bool forward) const {
    const auto it = database_->NewIterator(nullptr, Family::kData, "", "");
    int rows = 0;
    if (forward) {
      it->Seek("");
    } else {
      it->SeekForPrev("z");
    }
    for (; it->Valid(); forward ? it->Next() : it->Prev()) ++rows;
    return rows;
  }
  void Delete(int from, int to) {
    rocksdb::WriteBatch batch;
    for (int row = from; row < to; ++row) ASSERT_TRUE(batch.Delete(family(), Key(row)).ok());
    database_->Write(&batch, {});
  }
  // The number of steps.
  int CompactDeletions(bool urgent) {
    CHECK_OK(database_->Flush());
    int steps = 0;
    while (*database_->dead_space().tombstones().CompactOne(
        *database_, {.worthwhile = true, .everything = urgent}))
      ++steps;
    return steps;
  }

  ScratchDirectory scratch_;
  std::unique_ptr<Database> database_;
};

void FlipBit(const rocksdb::LiveFileMetaData& file, int offset) {
  std::fstream bytes(file.db_path + file.name);
  const int byte = bytes.seekg(offset).get();
  bytes.seekp(offset).put(static_cast<char>(byte ^ 1));
}

TEST_F(TablesTest, AFlippedBitInAnyBlockStopsAScanInEitherDirection) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  for (int offset = 100; offset < (32 << 10); offset += 4000) {
    for (const bool forward : {true, false}) {
      EXPECT_DEATH((FlipBit(Files()[1], offset), Scan(forward)), "checksum mismatch") << offset;
    }
  }
  EXPECT_DEATH((FlipBit(Files()[1], 100), Delete(0, kRows), CompactDeletions(false)),
               "checksum mismatch");
  EXPECT_EQ(Scan(true), kRows);
}

TEST_F(TablesTest, ACheckpointWithADamagedTableDoesNotVerify) {
  ASSERT_TRUE(database_->Checkpoint(scratch_ / "copy").ok());
  EXPECT_TRUE(VerifyCheckpoint(scratch_ / "copy").ok());
  FlipBit(Files()[1], 5000);
  EXPECT_EQ(VerifyCheckpoint(scratch_ / "copy").code(), Code::kCorruption);
}

TEST_F(TablesTest, DeletionsAreCompactedOnceTheyAreWorthIt) {
  Delete(0, 10);
  EXPECT_FALSE(database_->dead_space().tombstones().HasManyUnflushed(*database_));
  EXPECT_EQ(CompactDeletions(/*urgent=*/false), 0);
  EXPECT_EQ(CompactDeletions(/*urgent=*/true), 1);
  EXPECT_EQ(Scan(true), kRows - 10);
  Delete(10, kRows);
  EXPECT_TRUE(database_->dead_space().tombstones().HasManyUnflushed(*database_));
  CompactDeletions(/*urgent=*/false);
  EXPECT_TRUE(Files().empty());
}

// RocksDB moves a file into the last level unchanged if it overlaps nothing there.
TEST_F(TablesTest, TombstonesInTheLastLevelAreCompactedOnceNoSnapshotNeedsThem) {
  Tombstones& tombstones = database_->dead_space().tombstones();
  const rocksdb::Snapshot* snapshot = database_->db()->GetSnapshot();
  Delete(0, kRows);
  CompactDeletions(/*urgent=*/false);
  EXPECT_FALSE(Files().empty());
  EXPECT_EQ(*tombstones.Count(*database_), 0U);
  // RocksDB would react to the release, which it does not do for a moved file.
  ASSERT_TRUE(database_->db()->SetOptions(family(), {{"disable_auto_compactions", "true"}}).ok());
  database_->db()->ReleaseSnapshot(snapshot);
  EXPECT_EQ(*tombstones.Count(*database_), kRows);
  CompactDeletions(/*urgent=*/false);
  EXPECT_TRUE(Files().empty());
}

}  // namespace
}  // namespace metastore::engine
