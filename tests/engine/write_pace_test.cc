#include "engine/write_pace.h"

#include <gtest/gtest.h>
#include <rocksdb/env.h>
#include <rocksdb/statistics.h>

#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <thread>

#include "base/check.h"
#include "engine/database.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

TEST(WritePaceTest, AUsualBacklogCostsNothing) {
  EXPECT_EQ(WritePace::NsPerByte({.unflushed_memtables = 1, .level0_files = 20, .debt = 1}), 0);
}

TEST(WritePaceTest, TheDelayGrowsInSmallStepsAndNeverStopsWrites) {
  double before = WritePace::NsPerByte({.level0_files = 24});
  for (uint64_t files = 25; files <= 52; ++files) {
    const double delay = WritePace::NsPerByte({.level0_files = files});
    EXPECT_GT(delay, before);
    EXPECT_LT(delay, 1.4 * before);
    before = delay;
  }
  EXPECT_GT(WritePace::NsPerByte({.debt = 3}), WritePace::NsPerByte({.debt = 2}));
  EXPECT_GT(WritePace::NsPerByte({.unflushed_memtables = 2}), 0);
  EXPECT_LE(WritePace::NsPerByte({100, 1000, 1e9}), 1000);
}

// Occupies the threads that run compactions.
class PausedCompactions : public ::testing::Test {
 protected:
  PausedCompactions() {
    database_ =
        std::move(*Database::Open(scratch_ / "db", {.write_buffer_bytes = 1 << 20,
                                                    .block_cache = rocksdb::NewLRUCache(1 << 20),
                                                    .statistics = statistics_,
                                                    .create = true}));
    rocksdb::Env* const env = rocksdb::Env::Default();
    for (int i = env->GetBackgroundThreads(rocksdb::Env::LOW); i > 0; --i) {
      env->Schedule([](void* released) { Await(released); }, new std::shared_future(released_));
    }
  }
  ~PausedCompactions() override { Resume(); }

  static void Await(void* released) {
    using Future = std::shared_future<void>;
    const std::unique_ptr<Future> owned(static_cast<Future*>(released));
    owned->wait();
  }
  void Resume() {
    if (release_ != nullptr) release_->set_value();
    release_.reset();
  }
  bool Put(size_t bytes, bool may_wait) {
    rocksdb::WriteBatch batch;
    CHECK(batch.Put(database_->family(Family::kMeta), "key", std::string(bytes, 'v')).ok());
    return database_->Write(&batch, {}, may_wait);
  }
  void AddFiles(int count) {
    for (int i = 0; i < count; ++i) {
      Put(1, /*may_wait=*/true);
      CHECK_OK(database_->Flush());
    }
  }
  uint64_t stall_us() const { return statistics_->getTickerCount(rocksdb::STALL_MICROS); }

  const ScratchDirectory scratch_;
  const std::shared_ptr<rocksdb::Statistics> statistics_ = rocksdb::CreateDBStatistics();
  std::unique_ptr<std::promise<void>> release_ = std::make_unique<std::promise<void>>();
  const std::shared_future<void> released_ = release_->get_future();
  std::unique_ptr<Database> database_;
};

TEST_F(PausedCompactions, ABacklogSlowsTheWriterDown) {
  AddFiles(52);
  EXPECT_EQ(stall_us(), 0);
  // Each write is due 200 ms after the previous one, so the loop ends unless the machine hangs.
  for (int i = 0; i < 30 && stall_us() == 0; ++i) EXPECT_TRUE(Put(256 << 10, /*may_wait=*/true));
  EXPECT_GT(stall_us(), 0);
}

TEST_F(PausedCompactions, AStoppedWriterPollsAndGoesOnAfterACompaction) {
  AddFiles(64);
  EXPECT_FALSE(Put(1, /*may_wait=*/false));
  std::future<bool> written = std::async(std::launch::async, [this] { return Put(1, true); });
  // A writer that slept inside RocksDB would count its time only afterwards.
  while (stall_us() == 0) std::this_thread::yield();
  Resume();
  EXPECT_TRUE(written.get());
}

}  // namespace
}  // namespace metastore::engine
