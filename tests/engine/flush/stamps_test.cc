// Tears a commit by flushing some of its families, as RocksDB can, and opens what a crash leaves.
#include "engine/flush/stamps.h"

#include <gtest/gtest.h>
#include <rocksdb/utilities/checkpoint.h>

#include <memory>
#include <string>
#include <vector>

#include "disk/file.h"
#include "engine/check.h"
#include "engine/core/system_keys.h"
#include "engine/database.h"
#include "engine/engine.h"
#include "engine/rocks.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

constexpr unsigned kAllFamilies = (1U << kFamilyCount) - 1;
constexpr unsigned BitOf(Family family) { return 1U << static_cast<int>(family); }

// A data directory after two commits, of which the second changed the families in `changed` and
// was flushed in those of `flushed`.
class CrashedNode {
 public:
  CrashedNode(unsigned changed, unsigned flushed, bool stamped = true) : stamped_(stamped) {
    database_ =
        std::move(*Database::Open(scratch_ / "live", {.write_buffer_bytes = 1 << 20,
                                                      .block_cache = rocksdb::NewLRUCache(1 << 20),
                                                      .create = true}));
    Commit(1, kAllFamilies);
    CHECK_OK(database_->Flush());
    Commit(2, changed);
    std::vector<rocksdb::ColumnFamilyHandle*> families;
    for (int i = 0; i < kFamilyCount; ++i) {
      if ((flushed >> i & 1) != 0) families.push_back(database_->family(static_cast<Family>(i)));
    }
    if (!families.empty()) CHECK_OK(database_->db()->Flush({}, families));
    rocksdb::Checkpoint* checkpoint = nullptr;
    CHECK_OK(rocksdb::Checkpoint::Create(database_->db(), &checkpoint));
    const std::unique_ptr<rocksdb::Checkpoint> owned(checkpoint);
    CHECK_OK(CreateDirectories(directory() + "/db"));
    CHECK_OK(checkpoint->CreateCheckpoint(generation(), /*log_size_for_flush=*/UINT64_MAX));
    CHECK_OK(WriteFileAtomically(directory() + "/db/CURRENT", "000001\n"));
  }

  std::string directory() const { return scratch_ / "node"; }
  std::string generation() const { return directory() + "/db/000001"; }
  Status Start() const { return Engine::Open({.directory = directory()}).status(); }
  std::string Check() const {
    std::string lines;
    Findings findings(10, [&](const std::string& line) { lines += line; });
    (*StoppedNode::Open(directory(), &findings, [](const std::string&) {}))->OpenDatabase();
    return lines;
  }

 private:
  void Commit(uint64_t index, unsigned changed) {
    rocksdb::WriteBatch batch;
    for (const Family family : {Family::kMeta, Family::kData, Family::kIndex}) {
      if ((changed & BitOf(family)) == 0) continue;
      CHECK_OK(batch.Put(database_->family(family), "key", std::to_string(index)));
    }
    CHECK_OK(batch.Put(database_->family(Family::kSystem), kAppliedKey, EncodeApplied({index, 1})));
    if (stamped_) database_->stamps().AddTo(&batch, changed | BitOf(Family::kSystem));
    CHECK(database_->Write(&batch, {}));
  }

  const bool stamped_;
  ScratchDirectory scratch_;
  std::unique_ptr<Database> database_;
};

TEST(StampsTest, EveryPartialFlushIsRefusedAtStartAndReportedByCheck) {
  for (unsigned flushed = 1; flushed < kAllFamilies; ++flushed) {
    const CrashedNode node(kAllFamilies, flushed);
    EXPECT_TRUE(node.Check().starts_with("damage: torn: ")) << flushed;
    const Status started = node.Start();
    ASSERT_EQ(started.code(), Code::kCorruption) << flushed;
    EXPECT_NE(started.message().find("is torn"), std::string::npos);
    EXPECT_NE(started.message().find("Replace this node"), std::string::npos);
  }
}

TEST(StampsTest, ACommitThatWasFlushedWholeOrNotAtAllOpens) {
  const unsigned some = BitOf(Family::kMeta) | BitOf(Family::kSystem);
  for (const bool stamped : {true, false}) {
    for (const unsigned changed : {kAllFamilies, some}) {
      for (const unsigned flushed : {0U, changed}) {
        const CrashedNode node(changed, flushed, stamped);
        EXPECT_EQ(node.Check(), "");
        EXPECT_TRUE(node.Start().ok());
      }
    }
  }
}

TEST(StampsTest, KeysAheadOfTheAppliedIndexAreFoundInAnOlderDirectoryToo) {
  const CrashedNode node(kAllFamilies, BitOf(Family::kMeta) | BitOf(Family::kData),
                         /*stamped=*/false);
  EXPECT_TRUE(node.Check().starts_with("damage: torn: "));
  EXPECT_EQ(node.Start().code(), Code::kCorruption);
}

TEST(StampsTest, ATornSnapshotIsNotInstalled) {
  const CrashedNode sender(kAllFamilies, BitOf(Family::kData));
  const ScratchDirectory scratch;
  const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
  EXPECT_EQ(engine->Install(sender.generation()).code(), Code::kCorruption);
}

TEST(StampsTest, CommitsAreStampedAndIteratorsDoNotShowIt) {
  const ScratchDirectory scratch;
  const std::unique_ptr<Engine> engine = std::move(*Engine::Open({.directory = scratch.path()}));
  engine->txn().Put(Family::kData, "key", "value");
  engine->txn().Put(Family::kSystem, kAppliedKey, EncodeApplied({1, 1}));
  engine->Commit();
  const std::unique_ptr<View> view = engine->NewView(0);
  std::string stamp;
  EXPECT_TRUE(view->Get(Family::kData, kStampKey, &stamp));
  const std::unique_ptr<Iterator> rows = view->NewIterator(Family::kData, "", "");
  rows->Seek("key");
  rows->Next();
  EXPECT_FALSE(rows->Valid());
}

}  // namespace
}  // namespace metastore::engine
