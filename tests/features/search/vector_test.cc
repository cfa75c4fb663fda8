// The arithmetic of distances, and how many of the true neighbours an HNSW field finds.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <functional>
#include <optional>
#include <set>

#include "base/random.h"
#include "features/search/derived/follower.h"
#include "features/search/vector/codes.h"
#include "tests/features/search/follow.h"
#include "tests/features/search/node.h"
#include "tests/support/counting_view.h"
#include "tests/support/seed.h"

namespace metastore::search {
namespace {

// From -1 to 1.
double Fraction(Random& random) { return std::ldexp(static_cast<double>(random.Next()), -63) - 1; }

// On a processor without AVX2, both kernels are the same.
TEST(DistanceTest, AllKernelsGiveTheBitsOfAScalarLoop) {
  Random random(test::Seed());
  for (int round = 0; round < 200; ++round) {
    const size_t count = kLanes * (1 + random.Uniform(48));
    std::vector<double> a(count), b(count), products(kLanes), gaps(kLanes);
    std::vector<int8_t> x(count), y(count);
    int32_t dot_codes = 0;
    for (size_t i = 0; i < count; ++i) {
      a[i] = std::ldexp(Fraction(random), static_cast<int>(random.Uniform(30)));
      b[i] = Fraction(random);
      products[i % kLanes] += a[i] * b[i];
      gaps[i % kLanes] += (a[i] - b[i]) * (a[i] - b[i]);
      x[i] = static_cast<int8_t>(round % 4 == 0 ? -127 : 127 * Fraction(random));
      y[i] = static_cast<int8_t>(round % 2 == 0 ? 127 : 127 * Fraction(random));
      dot_codes += x[i] * y[i];
    }
    const auto bits = [](double number) { return std::bit_cast<uint64_t>(number); };
    const auto sum = [](const std::vector<double>& lanes) {
      double total = 0;
      for (const double lane : lanes) total += lane;
      return total;
    };
    for (const Kernels* kernels : {&kBaseKernels, &BestKernels()}) {
      ASSERT_EQ(bits(kernels->dot(a.data(), b.data(), count)), bits(sum(products)));
      ASSERT_EQ(bits(kernels->squared_gap(a.data(), b.data(), count)), bits(sum(gaps)));
      ASSERT_EQ(kernels->dot_codes(x.data(), y.data(), count), dot_codes);
    }
  }
}

// A query skips the vectors whose bound is too large, so FLAT is exact only if this holds.
TEST(DistanceTest, TheBoundOfTwoCodesIsNeverAboveTheDistance) {
  Random random(test::Seed());
  for (int round = 0; round < 600; ++round) {
    const VectorSpec spec = {.element = round % 2 == 0 ? Element::kFloat32 : Element::kFloat64,
                             .metric = static_cast<Metric>(round % 3),
                             .dimensions = static_cast<uint32_t>(1 + random.Uniform(40))};
    const int exponent = static_cast<int>(random.Uniform(120)) - 70;
    const double shared = random.OneIn(2) ? 0 : std::ldexp(1, static_cast<int>(random.Uniform(24)));
    std::vector<Codes::Added> added;
    for (uint32_t slot = 0; slot < 10; ++slot) {
      const int own_exponent = random.OneIn(5) ? exponent + 20 : exponent;
      std::string value;
      for (uint32_t i = 0; i < spec.dimensions; ++i) {
        const double element = slot == 9 ? 0 : std::ldexp(shared + Fraction(random), own_exponent);
        ASSERT_TRUE(spec.Append(element, &value));
      }
      added.push_back({slot, spec.Decode(value)});
    }
    const std::vector<Codes::Added> vectors = added;
    Codes codes(spec);
    codes.Add(added);
    for (const Codes::Added& query : vectors) {
      const Codes::Query code = codes.Encode(query.vector);
      for (const auto& [slot, vector] : vectors) {
        ASSERT_LE(codes.Between(code, slot).bound, Distance(spec, query.vector, vector))
            << "round " << round << ", vectors " << query.slot << " and " << slot;
      }
    }
  }
}

// Smaller indexes are scanned. "exact" indexes the same values as "v".
class RecallTest : public testing::Test {
 protected:
  static constexpr int kVectors = 8000;
  static constexpr size_t kDimensions = 16;
  static constexpr int kQueries = 20;

  explicit RecallTest(std::string_view metric = "COSINE") {
    node_.Configure({{"module-rules", "redis-8.8"}});
    const std::string options =
        fmt::format("TYPE FLOAT32 DIM {} DISTANCE_METRIC {}", kDimensions, metric);
    EXPECT_EQ(node_.Do(fmt::format("FT.CREATE i SCHEMA n NUMERIC text TEXT v VECTOR HNSW 8 {0} "
                                   "EF_CONSTRUCTION 48 v AS exact VECTOR FLAT 6 {0}",
                                   options)),
              "OK");
    StartFollower();
  }

  void StartFollower() {
    follower_.reset();
    follower_.emplace(Follower::Options{checkpoints_.path(), /*max_bytes=*/256 << 20});
  }
  void Follow() { FollowToTheEnd(&node_, &*follower_, &now_ms_); }
  std::shared_ptr<const Snapshot> snapshot() {
    const std::unique_ptr<engine::View> view = node_.NewView();
    return FindSnapshot(*FindIndex(*view, "i"));
  }

  std::string RandomVector() {
    std::array<float, kDimensions> elements = {};
    for (float& element : elements) element = static_cast<float>(Fraction(random_));
    return {reinterpret_cast<const char*>(elements.data()), sizeof(elements)};
  }
  void Write(int first, int end) {
    std::vector<Command> commands;
    for (int i = first; i < end; ++i) {
      commands.push_back({"HSET", std::to_string(i), "n", std::to_string(i % 100), "text",
                          i % 10 == 0 ? "rare" : "common", "v", RandomVector()});
    }
    node_.Apply(commands);
  }

  // Each with its distance, so an outdated vector does not count as found.
  Lines Nearest(const std::string& filter, const std::string& field, const std::string& vector) {
    const resp::Value reply =
        node_.Read({"FT.SEARCH", "i", filter + "=>[KNN 10 @" + field + " $p AS d]", "PARAMS", "2",
                    "p", vector, "RETURN", "1", "d", "DIALECT", "2"});
    Lines found;
    for (size_t i = 1; i < reply.children.size(); i += 2) {
      found.push_back(reply.children[i].text + Show(reply.children[i + 1]));
    }
    EXPECT_EQ(found.size(), 10U) << filter << reply.text;
    return found;
  }
  void ExpectRecall(const std::string& when) {
    const auto state = snapshot();
    ASSERT_EQ(state->vectors.at(2).graph.linked(), state->slots.size()) << when;
    ASSERT_GE(state->live.count, uint64_t{kVectors});
    for (const std::string filter : {"*", "@n:[0 89]", "@n:[0 29]", "@n:[7 7]", "common", "rare"}) {
      int found = 0;
      for (int i = 0; i < kQueries; ++i) {
        const std::string vector = RandomVector();
        const Lines exact = Nearest(filter, "exact", vector);
        for (const std::string& each : Nearest(filter, "v", vector)) {
          found += std::ranges::count(exact, each) > 0 ? 1 : 0;
        }
      }
      EXPECT_GE(found, 10 * kQueries * 98 / 100) << filter << ", " << when;
    }
  }

  Random random_{test::Seed()};
  Node node_;
  const engine::ScratchDirectory checkpoints_;
  std::optional<Follower> follower_;
  int64_t now_ms_ = 0;
};

TEST_F(RecallTest, TheGraphFindsTheNeighboursUnderFiltersAndAfterChurn) {
  Write(0, kVectors);
  Follow();
  ExpectRecall("when it is new");

  Write(0, kVectors / 4);
  Follow();
  ASSERT_TRUE(follower_->Save(0, /*all=*/true).ok());
  StartFollower();
  Write(kVectors / 4, kVectors / 4 + 500);
  Follow();
  EXPECT_EQ(follower_->totals().added, 500U);
  ExpectRecall("with dead vectors, after a restart");

  for (int round = 0; round < FromEnvironment("SEEDS", 1); ++round) {
    for (int first = 0; first < kVectors; first += kVectors / 8) {
      Write(first, first + kVectors / 8);
      Follow();
    }
  }
  EXPECT_LT(snapshot()->vectors.at(2).codes.size(), size_t{kVectors + kVectors / 2});
  ASSERT_TRUE(follower_->Save(0, /*all=*/true).ok());
  StartFollower();
  Write(0, kVectors / 8);
  Follow();
  ExpectRecall("after all vectors were replaced");
}

TEST_F(RecallTest, AnOldViewReadsOnlyTheDocumentsThatHaveChangedSince) {
  constexpr int kStored = 2000;
  Write(0, kStored);
  Follow();
  const std::unique_ptr<engine::View> old = node_.NewView();
  const Command query = {"FT.SEARCH",
                         "i",
                         "*=>[KNN 10 @exact $p AS d]",
                         "PARAMS",
                         "2",
                         "p",
                         RandomVector(),
                         "RETURN",
                         "1",
                         "d",
                         "DIALECT",
                         "2"};
  test::CountingView counted(*old);
  const std::string expected = Show(node_.Read(counted, query));
  const uint64_t usual_reads = counted.Reads();
  for (int round = 0; round < 10; ++round) {
    Write(round * 100, round * 100 + 2);
    Write(kStored + round, kStored + round + 1);
    now_ms_ += 60'000;
    Follow();
  }
  EXPECT_EQ(Show(node_.Read(counted, query)), expected);
  EXPECT_LT(counted.Reads(), usual_reads + kStored / 4);
}

class EuclideanRecallTest : public RecallTest {
 protected:
  EuclideanRecallTest() : RecallTest("L2") {}
};

// The zero vector is nearer to a query than most others are.
TEST_F(EuclideanRecallTest, CopiesOfOneVectorDoNotHideTheNeighbours) {
  std::vector<Command> zeros;
  for (int i = 0; i < kVectors / 8; ++i) {
    zeros.push_back({"HSET", fmt::format("zero{}", i), "v", std::string(4 * kDimensions, '\0')});
  }
  node_.Apply(zeros);
  Write(0, kVectors);
  Follow();
  ExpectRecall("beside zero vectors");
}

// A new text gives a document a new slot, whose vector is a copy of the dead one's.
TEST_F(EuclideanRecallTest, AVectorIsFoundAfterItsFirstCopyIsRemoved) {
  Write(0, kVectors);
  Follow();
  for (int round = 0; round < 3; ++round) {
    std::vector<Command> commands;
    for (int i = 1; i < kVectors; i += 3)
      commands.push_back({"HSET", std::to_string(i), "text", fmt::format("common {}", round)});
    node_.Apply(commands);
    Follow();
  }
  EXPECT_EQ(snapshot()->slots.size(), size_t{kVectors});
  ExpectRecall("after the texts changed");
}

TEST_F(EuclideanRecallTest, ACheckpointMayBeSavedWhileRowsAreRemoved) {
  Write(0, kVectors);
  const auto apply = [this](int first, int end, std::string_view line) {
    std::vector<Command> commands;
    for (int i = first; i < end; ++i) commands.push_back(Split(fmt::format(fmt::runtime(line), i)));
    node_.Apply(commands);
  };
  apply(0, kVectors / 4, "COPY {0} copy{0}");
  Follow();
  apply(0, kVectors / 4, "DEL copy{0}");
  apply(kVectors - 500, kVectors, "DEL {0}");
  follower_->Advance(*node_.NewView(), now_ms_);
  ASSERT_GT(snapshot()->slots.size(), size_t{kVectors});
  ASSERT_TRUE(follower_->Save(0, /*all=*/true).ok());
  StartFollower();
  Follow();
  Write(0, kVectors / 4);
  Write(kVectors - 500, kVectors);
  Follow();
  ExpectRecall("after the restart");
}

// These search a VectorIndex directly, and make sure that it is the graph that answers.
class HardRecallTest : public testing::Test {
 protected:
  static constexpr uint32_t kVectors = 12'000, kDimensions = 32;
  static constexpr int kQueries = 50;

  Vector Point(double length) {
    Vector point(kDimensions);
    for (double& element : point) element = length * Fraction(random_);
    return point;
  }
  void Build(Metric metric, const std::function<Vector()>& next) {
    index_.emplace(VectorIndex{Codes(
        {.is_hnsw = true, .metric = metric, .dimensions = kDimensions, .ef_construction = 64})});
    std::vector<Codes::Added> added;
    for (uint32_t slot = 0; slot < kVectors; ++slot)
      added.push_back({slot, vectors_.emplace_back(next())});
    index_->codes.Add(added);
    while (index_->CountUnlinked() > 0) index_->graph.LinkNext(index_->codes, /*is_live=*/true);
  }
  // How many of the true ten it finds.
  int Found(const Vector& query, bool* has_scanned = nullptr) {
    std::vector<double> all;
    Bitmap allowed(kVectors);
    for (uint32_t slot = 0; slot < kVectors; ++slot) {
      all.push_back(Distance(index_->codes.spec(), query, vectors_[slot]));
      allowed.Set(slot);
    }
    std::multiset<double> kept;
    uint64_t steps = 0;
    const auto limit = [&] { return kept.size() < 10 ? INFINITY : *std::next(kept.begin(), 9); };
    FindNearest(*index_, &allowed,
                {query, 10, 10, 1, [&](uint32_t slot) { kept.insert(all[slot]); }, limit},
                [&](uint64_t taken) { steps += taken; });
    if (has_scanned != nullptr) *has_scanned = steps >= kVectors * StepsPerCode(index_->codes);
    std::ranges::nth_element(all, all.begin() + 9);
    return static_cast<int>(std::distance(kept.begin(), kept.upper_bound(all[9])));
  }

  Random random_{test::Seed()};
  std::vector<Vector> vectors_;
  std::optional<VectorIndex> index_;
};

TEST_F(HardRecallTest, InnerProductsOfVectorsWithVeryDifferentLengths) {
  Build(Metric::kInnerProduct, [this] { return Point(std::exp(4 * Fraction(random_))); });
  int found = 0;
  for (int i = 0; i < kQueries; ++i) {
    bool has_scanned = false;
    found += Found(Point(std::exp(4 * Fraction(random_))), &has_scanned);
    EXPECT_FALSE(has_scanned);
  }
  EXPECT_GE(found, 10 * kQueries * 97 / 100);
}

TEST_F(HardRecallTest, QueriesBetweenTightClusters) {
  std::vector<Vector> centres(120);
  for (Vector& centre : centres) centre = Point(1);
  Build(Metric::kL2, [&] {
    Vector point = Point(0.03);
    std::ranges::transform(point, centres[random_.Uniform(centres.size())], point.begin(),
                           std::plus());
    return point;
  });
  for (int i = 0; i < kQueries; ++i) {
    EXPECT_GE(Found(Point(1)), 9);
    bool has_scanned = false;
    EXPECT_GE(Found(vectors_[i], &has_scanned), 9);
    EXPECT_FALSE(has_scanned);
  }
}

}  // namespace
}  // namespace metastore::search
