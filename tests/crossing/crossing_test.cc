// Crosses every way in which a command can wait or run with everything that can interrupt it
// (cell.h). ROW=text selects rows and shows the logs. VARIANTS=16 runs every cell in all variants.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

#include "base/log.h"
#include "base/memory_budget.h"
#include "tests/crossing/cell.h"

namespace metastore::crossing {

void PrintTo(const Column& column, std::ostream* out) { *out << column.name; }

namespace {

// Within the first four, every two properties occur in three of their four combinations or more.
constexpr std::array kVariants = {0b0000, 0b1101, 0b0111, 0b1010, 0b0100, 0b1001, 0b0011, 0b1110,
                                  0b0001, 0b0010, 0b0101, 0b0110, 0b1000, 0b1011, 0b1100, 0b1111};

Variant VariantOf(int bits) {
  return {.protocol = 2 + (bits & 1),
          .leads = (bits & 2) != 0,
          .is_early = (bits & 4) != 0,
          .gives_up = (bits & 8) != 0};
}

class CrossingTest : public testing::TestWithParam<Column> {
 protected:
  CrossingTest() { CHECK_OK(log::SetLevel(only_ != nullptr ? "info" : "critical")); }

  // Returns the number of snapshots that were sent.
  int Cross(const Row& row, Variant variant, bool* has_reached) {
    const uint64_t read_pool_bytes = MemoryBudget::MostReadBytes();
    Cell cell(GetParam(), variant);
    const std::vector<std::string> faults = cell.Run(row);
    MemoryBudget::SetReadPoolBytes(read_pool_bytes);
    *has_reached |= cell.has_reached();
    if (!faults.empty()) {
      const std::string protocol = variant.http_delay_ns
                                       ? fmt::format("HTTP after {} ns", *variant.http_delay_ns)
                                       : fmt::format("RESP{}", variant.protocol);
      ADD_FAILURE() << fmt::format("{} x {} [{}, {}{}{}]: {}", row.name, GetParam().name, protocol,
                                   variant.leads ? "leader" : "follower",
                                   variant.is_early ? ", early" : "",
                                   variant.gives_up ? ", gives up" : "", faults.front());
    }
    return cell.cluster.snapshots();
  }

  const char* const only_ = std::getenv("ROW");
  const char* const variants_ = std::getenv("VARIANTS");
};

TEST_P(CrossingTest, EveryCallerGetsItsOwnReplyAndItsWriteRunsOnce) {
  for (const Row& row : AllRows()) {
    if (only_ != nullptr && row.name.find(only_) == std::string::npos) continue;
    bool has_reached = false;
    int snapshots = 0;
    for (const int bits : std::span(kVariants).first(variants_ ? std::stoi(variants_) : 4)) {
      snapshots += Cross(row, VariantOf(bits), &has_reached);
    }
    EXPECT_TRUE(has_reached) << row.name << " never gets into its state";
    if (GetParam().name == "Snapshot") {
      EXPECT_GT(snapshots, 0) << row.name;
    }
  }
}

// The rows whose state no HTTP request can be in. Their commands are crossed all the same.
const std::set<std::string> kOnlyOverResp = {
    // /-/commands refuses the commands that lead there.
    "administrative command after a pause", "change of subscriptions", "count of subscribers",
    "command that awaits all replies", "CONFIG SET", "EXEC that yields",
    "EXEC whose reads need the log", "EXEC with a local command that answers later", "WAIT",
    "WATCH behind a write",
    // A request waits for them before it has a session.
    "unknown users",
    // The row delays the session of a connection. shared_cluster_test.py delays a request.
    "user above its rate"};

// A request is interrupted in flight, or when it has come to wait. Each row takes other variants,
// and further ones until it has been in its state.
TEST_P(CrossingTest, TheSameHoldsOverHttp) {
  size_t first = GetParam().name.size();
  for (const Row& row : AllRows()) {
    ++first;
    if (only_ != nullptr && row.name.find(only_) == std::string::npos) continue;
    const bool can_reach = !kOnlyOverResp.contains(row.name);
    const size_t at_least = variants_ ? std::stoul(variants_) : 1;
    bool has_reached = false;
    for (size_t i = 0; i < at_least || (can_reach && !has_reached && i < kVariants.size()); ++i) {
      Variant variant = VariantOf(kVariants[(first + i) % kVariants.size()]);
      variant.http_delay_ns = std::exchange(variant.protocol, 2) == 2 ? kMs / 2 : kSecond;
      Cross(row, variant, &has_reached);
    }
    EXPECT_EQ(has_reached, can_reach) << row.name;
  }
}

INSTANTIATE_TEST_SUITE_P(All, CrossingTest, testing::ValuesIn(AllColumns()),
                         [](const auto& info) { return info.param.name; });

}  // namespace
}  // namespace metastore::crossing
