#include "engine/reads/lookup_cost.h"

#include <gtest/gtest.h>

#include <memory>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "base/check.h"
#include "engine/core/page.h"
#include "engine/engine.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

class LookupCostTest : public ::testing::Test {
 protected:
  static constexpr size_t kRows = 128;

  // A new thread has no unreported lookups of earlier tests.
  template <class Work>
  LookupCost ColdCostOf(const Work& work) {
    engine_->Commit();
    CHECK_OK(engine_->Flush());
    engine_->ResizeCaches({.block_bytes = 0, .record_bytes = 0, .page_bytes = 0});
    const LookupCost before = TotalLookupCost();
    std::thread([&] { work(*engine_->NewView(0)); }).join();
    const LookupCost after = TotalLookupCost();
    return {after.lookups - before.lookups, after.read_bytes - before.read_bytes,
            after.excess_bytes - before.excess_bytes};
  }
  std::string Noise(size_t bytes) {
    std::string noise(bytes, '\0');
    for (char& byte : noise) byte = static_cast<char>(random_());
    return noise;
  }
  void Fill(Family family, size_t value_bytes) {
    for (size_t i = 0; i < kRows; ++i) {
      engine_->txn().Put(family, keys_.emplace_back("k" + std::to_string(i)), Noise(value_bytes));
    }
  }

  const ScratchDirectory scratch_;
  const std::unique_ptr<Engine> engine_ = std::move(*Engine::Open({.directory = scratch_.path()}));
  std::mt19937 random_{1};
  std::vector<std::string> keys_;
};

TEST_F(LookupCostTest, ASmallRecordCostsItsBlock) {
  Fill(Family::kMeta, 100);
  const LookupCost cost = ColdCostOf([this](const View& view) {
    std::string value;
    for (const std::string& key : keys_) EXPECT_TRUE(view.Get(Family::kMeta, key, &value));
  });
  EXPECT_EQ(cost.lookups, kRows);
  EXPECT_GT(cost.excess_bytes, kRows * 2000);
  EXPECT_LT(cost.read_bytes, kRows * 8000);
}

TEST_F(LookupCostTest, ALargeValueIsReadButIsNoExcess) {
  Fill(Family::kData, 100'000);
  const LookupCost cost = ColdCostOf([this](const View& view) {
    for (const std::string& key : keys_) EXPECT_NE(view.Pin(Family::kData, key), nullptr);
  });
  EXPECT_EQ(cost.lookups, kRows);
  EXPECT_GT(cost.read_bytes, kRows * 100'000);
  EXPECT_LT(cost.excess_bytes, kRows * 8000);
}

TEST_F(LookupCostTest, TheEditsOfALargePageAreNoExcess) {
  for (const PageEdit::Kind kind : {PageEdit::kCreate, PageEdit::kSplice}) {
    const std::string value = Noise(60'000);
    const InlineBytes entry = Page::Entry{kind == PageEdit::kCreate ? "b" : "a", value}.Encode();
    engine_->txn().EditPage({1, 1}, {kind, 0, 0, entry});
    engine_->Commit();
    ASSERT_TRUE(engine_->Flush().ok());
  }
  const LookupCost cost = ColdCostOf([](const View& view) { view.GetPage({1, 1}); });
  EXPECT_EQ(cost.lookups, 1);
  EXPECT_GT(cost.read_bytes, 120'000);
  EXPECT_LT(cost.excess_bytes, 8000);
}

TEST_F(LookupCostTest, EachKeyIsALookup) {
  Fill(Family::kMeta, 100);
  const LookupCost cost = ColdCostOf([this](const View& view) {
    std::string value;
    for (const std::string& key : keys_) EXPECT_TRUE(view.Get(Family::kMeta, key, &value));
  });
  EXPECT_EQ(cost.lookups, kRows);
}

TEST_F(LookupCostTest, AScanIsNotCounted) {
  Fill(Family::kMeta, 100);
  const LookupCost cost = ColdCostOf([](const View& view) {
    const std::unique_ptr<Iterator> rows = view.NewIterator(Family::kMeta, "k", "l");
    size_t count = 0;
    for (rows->Seek("k"); rows->Valid(); rows->Next()) ++count;
    EXPECT_EQ(count, kRows);
  });
  EXPECT_EQ(cost.lookups, 0);
  EXPECT_EQ(cost.read_bytes, 0);
}

}  // namespace
}  // namespace metastore::engine
