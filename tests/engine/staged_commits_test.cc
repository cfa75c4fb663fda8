// Batches that a background thread writes, with caches so small that most reads go to RocksDB.
#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <memory>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/random.h"
#include "engine/core/page.h"
#include "engine/core/system_keys.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

constexpr uint64_t kPages = 150;

std::string Get(const View& view, Family family, std::string_view key) {
  std::string value;
  return view.Get(family, key, &value) ? value : "(none)";
}

// The pages of these tests have one entry.
std::string ValueOfPage(const View& view, uint64_t number) {
  const PageRef page = view.GetPage({1, number});
  return page == nullptr ? "(none)" : std::string((*page)[0].value);
}

void SetPage(Txn& txn, uint64_t number, const std::string& value) {
  if (txn.GetPage({1, number}) != nullptr) {
    txn.EditPage({1, number}, {PageEdit::kSetValue, 0, 0, value});
    return;
  }
  std::string entry;
  Page::Entry{std::string(200, 'k'), value}.AppendTo(&entry);
  txn.EditPage({1, number}, {PageEdit::kCreate, 0, 0, entry});
}

class StagedCommitsTest : public ::testing::Test {
 protected:
  void SetUp() override { Open(); }
  void Open() {
    engine_.reset();
    engine_ = std::move(*Engine::Open({.directory = scratch_.path(),
                                       .block_cache_bytes = 1 << 20,
                                       .record_cache_bytes = 16 << 10,
                                       .page_cache_bytes = 96 << 10,
                                       .write_buffer_bytes = 1 << 20}));
  }
  Txn& txn() { return engine_->txn(); }
  void PutApplied(uint64_t index) {
    txn().BeginEntry(index, static_cast<int64_t>(index), index);
    txn().Put(Family::kSystem, kAppliedKey, EncodeApplied({index, 1, static_cast<int64_t>(index)}));
  }

  ScratchDirectory scratch_;
  std::unique_ptr<Engine> engine_;
};

TEST_F(StagedCommitsTest, ViewsSeeStagedWritesOnlyAfterTheNextCommit) {
  for (const uint64_t index : {1, 2}) {
    PutApplied(index);
    txn().Put(Family::kIndex, "k", std::to_string(index));
    engine_->Stage();
    EXPECT_EQ(txn().bytes(), 0U);
    EXPECT_GT(engine_->staged_bytes(), 0U);
    EXPECT_EQ(Get(txn(), Family::kIndex, "k"), std::to_string(index));
    EXPECT_EQ(Get(*engine_->NewView(0), Family::kIndex, "k"), "(none)");
    EXPECT_EQ(engine_->NewView(0)->now_ms(), 0);
  }
  EXPECT_TRUE(engine_->Commit());
  EXPECT_EQ(engine_->staged_bytes(), 0U);
  EXPECT_EQ(Get(*engine_->NewView(0), Family::kIndex, "k"), "2");
  EXPECT_EQ(engine_->NewView(0)->now_ms(), 2);
}

TEST_F(StagedCommitsTest, InstallDropsWhatIsStaged) {
  const ScratchDirectory other;
  PutApplied(1);
  txn().Put(Family::kMeta, "k", "committed");
  engine_->Commit();
  ASSERT_TRUE(engine_->Checkpoint(other / "copy").ok());
  PutApplied(2);
  txn().Put(Family::kMeta, "k", "staged");
  engine_->Stage();
  txn().Discard();
  ASSERT_TRUE(engine_->Install(other / "copy").ok());
  EXPECT_EQ(engine_->staged_bytes(), 0U);
  EXPECT_EQ(Get(txn(), Family::kMeta, "k"), "committed");
  EXPECT_EQ(Get(*engine_->NewView(0), Family::kMeta, "k"), "committed");
}

struct Model {
  std::map<Family, std::map<std::string, std::string>> rows;
  std::map<uint64_t, std::string> pages;
};

std::string RandomKey(Random& random) { return "k" + std::to_string(100 + random.Uniform(400)); }

template <class Key>
std::string Expected(const std::map<Key, std::string>& map, const Key& key) {
  return map.contains(key) ? map.at(key) : "(none)";
}

void CheckOneRead(const View& view, Model& model, Random& random) {
  const auto family = static_cast<Family>(random.Uniform(kFamilyCount));
  const std::map<std::string, std::string>& rows = model.rows[family];
  const std::string key = RandomKey(random);
  if (random.OneIn(3)) {
    const uint64_t number = random.Uniform(kPages);
    ASSERT_EQ(ValueOfPage(view, number), Expected(model.pages, number));
  } else if (random.OneIn(10)) {
    const std::unique_ptr<Iterator> it = view.NewIterator(family, "k1", "k9");
    it->Seek(key);
    const auto next = rows.lower_bound(key);
    ASSERT_EQ(it->Valid() ? it->value() : "(none)", next != rows.end() ? next->second : "(none)");
  } else {
    ASSERT_EQ(Get(view, family, key), Expected(rows, key));
  }
}

void WriteOnce(Txn& txn, const std::string& value, Model& model, Random& random) {
  const auto family = static_cast<Family>(random.Uniform(kFamilyCount));
  const std::string key = RandomKey(random);
  if (random.OneIn(3)) {
    const uint64_t number = random.Uniform(kPages);
    SetPage(txn, number, value);
    model.pages[number] = value;
  } else if (random.OneIn(3)) {
    txn.Delete(family, key);
    model.rows[family].erase(key);
  } else {
    txn.Put(family, key, value);
    model.rows[family][key] = value;
  }
}

TEST_F(StagedCommitsTest, RandomOperationsAgreeWithAMap) {
  Random random(test::Seed());
  Model model;
  Model committed;
  std::vector<std::pair<std::unique_ptr<View>, Model>> views;
  for (uint64_t index = 1; index <= 2500 && !HasFatalFailure(); ++index) {
    PutApplied(index);
    for (uint64_t writes = random.Uniform(12); writes > 0; --writes) {
      const std::string padding(random.Uniform(random.OneIn(30) ? 9000 : 90), 'v');
      WriteOnce(txn(), std::to_string(index) + padding, model, random);
    }
    if (random.OneIn(100)) {
      txn().DeleteDeadRange(Family::kMeta, "k2", "k3");
      std::erase_if(model.rows[Family::kMeta], [](const auto& row) { return row.first[1] == '2'; });
    } else if (!random.OneIn(5)) {
      if (!random.OneIn(4)) engine_->Stage();
      for (int i = 0; i < 3; ++i) CheckOneRead(txn(), model, random);
      CheckOneRead(*engine_->NewView(0), committed, random);
      for (auto& [view, state] : views) CheckOneRead(*view, state, random);
      continue;
    }
    ASSERT_TRUE(engine_->Commit());
    committed = model;
    if (random.OneIn(10)) views.emplace_back(engine_->NewView(0), model);
    if (views.size() > 3) views.erase(views.begin() + static_cast<ptrdiff_t>(random.Uniform(3)));
    if (random.OneIn(60)) CHECK_OK(engine_->Flush());
    if (random.OneIn(150)) {
      views.clear();
      Open();
    }
  }
}

// Each batch writes its index to a page and to every family, and moves a record to a new key.
TEST_F(StagedCommitsTest, ReadersAndFlushesOnOtherThreadsSeeWholeBatches) {
  constexpr uint64_t kBatches = 800;
  constexpr uint64_t kBatchesPerCommit = 4;
  const auto check = [](const View& view, uint64_t multiple) {
    const auto applied = DecodeApplied(Get(view, Family::kSystem, kAppliedKey));
    if (!applied) return;
    const std::string index = std::to_string(applied->index);
    EXPECT_EQ(applied->index % multiple, 0U);
    for (const Family family : {Family::kMeta, Family::kData, Family::kIndex}) {
      EXPECT_EQ(Get(view, family, "k"), index);
    }
    EXPECT_EQ(ValueOfPage(view, 0), index);
    EXPECT_EQ(Get(view, Family::kMeta, index), "moved");
    EXPECT_EQ(Get(view, Family::kMeta, std::to_string(applied->index - 1)), "(none)");
  };
  std::atomic<bool> done = false;
  std::vector<std::thread> threads;
  threads.reserve(3);
  for (int i = 0; i < 2; ++i) {
    threads.emplace_back([&] {
      while (!done) check(*engine_->NewView(0), kBatchesPerCommit);
    });
  }
  threads.emplace_back([&] {
    do {
      const ScratchDirectory other;
      const std::unique_ptr<Engine> copy = std::move(*Engine::Open({.directory = other.path()}));
      CHECK_OK(engine_->Checkpoint(other / "copy"));
      CHECK_OK(copy->Install(other / "copy"));
      check(*copy->NewView(0), 1);
    } while (!done);
  });
  for (uint64_t index = 1; index <= kBatches; ++index) {
    PutApplied(index);
    for (const Family family : {Family::kMeta, Family::kData, Family::kIndex}) {
      txn().Put(family, "k", std::to_string(index));
    }
    SetPage(txn(), 0, std::to_string(index));
    txn().Put(Family::kMeta, std::to_string(index), "moved");
    txn().Delete(Family::kMeta, std::to_string(index - 1));
    if (index % kBatchesPerCommit == 0) {
      engine_->Commit();
    } else {
      engine_->Stage();
    }
  }
  done = true;
  for (std::thread& thread : threads) thread.join();
}

}  // namespace
}  // namespace metastore::engine
