// A disk that runs full under the state machine, by a file system that says so.
#include "engine/database.h"

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <future>
#include <thread>

#include "base/check.h"
#include "engine/commit/batch_writer.h"
#include "engine/rocks.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

class FullFile : public rocksdb::FSWritableFileOwnerWrapper {
 public:
  FullFile(std::unique_ptr<rocksdb::FSWritableFile> file, std::atomic<bool>* full,
           std::atomic<bool>* full_at_sync, std::atomic<int>* refused)
      : FSWritableFileOwnerWrapper(std::move(file)),
        full_(full),
        full_at_sync_(full_at_sync),
        refused_(refused) {}
  rocksdb::IOStatus PositionedAppend(const rocksdb::Slice& data, uint64_t offset,
                                     const rocksdb::IOOptions& options,
                                     rocksdb::IODebugContext* debug) override {
    return *full_ ? Refuse() : target()->PositionedAppend(data, offset, options, debug);
  }
  rocksdb::IOStatus Sync(const rocksdb::IOOptions& options,
                         rocksdb::IODebugContext* debug) override {
    return *full_at_sync_ ? Refuse() : target()->Sync(options, debug);
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           rocksdb::IODebugContext* debug) override {
    if (*full_) return Refuse();
    return FSWritableFileOwnerWrapper::Append(data, options, debug);
  }
  rocksdb::IOStatus Append(const rocksdb::Slice& data, const rocksdb::IOOptions& options,
                           const rocksdb::DataVerificationInfo& verification,
                           rocksdb::IODebugContext* debug) override {
    if (*full_) return Refuse();
    return FSWritableFileOwnerWrapper::Append(data, options, verification, debug);
  }

 private:
  rocksdb::IOStatus Refuse() {
    ++*refused_;
    rocksdb::IOStatus status = rocksdb::IOStatus::NoSpace("the test's disk is full");
    status.SetRetryable(true);  // as RocksDB's own file system does for ENOSPC
    return status;
  }
  std::atomic<bool>* full_;
  std::atomic<bool>* full_at_sync_;
  std::atomic<int>* refused_;
};

class FullFileSystem : public rocksdb::FileSystemWrapper {
 public:
  FullFileSystem() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FullFileSystem"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = FileSystemWrapper::NewWritableFile(name, options, file, debug);
    if (status.ok() && name.ends_with(".sst")) {
      *file = std::make_unique<FullFile>(std::move(*file), &full, &full_at_sync, &refused);
    }
    return status;
  }
  rocksdb::IOStatus GetFreeSpace(const std::string&, const rocksdb::IOOptions&, uint64_t* bytes,
                                 rocksdb::IODebugContext*) override {
    *bytes = free_bytes;
    return rocksdb::IOStatus::OK();
  }
  std::atomic<bool> full = false;
  std::atomic<bool> full_at_sync = false;
  std::atomic<uint64_t> free_bytes = 0;
  std::atomic<int> refused = 0;
};

class DatabaseTest : public ::testing::Test {
 protected:
  void SetUp() override {
    env_ = rocksdb::NewCompositeEnv(files_);
    Result<std::unique_ptr<Database>> opened =
        Database::Open(scratch_ / "db", {.write_buffer_bytes = 1 << 20,
                                         .block_cache = rocksdb::NewLRUCache(1 << 20),
                                         .create = true,
                                         .max_tries_with_room = 3,
                                         .env = env_.get()});
    ASSERT_TRUE(opened.ok()) << opened.ToString();
    database_ = std::move(*opened);
  }
  bool Put(int n, bool may_wait = true) {
    rocksdb::WriteBatch batch;
    CHECK(batch
              .Put(database_->family(Family::kMeta), "key" + std::to_string(n),
                   std::string(10'000, 'v'))
              .ok());
    return database_->Write(&batch, {}, may_wait);
  }
  bool Has(int n) {
    std::string value;
    return database_->Get({}, Family::kMeta, "key" + std::to_string(n), &value);
  }

  ScratchDirectory scratch_;
  std::shared_ptr<FullFileSystem> files_ = std::make_shared<FullFileSystem>();
  std::unique_ptr<rocksdb::Env> env_;
  std::unique_ptr<Database> database_;
};

TEST_F(DatabaseTest, WritesWaitWhileTheDiskIsFullAndGoOnWhenThereIsRoom) {
  Put(0);
  files_->full = true;
  // Far more than the memtables take.
  constexpr int kWrites = 2000;
  std::future<void> writer = std::async(std::launch::async, [this] {
    for (int n = 1; n <= kWrites; ++n) Put(n);
  });
  while (files_->refused == 0) std::this_thread::yield();
  // The writer cannot end: it needs room on the disk. Reads go on.
  EXPECT_EQ(writer.wait_for(std::chrono::seconds(0)), std::future_status::timeout);
  EXPECT_TRUE(Has(0));
  files_->full = false;
  writer.get();
  for (int n = 0; n <= kWrites; n += 100) EXPECT_TRUE(Has(n)) << n;
  EXPECT_TRUE(database_->Flush().ok());
}

TEST_F(DatabaseTest, AWriteThatMayNotWaitIsRefusedAndCanBeGivenAgain) {
  files_->full = true;
  int n = 0;
  // At first RocksDB refuses what it would only delay, and later takes it.
  while (files_->refused == 0) {
    while (Put(n, false)) ++n;
    EXPECT_FALSE(Has(n));
  }
  files_->full = false;
  EXPECT_TRUE(Put(n));
  EXPECT_TRUE(Has(n));
  EXPECT_TRUE(Has(n - 1));
}

TEST_F(DatabaseTest, ABatchThatTheBackgroundThreadCannotWriteStaysPending) {
  files_->full = true;
  BatchWriter writer(database_.get());
  int n = -1;
  do {
    Overlay::Contents& rows = writer.Begin()->rows[static_cast<size_t>(Family::kMeta)];
    rows.writes.push_back({rows.keys.Add("key" + std::to_string(++n)), std::string(10'000, 'v')});
    writer.Start();
  } while (writer.Finish(/*may_wait=*/false));
  EXPECT_FALSE(Has(n));
  files_->full = false;
  EXPECT_TRUE(writer.Finish());
  EXPECT_TRUE(Has(n));
  EXPECT_TRUE(Has(n - 1));
}

TEST(RocksTest, AWriteThatWouldHaveToWaitForAFullDiskFoundNoSpace) {
  const rocksdb::Status flush = rocksdb::Status::NoSpace("While appending to file 000001.sst");
  EXPECT_TRUE(FoundNoSpace(flush));
  EXPECT_TRUE(FoundNoSpace(rocksdb::Status::Incomplete(flush.ToString())));
  EXPECT_FALSE(FoundNoSpace(rocksdb::Status::Incomplete("Write stall")));
  EXPECT_FALSE(FoundNoSpace(rocksdb::Status::IOError("While appending to file 000001.sst")));
}

TEST_F(DatabaseTest, AFlushThatFindsTheDiskFullOnlyAtItsSyncEndsTheProcess) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto write = [this] {
    files_->full_at_sync = true;
    for (int n = 0;; ++n) Put(n);
  };
  EXPECT_DEATH(write(), "cannot sync a file of .*disk is full.*restart the node");
}

TEST_F(DatabaseTest, AFullDiskDoesNotKeepANodeFromStopping) {
  GTEST_FLAG_SET(death_test_style, "threadsafe");
  const auto write = [this] {
    files_->full = true;
    database_->StopWaitingForRoom();
    for (int n = 0;; ++n) Put(n);
  };
  EXPECT_EXIT(write(), ::testing::ExitedWithCode(EXIT_SUCCESS), "was full: nothing is lost");
}

TEST_F(DatabaseTest, AFlushWithoutRoomIsAStatusAndALaterOneSucceeds) {
  Put(0);
  files_->full = true;
  Status status = database_->Flush();
  EXPECT_EQ(status.code(), Code::kNoSpace) << status.ToString();
  EXPECT_TRUE(Has(0));
  files_->full = false;
  Put(1);
  EXPECT_TRUE(database_->Flush().ok());
  EXPECT_TRUE(Has(1));
  // RocksDB's recovery from such an error can hang.
  uint64_t errors = 0;
  EXPECT_TRUE(database_->db()->GetIntProperty(rocksdb::DB::Properties::kBackgroundErrors, &errors));
  EXPECT_EQ(errors, 0);
}

TEST_F(DatabaseTest, ClosingOnAFullDiskEnds) {
  Put(0);
  files_->full = true;
  database_.reset();
}

}  // namespace
}  // namespace metastore::engine
