// Filters and their pages against plain bitmaps. BLOOM_ROUNDS=n makes the random tests n times
// longer.
#include <cmath>
#include <map>

#include "base/algorithms/murmur.h"
#include "features/bloom/bit_pages.h"
#include "tests/features/bloom/bloom_fixture.h"
#include "tests/support/seed.h"

namespace metastore::test {
namespace {

int Rounds() {
  const char* given = std::getenv("BLOOM_ROUNDS");
  return given != nullptr ? std::atoi(given) : 1;
}

class PlainFilter {
 public:
  PlainFilter(double error, uint64_t capacity, uint64_t expansion) : expansion_(expansion) {
    AddLayer(error / 2, capacity);
  }

  bool Contains(const std::string& item) const {
    return std::ranges::any_of(layers_, [&](const PlainLayer& layer) {
      return std::ranges::all_of(Probes(layer, item), [&](size_t bit) { return layer.bits[bit]; });
    });
  }

  bool Add(const std::string& item) {
    if (Contains(item)) return false;
    if (layers_.back().items == layers_.back().capacity) {
      AddLayer(layers_.back().error / 2, layers_.back().capacity * expansion_);
    }
    for (const size_t bit : Probes(layers_.back(), item)) layers_.back().bits[bit] = true;
    ++layers_.back().items;
    ++items_;
    return true;
  }

  int64_t items() const { return items_; }

  std::string Bytes() const {
    std::string bytes;
    for (const PlainLayer& layer : layers_) {
      for (size_t bit = 0; bit < layer.bits.size(); ++bit) {
        if (bit % 8 == 0) bytes.push_back(0);
        if (layer.bits[bit]) bytes.back() = static_cast<char>(bytes.back() | 1 << bit % 8);
      }
    }
    return bytes;
  }

 private:
  struct PlainLayer {
    double error;
    uint64_t capacity, hashes, items;
    std::vector<bool> bits;
  };

  static std::vector<size_t> Probes(const PlainLayer& layer, const std::string& item) {
    const uint64_t a = MurmurHash64A(item, 0xc6a4a7935bd1e995), b = MurmurHash64A(item, a);
    std::vector<size_t> bits(layer.hashes);
    for (uint64_t i = 0; i < layer.hashes; ++i) bits[i] = (a + i * b) % layer.bits.size();
    return bits;
  }

  void AddLayer(double error, uint64_t capacity) {
    const double bits_per_item = -std::log(error) / 0.480453013918201;
    const auto hashes = static_cast<uint64_t>(std::ceil(0.693147180559945 * bits_per_item));
    const auto bits = static_cast<size_t>(static_cast<double>(capacity) * bits_per_item);
    layers_.push_back({error, capacity, hashes, 0, std::vector<bool>((bits + 63) / 64 * 64)});
  }

  uint64_t expansion_;
  int64_t items_ = 0;
  std::vector<PlainLayer> layers_;
};

TEST_F(BloomTest, FiltersMatchPlainBitmapsThroughGrowthAndRollbacks) {
  struct Case {
    double error;
    uint64_t capacity, expansion;
  };
  const Case cases[] = {{0.01, 100, 2}, {0.2, 3, 3}, {0.01, 400, 1}, {0.05, 100, 20000}};
  Random random(Seed());
  for (int round = 0; round < 4 * Rounds(); ++round) {
    const auto [error, capacity, expansion] = cases[round % 4];
    Run({"FLUSHALL"});
    Run({"BF.RESERVE", "f", std::to_string(error), std::to_string(capacity), "EXPANSION",
         std::to_string(expansion)});
    EXPECT_EQ(RecordOf("f").collection_id(), 0u);
    PlainFilter model(error, capacity, expansion);
    const auto item = [&] { return "item:" + std::to_string(random.Uniform(6000)); };
    for (int step = 0; step < 60; ++step) {
      const PlainFilter before = model;
      const bool rolls_back = random.OneIn(4);
      if (rolls_back) txn_.SetSavePoint();
      std::vector<std::string> words = {"BF.MADD", "f"};
      std::vector<resp::Value> expected;
      for (uint64_t n = 1 + random.Uniform(90); n > 0; --n) {
        expected.push_back(Int(model.Add(words.emplace_back(item()))));
      }
      ASSERT_EQ(Run(words), Array(expected));
      const std::string added = item();
      ASSERT_EQ(Run({"BF.ADD", "f", added}), Int(model.Add(added)));
      if (rolls_back) {
        txn_.RollbackToSavePoint();
        model = before;
      }
      for (const std::string& tested : {added, item(), item()}) {
        ASSERT_EQ(Run({"BF.EXISTS", "f", tested}), Int(model.Contains(tested)));
      }
      ASSERT_EQ(Run({"BF.CARD", "f"}), Int(model.items()));
    }
    EXPECT_NE(RecordOf("f").collection_id(), 0u);
    EXPECT_TRUE(BitsOf("f") == model.Bytes());
    EXPECT_EQ(Damage("f"), "");
  }
}

// The range widens, so that the root gains one level after another.
void ComparePagesWithAMapOfBytes(engine::Txn& txn, uint64_t id, bool listed) {
  constexpr uint64_t kSize = uint64_t{8} << 30;
  Random random(Seed());
  bloom::WritableBitPages pages(txn, id, listed);
  std::map<uint64_t, char> model;
  for (const uint64_t range : {uint64_t{20'000}, uint64_t{3} << 20, kSize - 6000}) {
    for (int step = 0; step < 100 * Rounds(); ++step) {
      const uint64_t offset = random.Uniform(random.OneIn(2) ? range : 20'000);
      if (random.OneIn(8)) {
        std::string bytes(random.Uniform(random.OneIn(2) ? 100 : 5000), '\0');
        const bool zeros = random.OneIn(3);
        for (size_t i = 0; i < bytes.size(); ++i) {
          model[offset + i] = bytes[i] = zeros ? '\0' : static_cast<char>(random.Next());
        }
        pages.Write(offset, bytes);
      } else {
        const uint64_t bit = random.Uniform(8);
        const bool was_set = (model[offset] >> bit & 1) != 0;
        ASSERT_EQ(pages.Test(8 * offset + bit), was_set);
        ASSERT_EQ(pages.Set(8 * offset + bit), !was_set);
        model[offset] = static_cast<char>(model[offset] | 1 << bit);
      }
      std::string expected(70, '\0');
      for (auto it = model.lower_bound(offset); it != model.lower_bound(offset + 70); ++it) {
        expected[it->first - offset] = it->second;
      }
      ASSERT_EQ(pages.Read(offset, 70), expected);
    }
    const types::TreeKind kinds[] = {types::TreeKind::kElements};
    ASSERT_EQ(types::CheckTrees(txn, id, kinds, true).message(), "");
    ASSERT_EQ(pages.Check(kSize).message(), "");
  }
  std::map<uint64_t, char> stored;
  pages.ForEachRow(0, kSize, [&](uint64_t offset, std::string_view row) {
    for (size_t i = 0; i < row.size(); ++i) {
      if (row[i] != 0) stored[offset + i] = row[i];
    }
  });
  std::erase_if(model, [](const auto& byte) { return byte.second == 0; });
  EXPECT_TRUE(stored == model);
}

TEST_F(BloomTest, PagesMatchAMapOfBytesAtEveryHeight) {
  ComparePagesWithAMapOfBytes(txn_, 77, /*listed=*/false);
  ComparePagesWithAMapOfBytes(txn_, 78, /*listed=*/true);
}

TEST_F(BloomTest, AListedRowBecomesABitmapAsItFills) {
  bloom::WritableBitPages pages(txn_, 77, /*listed=*/true);
  const types::Tree tree(txn_, 77, types::TreeKind::kElements);
  std::string expected(bloom::kRowBytes, '\0');
  for (uint64_t count = 1; count <= 2 * bloom::kMaxListedBits; ++count) {
    const uint64_t bit = count * 997 % (8 * bloom::kRowBytes);
    ASSERT_TRUE(pages.Set(bit));
    ASSERT_FALSE(pages.Set(bit));
    bloom::SetBit(expected, bit);
    ASSERT_EQ(pages.Read(0, bloom::kRowBytes), expected);
    ASSERT_EQ(tree.At(0).value_size(),
              count <= bloom::kMaxListedBits ? 2 * count : bloom::kRowBytes);
  }
  pages.Write(0, std::string(bloom::kRowBytes, '\0'));
  EXPECT_EQ(tree.size(), 0u);
  types::WritableTree(txn_, 77, types::TreeKind::kElements)
      .Put(FromHex("00000000"), FromHex("00020001"));
  EXPECT_EQ(pages.Check(bloom::kRowBytes).message(), "a malformed or misplaced row of bits");
}

TEST(BloomBitsTest, ABitOutsideItsBufferStopsTheProcess) {
  std::string bytes(2, '\0');
  bloom::SetBit(bytes, 15);
  EXPECT_TRUE(bloom::TestBit(bytes, 15));
  EXPECT_DEATH(bloom::SetBit(bytes, 16), "CHECK failed");
  EXPECT_DEATH(bloom::TestBit(bytes, 16), "CHECK failed");
}

TEST_F(BloomTest, FalsePositivesStayNearTheErrorRate) {
  const auto hits = [&](const char* key, int first, int end) {
    return std::ranges::count(Run(WithItems({"BF.MEXISTS", key}, first, end)).children, Int(1));
  };
  Run(WithItems({"BF.INSERT", "fixed", "CAPACITY", "1500", "NONSCALING", "ITEMS"}, 0, 1500));
  Run(WithItems({"BF.MADD", "scaled"}, 0, 700));
  EXPECT_EQ(hits("fixed", 0, 1500), 1500);
  EXPECT_EQ(hits("scaled", 0, 700), 700);
  for (const char* key : {"fixed", "scaled"}) {
    const int64_t of_50000 = hits(key, 10'000, 60'000);
    EXPECT_GT(of_50000, 250) << key;
    EXPECT_LT(of_50000, 650) << key;
  }
}

}  // namespace
}  // namespace metastore::test
