// What VerifyCheckpointFile finds in tables and blob files, and what it does not call damage.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <string>

#include "base/check.h"
#include "engine/checkpoint_record.h"
#include "engine/database.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

class VerificationTest : public ::testing::Test {
 protected:
  // One table, whose filter and index have several partitions, and one blob file.
  void SetUp() override {
    DatabaseOptions options;
    options.create = true;
    const std::unique_ptr<Database> database =
        std::move(*Database::Open(scratch_.path() + "/db", options));
    rocksdb::WriteBatch batch;
    for (int row = 0; row < 6000; ++row) {
      const std::string value(row < 3 ? 10'000 : 1, 'v');
      ASSERT_TRUE(batch.Put(database->family(Family::kData), std::to_string(row), value).ok());
    }
    database->Write(&batch, {});
    CHECK_OK(database->Checkpoint(scratch_ / "copy"));
  }
  std::filesystem::path Largest(const std::string& suffix) const {
    return std::ranges::max(
        FilesEndingIn(scratch_ / "copy", suffix), {},
        [](const std::string& path) { return std::filesystem::file_size(path); });
  }
  static Code Verify(const std::filesystem::path& path, const ReadRules& rules = {}) {
    return VerifyCheckpointFile(path.parent_path(), path.filename(), rules).code();
  }
  // It reads the page cache, because a direct read would wait for each change to reach the disk.
  static Code VerifyFlipped(const std::filesystem::path& path, size_t offset) {
    std::fstream file(path);
    const auto at = static_cast<std::streamoff>(offset);
    const int byte = file.seekg(at).get();
    file.seekp(at).put(static_cast<char>(byte ^ 16)).flush();
    const Code code = Verify(path, {.uses_cache = true});
    file.seekp(at).put(static_cast<char>(byte));
    return code;
  }

  ScratchDirectory scratch_;
};

TEST_F(VerificationTest, EveryBlockOfATableIsRead) {
  constexpr size_t kFooterBytes = 53;  // it has padding, and no checksum
  const std::filesystem::path table = Largest(".sst");
  EXPECT_EQ(Verify(table), Code::kOk);
  for (size_t at = 0; at + kFooterBytes < std::filesystem::file_size(table); at += 41) {
    ASSERT_EQ(VerifyFlipped(table, at), Code::kCorruption) << at;
  }
}

TEST_F(VerificationTest, EveryByteOfABlobFileIsCovered) {
  const std::filesystem::path blob = Largest(".blob");
  EXPECT_EQ(Verify(blob), Code::kOk);
  const size_t size = std::filesystem::file_size(blob);
  for (size_t at = 0; at < size; ++at) ASSERT_EQ(VerifyFlipped(blob, at), Code::kCorruption) << at;
  std::filesystem::resize_file(blob, size - 1);
  EXPECT_EQ(Verify(blob), Code::kCorruption);
}

TEST_F(VerificationTest, AMissingFileIsDamageButAnInterruptedReadIsNot) {
  for (const std::filesystem::path& path : {Largest(".sst"), Largest(".blob")}) {
    for (int failing = 0;; ++failing) {
      int reads = 0;
      const Code code = Verify(path, {.pace = [&](uint64_t /*bytes*/) {
                                 return reads++ == failing ? Status::IoError("") : Status::Ok();
                               }});
      ASSERT_EQ(code, reads > failing ? Code::kIoError : Code::kOk) << path << failing;
      if (code == Code::kOk) break;
    }
    std::filesystem::remove(path);
    EXPECT_EQ(Verify(path), Code::kCorruption);
  }
}

}  // namespace
}  // namespace metastore::engine
