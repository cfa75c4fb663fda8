// The node's memory and the default sizes that follow from it.
#include "config/memory_total.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "base/memory.h"
#include "config/config.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

constexpr int64_t kMb = 1 << 20;
constexpr int64_t kGb = 1 << 30;

Settings DefaultsWith(int64_t memory_bytes) {
  Settings settings = Defaults(memory_bytes);
  settings.node_memory_bytes = memory_bytes;
  return settings;
}

Settings Read(std::string_view text) { return *(*Config::FromText(text, "f"))->settings(); }

TEST(MemoryTotalTest, TheDefaultsFitAndMoreMemoryNeverLowersOne) {
  Settings smaller = DefaultsWith(kMinNodeMemoryBytes);
  for (int64_t memory = 512 * kMb; memory <= static_cast<int64_t>(MemoryLimit());
       memory += memory / 8) {
    const Settings settings = DefaultsWith(memory);
    EXPECT_LE(MemoryTotal(settings), static_cast<uint64_t>(memory));
    EXPECT_LT(CacheShare(settings), MemoryTotal(settings));
    EXPECT_GE(CacheShare(settings), static_cast<uint64_t>(memory / 4 * 3));
    EXPECT_GE(settings.command_memory_bytes, 5 * std::min<int64_t>(memory / 8, 512 * kMb));
    EXPECT_EQ(OfferedCommandBytes(settings), static_cast<uint64_t>(settings.command_memory_bytes));
    EXPECT_EQ(MemoryTotalWarning(settings), "");
    for (const OptionSpec& option : Options()) {
      if (option.allowed.unit != "bytes") continue;
      EXPECT_GE(option.In<int64_t>(settings), option.In<int64_t>(smaller))
          << option.name << " with " << memory;
    }
    smaller = settings;
  }
}

TEST(MemoryTotalTest, ALargeMachineGetsTheFullSizes) {
  for (int64_t memory = 8 * kGb; memory < 2048 * kGb; memory *= 2) {
    EXPECT_EQ(ScaledDown(kGb, memory), uint64_t{kGb});
  }
}

TEST(MemoryTotalTest, OnlySizesOfMemoryTakeAuto) {
  Settings settings;
  ASSERT_TRUE(SetValue(*FindOption("log-cache"), "auto", &settings).ok());
  EXPECT_EQ(settings.log_cache_bytes, AutoSize(&Settings::log_cache_bytes, settings));
  EXPECT_FALSE(SetValue(*FindOption("log-retain"), "auto", &settings).ok());
}

TEST(MemoryTotalTest, SharesAndDefaultsFollowNodeMemoryWhereverItStands) {
  const Settings settings = Read("record-cache 10%\nlog-cache auto\nnode-memory 1000mb\n");
  EXPECT_EQ(settings.record_cache_bytes, 100 * kMb);
  EXPECT_FALSE(IsAuto(settings, &Settings::record_cache_bytes));
  EXPECT_TRUE(IsAuto(settings, &Settings::page_cache_bytes));
  EXPECT_EQ(FormatFileValue(*FindOption("page-cache"), settings), "auto");
  EXPECT_EQ(Read("maxmemory-clients 10%\nnode-memory 1000mb\n").client_memory_bytes, 100 * kMb);
  EXPECT_EQ(settings.log_cache_bytes, DefaultsWith(1000 * kMb).log_cache_bytes);
  EXPECT_EQ(settings.command_memory_bytes, 625 * kMb);
  EXPECT_EQ(NodeMemory(Read("node-memory 50%\n")), MemoryLimit() / 100 * 50);
  EXPECT_THAT(Config::FromText("node-memory 1mb\n", "f").status().message(),
              testing::HasSubstr("at least 128mb"));
}

TEST(MemoryTotalTest, ANodeOffersOnlyTheBudgetThatItCanMeet) {
  Settings settings = Read("node-memory 512mb\ncommand-memory 4gb\n");
  EXPECT_LT(OfferedCommandBytes(settings), MemoryTotal(settings));
  EXPECT_THAT(MemoryTotalWarning(settings), testing::HasSubstr("only 512 MB"));
  settings.max_inflight_bytes = INT64_MAX;
  EXPECT_THAT(MemoryTotalWarning(settings), testing::HasSubstr("only 512 MB"));
  settings.client_memory_bytes = 0;
  EXPECT_EQ(MemoryTotal(settings), 0U);
  EXPECT_THAT(MemoryTotalWarning(settings), testing::HasSubstr("maxmemory-clients"));
  EXPECT_EQ(NodeMemory(Read("node-memory 1000000gb\n")), MemoryLimit());
}

}  // namespace
}  // namespace metastore::server
