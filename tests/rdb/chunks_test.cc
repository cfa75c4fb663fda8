// From a file through chunks into the keyspace. Real servers wrote the files in testdata.
#include <gtest/gtest.h>

#include "disk/file.h"
#include "features/migration/cli/transfer/spool.h"
#include "rdb/piece.h"
#include "rdb/rdb_format.h"
#include "tests/support/backlog.h"
#include "tests/support/memory_txn.h"
#include "tests/support/rdb_loading.h"

namespace metastore::rdb {
namespace {

using commands::Existing;
using engine::Family;
using test::ChunksOf;
using test::FileOf;
using test::LoadChunks;
using types::Type;

std::string Fixture(const std::string& server) {
  return *engine::ReadSmallFile("tests/rdb/testdata/" + server + "/dump.rdb", 1 << 20);
}

class ChunksTest : public testing::Test {
 protected:
  ChunksTest() { types::BeginLoad(txn_, "id"); }

  Result<types::Load> Send(uint64_t number, const Piece& piece,
                           Existing existing = Existing::kReplace) {
    std::string chunk;
    AppendKeyRecord(key_, piece, &chunk);
    return LoadChunk(ctx_, "id", number, chunk, existing);
  }
  // Its element is too long to be packed into the record.
  Piece Part(Type type, uint64_t number, bool last) const {
    Piece piece;
    piece.type = type;
    piece.number = number;
    piece.last = last;
    piece.elements = {element_};
    return piece;
  }
  bool HasRowsAfterReclaim() {
    while (types::NeedsReclaim(txn_)) types::Reclaim(txn_);
    return !txn_.table(Family::kData).empty();
  }

  test::MemoryTxn txn_;
  commands::WriteContext ctx_{txn_, 0};
  KeyHeader key_{0, "k", std::nullopt};
  const std::string element_ = std::string(3000, 'e');
};

TEST_F(ChunksTest, TheSizesOfReadsAndPiecesDoNotChangeTheResult) {
  for (const char* server : {"redis-7.0", "redis-8.8", "valkey-9.1"}) {
    test::MemoryTxn whole, split;
    ASSERT_TRUE(LoadChunks(whole, *ChunksOf(Fixture(server))).ok());
    const auto chunks = ChunksOf(Fixture(server), 130, 3);
    ASSERT_TRUE(chunks.ok()) << chunks.ToString();
    EXPECT_GT(chunks->size(), 500u);
    ASSERT_EQ(LoadChunks(split, *chunks).message(), "");
    EXPECT_TRUE(FileOf(split) == FileOf(whole)) << server;
  }
}

TEST_F(ChunksTest, TheEncodingOfChunksIsPinned) {
  const auto seed = [](const std::string& fuzzer) {
    return *engine::ReadSmallFile("tests/fuzz/corpus/" + fuzzer + "/redis8", 1 << 20);
  };
  EXPECT_EQ(ChunksOf(seed("rdb_file").append(8, '\0'))->at(0), seed("import_chunk"));
}

TEST_F(ChunksTest, TruncatedAndAlteredFilesAreRefusedWithAnOffset) {
  const std::string file = Fixture("redis-8.8");
  for (size_t at = 0; at < file.size(); at += 53) {
    std::string altered = file;
    altered[at] ^= 0x10;
    for (const std::string& damaged : {altered, file.substr(0, at)}) {
      const std::string message = ChunksOf(damaged).status().message();
      EXPECT_TRUE(message.starts_with("at offset ") && !message.ends_with(": ")) << at << message;
    }
  }
}

TEST_F(ChunksTest, AKeyAppearsWithItsLastPieceAndEachChunkAppliesOnce) {
  ASSERT_TRUE(Send(0, Part(Type::kList, 0, false)).ok());
  ASSERT_TRUE(Send(0, Part(Type::kList, 0, false)).ok());
  EXPECT_TRUE(txn_.table(Family::kMeta).empty());
  EXPECT_EQ(txn_.Counts(0), engine::KeyCounts());
  EXPECT_FALSE(Send(2, Part(Type::kList, 1, true)).ok());
  EXPECT_EQ(Send(1, Part(Type::kList, 1, true))->stored, 1u);
  types::EndLoad(txn_, "id");
  EXPECT_TRUE(HasRowsAfterReclaim());
  EXPECT_EQ(types::List::Find(txn_, 0, "k")->size(), 2u);
}

TEST_F(ChunksTest, AnAbandonedLoadIsReclaimed) {
  ASSERT_TRUE(Send(0, Part(Type::kList, 0, false)).ok());
  txn_.NextEntry(txn_.now_ms() + types::kLoadTimeoutMs - 1);
  EXPECT_TRUE(HasRowsAfterReclaim());
  txn_.NextEntry(txn_.now_ms() + 1);
  EXPECT_FALSE(HasRowsAfterReclaim());
  EXPECT_FALSE(Send(1, Part(Type::kList, 1, true)).ok());
}

TEST_F(ChunksTest, AKeyThatExpiresOrIsCreatedMeanwhileLeavesNoRows) {
  key_.expire_at_ms = txn_.now_ms() + 1;
  ASSERT_TRUE(Send(0, Part(Type::kList, 0, false)).ok());
  txn_.NextEntry(txn_.now_ms() + 1);
  EXPECT_EQ(Send(1, Part(Type::kList, 1, true))->expired, 1u);
  key_.expire_at_ms.reset();
  ASSERT_TRUE(Send(2, Part(Type::kList, 0, false), Existing::kKeep).ok());
  types::WritableKey(txn_, 0, "k").Put({}, "mine");
  EXPECT_EQ(Send(3, Part(Type::kList, 1, true), Existing::kKeep)->first_kept, "k");
  EXPECT_EQ(types::Find(txn_, 0, "k")->payload(), "mine");
  EXPECT_FALSE(HasRowsAfterReclaim());
}

TEST_F(ChunksTest, APieceThatContradictsEarlierOnesHasNoEffect) {
  ASSERT_TRUE(Send(0, Part(Type::kSet, 0, false)).ok());
  const std::string before = txn_.Dump();
  Piece repeats = Part(Type::kSet, 1, true);
  repeats.elements = {"new", element_};
  for (const Piece& piece : {repeats, Part(Type::kList, 1, true), Part(Type::kSet, 0, true),
                             Part(Type::kString, 0, true)}) {
    EXPECT_FALSE(Send(1, piece).ok());
    EXPECT_EQ(txn_.Dump(), before);
  }
}

TEST_F(ChunksTest, APendingEntryNeedsAnOwner) {
  Piece piece;
  piece.type = Type::kStream;
  piece.groups.emplace_back().pending.push_back({{1, 1}});
  EXPECT_FALSE(Send(0, piece).ok());
  piece.groups[0].assignments.push_back({{1, 1}, Piece::kReleased});
  EXPECT_TRUE(Send(0, piece).ok());
}

TEST_F(ChunksTest, TheSpoolMergesItsRunsIntoStorageOrder) {
  constexpr size_t kKeys = 3000;
  Piece piece;
  piece.elements = {"v"};
  // With the smaller size there are more runs than one merge takes.
  for (size_t run_bytes : {4000, 200}) {
    migration::Spool spool(testing::TempDir(), run_bytes);
    for (size_t i = 0; i < kKeys; ++i) CHECK_OK(spool.AddPiece({0, std::to_string(i), {}}, piece));
    CHECK_OK(spool.Finish());
    std::vector<uint64_t> hashes;
    CHECK_OK(spool.Drain([&hashes](const std::string& chunk) {
      std::vector<ChunkRecord> records;
      EXPECT_TRUE(SplitChunk(chunk, &records));
      for (const ChunkRecord& record : records) hashes.push_back(types::KeyHash(record.key.name));
      return Status::Ok();
    }));
    EXPECT_EQ(hashes.size(), kKeys);
    EXPECT_EQ(std::set(hashes.begin(), hashes.end()).size(), kKeys);
    EXPECT_EQ(std::ranges::is_sorted(hashes), run_bytes == 4000);
  }
}

TEST_F(ChunksTest, ATargetGetsTheNewestVersionThatItLoads) {
  EXPECT_EQ(VersionOfTarget("redis-7"), 10);
  EXPECT_EQ(VersionOfTarget("redis-8.2.1"), 12);
  EXPECT_EQ(VersionOfTarget("redis-8.10"), 14);
  EXPECT_EQ(VersionOfTarget("valkey-8.1"), 11);
  for (const char* bad : {"", "redis", "redis-6.2", "redis-7.x", "redis-7.0.0.0", "other-9"}) {
    EXPECT_FALSE(VersionOfTarget(bad).has_value()) << bad;
  }
}

}  // namespace
}  // namespace metastore::rdb
