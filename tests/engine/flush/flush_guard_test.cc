// No code but FlushGuard may make RocksDB flush.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <iterator>
#include <regex>
#include <string>
#include <vector>

#include "base/random.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

using Lines = std::vector<std::string>;

// Engine::Flush and Database::Flush take no arguments, and Database::Write takes no options.
bool CanFlush(const std::string& line) {
  static const std::regex calls(
      R"(\b(CompactRange|Resume|GetLiveFiles|GetLiveFilesStorageInfo|CreateCheckpoint|)"
      R"(ExportColumnFamily|IngestExternalFiles?|CreateNewBackup\w*|ClipColumnFamily|)"
      R"(WaitForCompact|CancelAllBackgroundWork)\(|\bFlush\([^)]|\bFlushOptions\b|)"
      R"(\bdb(_|\(\))?->(Write|Put|Delete\w*|Merge)\()");
  return std::regex_search(line.substr(0, line.find("//")), calls);
}

Lines CallsThatCanFlush(const std::filesystem::path& file) {
  Lines found;
  std::ifstream in(file);
  for (std::string line; std::getline(in, line);) {
    if (CanFlush(line)) found.push_back(line);
  }
  return found;
}

// layers_test.cc keeps RocksDB out of all other folders.
TEST(FlushGuardTest, NoOtherFileCallsWhatCanFlush) {
  const std::filesystem::path guard = "src/engine/flush/flush_guard.cc";
  ASSERT_FALSE(CallsThatCanFlush(guard).empty()) << "run from the project's root";
  for (const auto& entry : std::filesystem::recursive_directory_iterator("src/engine")) {
    if (!entry.is_regular_file() || entry.path() == guard) continue;
    EXPECT_EQ(CallsThatCanFlush(entry.path()), Lines()) << entry.path();
  }
}

TEST(FlushGuardTest, TheSearchTellsTheseCallsFromOthers) {
  EXPECT_TRUE(CanFlush("status = db->CompactRange(options, family, &from, &to);"));
  EXPECT_TRUE(CanFlush("db_->Flush({}, family);"));
  EXPECT_TRUE(CanFlush("database.db()->Write(options, batch);"));
  EXPECT_FALSE(CanFlush("rocksdb::experimental::SuggestCompactRange(db, family, &from, &to);"));
  EXPECT_FALSE(CanFlush("db->GetLiveFilesMetaData(&files);  // not GetLiveFiles()"));
  EXPECT_FALSE(CanFlush("database->Flush();"));
}

TEST(FlushGuardTest, CollectingBlobsFreesSpaceWithoutAFlush) {
  constexpr int kValues = 40;
  constexpr size_t kValueBytes = 256 << 10;
  const ScratchDirectory scratch;
  const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
  Random random(1);
  std::string value;
  while (value.size() < kValueBytes) PutBig64(&value, random.Next());
  const auto write = [&](uint64_t index, int values) {
    engine->txn().BeginEntry(index, 0, 0);
    for (int i = 0; i < values; ++i) engine->txn().Put(Family::kData, std::to_string(i), value);
    engine->txn().Put(Family::kSystem, kAppliedKey, EncodeApplied({index, 1}));
    engine->Commit();
  };
  write(1, kValues);
  ASSERT_TRUE(engine->Flush().ok());
  for (int i = 1; i < kValues; ++i) engine->txn().Delete(Family::kData, std::to_string(i));
  write(2, 0);
  ASSERT_TRUE(engine->Flush().ok());
  while (*engine->Compact({.everything = true})) continue;
  ASSERT_GT(engine->Stats().blob_bytes, kValues / 2 * kValueBytes);
  write(3, 1);

  for (int tries = 0; tries < 10'000 && engine->Stats().blob_bytes > 2 * kValueBytes; ++tries) {
    ASSERT_TRUE(engine->CollectBlobs(/*urgent=*/false).ok());
  }

  EXPECT_LE(engine->Stats().blob_bytes, 2 * kValueBytes);
  EXPECT_EQ(DecodeApplied(*engine->ReadFlushed(kAppliedKey))->index, 2u);
}

}  // namespace
}  // namespace metastore::engine
