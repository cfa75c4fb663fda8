// Trees on the real engine, so that the cache, the merge operator and rollback are covered too.
#include "types/tree/tree.h"

#include <gtest/gtest.h>

#include <atomic>
#include <map>
#include <thread>

#include "engine/engine.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "types/tree/whole_trees.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {
namespace {

using namespace std::string_literals;
using Model = std::map<std::string, std::string>;

constexpr uint64_t kId = 7;
constexpr TreeKind kKinds[] = {TreeKind::kElements};

class TreeTest : public testing::Test {
 protected:
  void Open(size_t cache_bytes, const std::string& name = "node") {
    engine_.reset();
    engine_ = std::move(
        *engine::Engine::Open({.directory = directory_ / name, .page_cache_bytes = cache_bytes}));
  }
  engine::Txn& txn() { return engine_->txn(); }
  WritableTree tree() { return {txn(), kId, TreeKind::kElements}; }

  static Model Contents(const engine::View& view) {
    Model found;
    for (TreeCursor it = Tree(view, kId, TreeKind::kElements).At(0); it.Valid(); it.Next()) {
      found.emplace_hint(found.end(), it.key(), it.value());
    }
    return found;
  }
  Status Check() {
    engine_->Commit();
    return CheckTrees(*engine_->NewView(0), kId, kKinds, true);
  }
  void Fill(int rows, size_t value_bytes) {
    for (int i = 0; i < rows; ++i) tree().Put(Key(i), std::string(value_bytes, 'v'));
  }
  static std::string Key(int number) { return std::to_string(1'000'000 + number); }

  void ChangeAtRandom(Random& random, Model* model) {
    // A shared prefix gives long separators, and so a deep tree.
    std::string key = std::string(200, 'k') + std::to_string(random.Uniform(3000));
    if (random.Uniform(100) == 0) key.append(9000, 'x');
    const auto at = model->lower_bound(key);
    const auto rank = static_cast<uint64_t>(std::distance(model->begin(), at));
    ASSERT_EQ(tree().Rank(key), rank);
    const uint64_t choice = random.Uniform(1000);
    if (choice < 650) {
      const std::string value(random.Uniform(choice < 30 ? 12'000 : 40), static_cast<char>(choice));
      ASSERT_EQ(tree().Put(key, value), model->insert_or_assign(key, value).second);
    } else if (choice < 997) {
      ASSERT_EQ(tree().Erase(key), model->erase(key) == 1);
    } else {
      const uint64_t count = random.Uniform(model->size() - rank + 1);
      if (choice == 999) {
        tree().DetachRanks(rank, rank + count);
      } else {
        tree().EraseRanks(rank, rank + count);
      }
      model->erase(at, std::next(at, static_cast<ptrdiff_t>(count)));
    }
  }

  engine::ScratchDirectory directory_;
  std::unique_ptr<engine::Engine> engine_;
};

TEST_F(TreeTest, PagesAndEditsHaveTheDocumentedBytes) {
  Open(0);
  tree().Put("a", "xy");
  tree().Put("b", std::string(513, 'v'));
  engine_->Commit();
  std::string bytes;
  ASSERT_TRUE(txn().Get(engine::Family::kData, "\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0"s, &bytes));
  EXPECT_EQ(bytes, "\0\1\1\4axy\1\31b\0\0\0\0\0\0\0\1\0\0\2\1"s);
  bytes.clear();
  engine::PageEdit{engine::PageEdit::kSplice, 2, 3, "\1\0k"s}.AppendTo(&bytes);
  EXPECT_EQ(bytes, "\1\2\3\3\1\0k"s);
}

TEST_F(TreeTest, RandomChangesMatchAMapWhateverIsCachedCommittedOrRolledBack) {
  const uint64_t seed = test::Seed();
  std::vector<std::pair<uint64_t, Model>> outcomes;
  for (const size_t cache_bytes : {0, 400'000, 64 << 20}) {
    Open(cache_bytes, std::to_string(cache_bytes));
    Random random(seed), local(cache_bytes);
    Model model;
    std::map<uint64_t, std::pair<std::unique_ptr<engine::View>, Model>> old_views;
    for (int round = 0; round < 250; ++round) {
      Model changed = model;
      txn().SetSavePoint();
      for (int i = 0; i < 60; ++i) ASSERT_NO_FATAL_FAILURE(ChangeAtRandom(random, &changed));
      const bool keep = random.Uniform(5) != 0;
      if (keep) {
        txn().PopSavePoint();
      } else {
        txn().RollbackToSavePoint();
      }
      if (keep) model = std::move(changed);
      if (round % 40 == 0) SweepDetached(txn(), nullptr);
      if (local.Uniform(2) == 0) continue;
      engine_->Commit();
      if (local.Uniform(10) == 0) CHECK_OK(engine_->Flush());
      if (local.Uniform(5) == 0) CHECK_OK(Check());
      auto& [view, then] = old_views[local.Uniform(3)];
      ASSERT_TRUE(view == nullptr || Contents(*view) == then) << round;
      for (auto row = then.begin(); row != then.end(); ++row) {
        if (local.Uniform(50) != 0) continue;
        const Tree old_tree(*view, kId, TreeKind::kElements);
        std::string value;
        ASSERT_TRUE(old_tree.Get(row->first, &value) && value == row->second) << round;
        ASSERT_FALSE(old_tree.Get(row->first + '!', nullptr)) << round;
      }
      view = engine_->NewView(0);
      then = model;
      ASSERT_LE(engine_->Stats().page_cache_bytes, cache_bytes);
    }
    EXPECT_TRUE(Check().ok());
    outcomes.emplace_back(txn().digest().value(), model);
    old_views.clear();
    Open(cache_bytes, std::to_string(cache_bytes));
    EXPECT_TRUE(Contents(txn()) == model);
    EXPECT_TRUE(outcomes.back() == outcomes.front());
  }
}

TEST_F(TreeTest, ABranchThatWasOnlyReadIsCurrentAfterEditsRollbacksAndCommits) {
  Open(64 << 20);
  Fill(500, 30);
  for (uint64_t rows = 500; rows < 504; ++rows) {
    engine_->Commit();
    if (rows % 2 == 0) {
      ASSERT_EQ(Contents(*engine_->NewView(0)).size(), rows);
    }
    ASSERT_EQ(tree().size(), rows);
    txn().SetSavePoint();
    tree().Put("dropped", "");
    ASSERT_EQ(tree().size(), rows + 1);
    txn().RollbackToSavePoint();
    ASSERT_EQ(tree().size(), rows);
    tree().Put(std::to_string(rows), "");
  }
}

TEST_F(TreeTest, ATreeThatShrinksGivesUpItsPagesAndLevels) {
  Open(64 << 20);
  Fill(50'000, 30);
  ASSERT_EQ(txn().GetPage({kId, 0})->level(), 2);
  for (int i = 0; i < 50'000; ++i) {
    if (i % 500 != 0) tree().Erase(Key(i));
  }
  EXPECT_EQ(txn().GetPage({kId, 0})->level(), 1);
  EXPECT_LE(txn().GetPage({kId, 0})->size(), 10u);
  tree().EraseRanks(0, 100);
  EXPECT_EQ(txn().GetPage({kId, 0})->level(), 0);
  EXPECT_TRUE(Check().ok());
}

TEST_F(TreeTest, ACommitMayTouchMorePagesThanItKeepsDecoded) {
  Open(1 << 20);
  Fill(50'000, 490);
  engine_->Commit();
  for (const char* value : {"first", "second"}) {
    for (int i = 0; i < 50'000; i += 4) tree().Put(Key(i), value);
  }
  EXPECT_TRUE(Check().ok());
  int i = 0;
  for (const auto& [key, value] : Contents(txn()))
    ASSERT_EQ(value == "second", i++ % 4 == 0) << key;
}

TEST_F(TreeTest, TheCheckFindsWrongCountsOrderAndPages) {
  using engine::PageEdit;
  const std::pair<uint64_t, PageEdit> damages[] = {{0, {PageEdit::kAddRows, 1, 1}},
                                                   {2, {PageEdit::kDelete}},
                                                   {2, {PageEdit::kSplice, 0, 1, "\1\2zv"}},
                                                   {2, {PageEdit::kSetValue, 0, 1, "123456789012"}},
                                                   {999, {PageEdit::kCreate}}};
  for (const auto& [number, edit] : damages) {
    Open(0, std::to_string(edit.kind));
    Fill(500, 30);
    ASSERT_TRUE(Check().ok());
    txn().EditPage({kId, number}, edit);
    EXPECT_EQ(Check().code(), Code::kCorruption) << int{edit.kind};
  }
}

TEST_F(TreeTest, ConcurrentViewsSeeWholeCommitsWhileTheCachesAreResized) {
  Open(1 << 20);
  constexpr int kRows = 2000;
  Fill(kRows, 30);
  txn().Put(engine::Family::kMeta, "first key", Key(0));
  engine_->Commit();
  std::atomic<int> reads = 0;
  std::thread reader([&] {
    for (std::string first; reads < 400; ++reads) {
      const size_t bytes = reads % 100 == 0 ? 0 : 1 << 20;
      if (reads % 20 == 0) engine_->ResizeCaches({1 << 20, bytes, bytes});
      const std::unique_ptr<engine::View> view = engine_->NewView(0);
      const Model seen = Contents(*view);
      EXPECT_TRUE(view->Get(engine::Family::kMeta, "first key", &first));
      EXPECT_EQ(seen.size(), size_t{kRows});
      EXPECT_EQ(seen.begin()->first, first);
    }
  });
  for (int i = 0; reads < 400; ++i) {
    tree().Erase(Key(i));
    tree().Put(Key(i + kRows), std::string(30, 'v'));
    txn().Put(engine::Family::kMeta, "first key", Key(i + 1));
    engine_->Commit();
  }
  reader.join();
}

}  // namespace
}  // namespace metastore::types
