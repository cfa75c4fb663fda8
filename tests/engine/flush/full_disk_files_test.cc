// The disk fills up at each write of RocksDB in turn, and stays full for several attempts.
#include "engine/flush/full_disk_files.h"

#include <gtest/gtest.h>
#include <rocksdb/file_system.h>

#include <atomic>
#include <chrono>
#include <filesystem>
#include <future>
#include <memory>
#include <random>
#include <string>
#include <utility>

#include "base/check.h"
#include "engine/blob_files.h"
#include "engine/database.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

class FillingDisk : public rocksdb::FileSystemWrapper {
 public:
  FillingDisk() : FileSystemWrapper(rocksdb::FileSystem::Default()) {}
  const char* Name() const override { return "FillingDisk"; }
  rocksdb::IOStatus NewWritableFile(const std::string& name, const rocksdb::FileOptions& options,
                                    std::unique_ptr<rocksdb::FSWritableFile>* file,
                                    rocksdb::IODebugContext* debug) override {
    rocksdb::IOStatus status = target()->NewWritableFile(name, options, file, debug);
    if (status.ok()) *file = std::make_unique<File>(std::move(*file), &appends_left);
    return status;
  }

  std::atomic<int64_t> appends_left = INT64_MAX;  // negative once one was refused

 private:
  class File : public rocksdb::FSWritableFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSWritableFile> file, std::atomic<int64_t>* left)
        : FSWritableFileOwnerWrapper(std::move(file)), left_(left) {}
    rocksdb::IOStatus Append(const rocksdb::Slice& bytes, const rocksdb::IOOptions& options,
                             rocksdb::IODebugContext* debug) override {
      if (--*left_ >= 0) return target()->Append(bytes, options, debug);
      target()->Append({bytes.data(), bytes.size() / 2}, options, debug).PermitUncheckedError();
      return rocksdb::IOStatus::NoSpace("the test's disk is full");
    }
    rocksdb::IOStatus PositionedAppend(const rocksdb::Slice& bytes, uint64_t offset,
                                       const rocksdb::IOOptions& options,
                                       rocksdb::IODebugContext* debug) override {
      if (--*left_ >= 0) return target()->PositionedAppend(bytes, offset, options, debug);
      return rocksdb::IOStatus::NoSpace("the test's disk is full");
    }
    // Durability is not under test, and syncs would take most of its time.
    rocksdb::IOStatus Sync(const rocksdb::IOOptions& /*options*/,
                           rocksdb::IODebugContext* /*debug*/) override {
      return rocksdb::IOStatus::OK();
    }

   private:
    std::atomic<int64_t>* const left_;
  };
};

class FillingDatabase {
 public:
  FillingDatabase() {
    Open();
    Write(/*deletes=*/false);
    CHECK_OK(database_->Flush());
    Write(/*deletes=*/true);
  }

  // Flushes, compacts tables and blob files, and makes a checkpoint. False: all of it had space.
  bool WorkWithSpaceFor(int appends) {
    disk_->appends_left = appends;
    std::future<void> work = std::async(std::launch::async, [this] {
      ExpectOkOrFull(database_->Flush());
      ExpectOkOrFull(database_->dead_space()
                         .tombstones()
                         .CompactOne(*database_, {.everything = true})
                         .status());
      ExpectOkOrFull(CollectBlobGarbage(*database_, true).status());
      ExpectOkOrFull(database_->Checkpoint(scratch_ / "copy"));
    });
    // A write of the manifest holds its caller until there is space.
    while (work.wait_for(std::chrono::milliseconds(1)) != std::future_status::ready &&
           disk_->appends_left > -kRefusals) {
    }
    return disk_->appends_left.exchange(INT64_MAX) < 0;
  }

  void ExpectToRecover() {
    rocksdb::WriteBatch batch;
    CHECK(batch.Put(database_->family(Family::kMeta), "after", "1").ok());
    EXPECT_TRUE(database_->Write(&batch, {}));
    EXPECT_EQ(database_->Flush().ToString(), Status::Ok().ToString());
    database_.reset();
    Open();
    for (int n = 0; n < kKeys; ++n) {
      for (const Family family : {Family::kMeta, Family::kData}) {
        std::string value;
        ASSERT_EQ(database_->Get({}, family, std::to_string(n), &value), IsKept(n)) << n;
      }
    }
  }

 private:
  static constexpr int kRefusals = 5;
  static constexpr int kKeys = 400;
  static bool IsKept(int n) { return n % 2 == 0 && n != 2; }
  static void ExpectOkOrFull(const Status& status) {
    EXPECT_TRUE(status.ok() || status.code() == Code::kNoSpace) << status.ToString();
  }

  void Open() {
    Result<std::unique_ptr<Database>> opened = Database::Open(
        scratch_ / "db",
        {.block_cache = rocksdb::NewLRUCache(1 << 20), .create = true, .env = env_.get()});
    CHECK_OK(opened.status());
    database_ = std::move(*opened);
  }
  // Key 0 is a blob that stays, and key 2 one that is large enough to be collected.
  void Write(bool deletes) {
    std::mt19937 random(1);
    std::string noise(16 << 10, '\0');
    for (char& byte : noise) byte = static_cast<char>(random());
    rocksdb::WriteBatch batch;
    for (int n = 0; n < kKeys; ++n) {
      const std::string key = std::to_string(n);
      for (const Family family : {Family::kMeta, Family::kData}) {
        rocksdb::ColumnFamilyHandle* handle = database_->family(family);
        if (deletes) {
          if (!IsKept(n)) CHECK(batch.Delete(handle, key).ok());
          continue;
        }
        std::string value = n == 0 ? noise : noise.substr(static_cast<size_t>(n) * 32, 1000);
        if (n == 2 && family == Family::kData) value = LargeBlob();
        CHECK(batch.Put(handle, key, value).ok());
      }
    }
    CHECK(database_->Write(&batch, {}));
  }
  static const std::string& LargeBlob() {
    static const std::string kBlob = [] {
      std::mt19937 random(2);
      std::string blob(5 << 20, '\0');
      for (char& byte : blob) byte = static_cast<char>(random());
      return blob;
    }();
    return kBlob;
  }

  ScratchDirectory scratch_;
  const std::shared_ptr<FillingDisk> disk_ = std::make_shared<FillingDisk>();
  const std::unique_ptr<rocksdb::Env> env_ = rocksdb::NewCompositeEnv(disk_);
  std::unique_ptr<Database> database_;
};

TEST(FillingDiskTest, TheDatabaseResumesWhicheverWriteFoundTheDiskFull) {
  int appends = 0;
  for (bool filled = true; filled && !HasFailure(); ++appends) {
    SCOPED_TRACE(appends);
    FillingDatabase database;
    filled = database.WorkWithSpaceFor(appends);
    database.ExpectToRecover();
  }
  EXPECT_GT(appends, 15);
}

TEST(FillingDiskTest, TheSwitchToANewManifestWaitsForSpace) {
  struct FullForTwoRenames : FillingDisk {
    rocksdb::IOStatus RenameFile(const std::string& /*from*/, const std::string& /*to*/,
                                 const rocksdb::IOOptions& /*options*/,
                                 rocksdb::IODebugContext* /*debug*/) override {
      return ++renames <= 2 ? rocksdb::IOStatus::NoSpace() : rocksdb::IOStatus::OK();
    }
    int renames = 0;
  };
  FullDiskFiles files(std::make_shared<FullForTwoRenames>(), "db");
  files.set_waits(true);
  EXPECT_TRUE(files.RenameFile("db/LOG", "db/LOG.old", {}, nullptr).IsNoSpace());
  EXPECT_TRUE(files.RenameFile("db/000009.dbtmp", "db/CURRENT", {}, nullptr).ok());
  EXPECT_EQ(files.pauses(), 1);
}

TEST(FillingDiskTest, ASnapshotThatCouldNotBeInstalledIsKeptForTheNextAttempt) {
  const ScratchDirectory scratch;
  const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch / "node"}));
  ASSERT_TRUE(engine->Checkpoint(scratch / "snapshot").ok());
  // The last step of an installation replaces this file.
  const std::string current = scratch / "node/db/CURRENT";
  std::filesystem::rename(current, scratch / "aside");
  std::filesystem::create_directory(current);
  EXPECT_FALSE(engine->Install(scratch / "snapshot").ok());

  std::filesystem::remove(current);
  std::filesystem::rename(scratch / "aside", current);
  EXPECT_TRUE(engine->Install(scratch / "snapshot").ok());
}

}  // namespace
}  // namespace metastore::engine
