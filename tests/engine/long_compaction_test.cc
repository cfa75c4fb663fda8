// In a large database, one compaction lasts as long as dozens of flushes.
#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <chrono>
#include <future>
#include <thread>

#include "base/check.h"
#include "engine/database.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

// Holds the first compaction until Release. One thread flushes, and it writes the first table.
class HeldCompaction : public rocksdb::FileSystemWrapper {
 public:
  HeldCompaction() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "HeldCompaction"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    if (name.ends_with(".sst")) {
      if (flusher_ == std::thread::id()) flusher_ = std::this_thread::get_id();
      if (flusher_ != std::this_thread::get_id() && !holds_.exchange(true)) released_.wait();
    }
    return target()->NewWritableFile(name, options, file, debug);
  }
  bool holds() const { return holds_; }
  void Release() { release_.set_value(); }

 private:
  std::atomic<std::thread::id> flusher_;
  std::atomic<bool> holds_ = false;
  std::promise<void> release_;
  std::future<void> released_ = release_.get_future();
};

TEST(LongCompactionTest, WritesGoOnWithoutAStall) {
  const ScratchDirectory scratch;
  const auto files = std::make_shared<HeldCompaction>();
  const std::unique_ptr<rocksdb::Env> env = rocksdb::NewCompositeEnv(files);
  const auto opened = Database::Open(scratch / "db", {.write_buffer_bytes = 1 << 20,
                                                      .block_cache = rocksdb::NewLRUCache(1 << 20),
                                                      .create = true,
                                                      .env = env.get()});
  ASSERT_TRUE(opened.ok()) << opened.ToString();
  Database& database = **opened;
  rocksdb::ColumnFamilyHandle* const records = database.family(Family::kMeta);
  const rocksdb::Options options = database.db()->GetOptions(records);
  const int stall_at = options.level0_slowdown_writes_trigger;
  int flushes = 0;
  // Keeps the test from outrunning the background threads.
  const auto may_flush = [&] {
    const int limit = files->holds() ? stall_at - 1 : options.level0_file_num_compaction_trigger;
    return static_cast<int>(database.FilesAtLevel(0)) < limit;
  };
  const auto hung_at = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  while (flushes < 2 * stall_at && std::chrono::steady_clock::now() < hung_at) {
    if (!may_flush()) {
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
      continue;
    }
    rocksdb::WriteBatch batch;
    CHECK(batch.Put(records, "key", std::to_string(++flushes)).ok());
    EXPECT_TRUE(database.Write(&batch, {}, /*may_wait=*/false));
    EXPECT_TRUE(database.Flush().ok());
  }
  EXPECT_EQ(flushes, 2 * stall_at);
  EXPECT_TRUE(files->holds());
  files->Release();
}

}  // namespace
}  // namespace metastore::engine
