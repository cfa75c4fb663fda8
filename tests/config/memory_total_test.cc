// The memory total and the default sizes, for machines of many sizes.
#include "config/memory_total.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "base/memory.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

constexpr int64_t kMb = 1 << 20;
constexpr int64_t kGb = 1 << 30;

Settings DefaultsWith(uint64_t memory_bytes) {
  Settings settings = Defaults();
  settings.io_threads = 8;
  for (const OptionSpec& option : Options()) {
    if (option.default_value.ends_with('%')) {
      option.In<int64_t>(settings) =
          static_cast<int64_t>(memory_bytes / 100) * std::stoi(std::string(option.default_value));
    }
    if (option.default_value != "auto" || option.allowed.unit != "bytes") continue;
    option.In<int64_t>(settings) =
        option.auto_bytes != nullptr
            ? static_cast<int64_t>(option.auto_bytes(memory_bytes))
            : AutoSize(std::get<int64_t Settings::*>(option.member), memory_bytes).value();
    EXPECT_GE(option.In<int64_t>(settings), option.allowed.min) << option.name;
  }
  return settings;
}

TEST(MemoryTotalTest, TheDefaultsFitAndMoreMemoryNeverLowersOne) {
  Settings smaller = DefaultsWith(16 * kMb);
  for (uint64_t memory = 512 * kMb; memory < 2048 * kGb; memory += memory / 8) {
    const Settings settings = DefaultsWith(memory);
    EXPECT_LE(MemoryTotal(settings, memory), memory);
    EXPECT_GE(MemoryTotal(settings, memory), memory / 2);
    EXPECT_GE(settings.command_memory_bytes, 5 * std::min<int64_t>(memory / 8, 512 * kMb));
    EXPECT_EQ(MemoryTotalWarning(settings, memory), "");
    for (const OptionSpec& option : Options()) {
      if (option.allowed.unit != "bytes") continue;
      EXPECT_GE(option.In<int64_t>(settings), option.In<int64_t>(smaller))
          << option.name << " with " << memory;
    }
    smaller = settings;
  }
}

TEST(MemoryTotalTest, ALargeMachineGetsTheFullSizes) {
  const Settings settings = DefaultsWith(16 * kGb);
  EXPECT_EQ(settings.record_cache_bytes, 16 * kGb / 100 * 10);
  EXPECT_EQ(settings.command_memory_bytes, 16 * kGb / 100 * 20);
  EXPECT_EQ(settings.client_memory_bytes, kGb);
  EXPECT_GE(FindOption("search-memory")->In<int64_t>(settings), 4 * kGb);
  EXPECT_EQ(settings.write_buffer_bytes, 64 * kMb);
}

TEST(MemoryTotalTest, OnlySizesOfTheTotalTakeAuto) {
  Settings settings;
  ASSERT_TRUE(SetValue(*FindOption("log-cache"), "auto", &settings).ok());
  EXPECT_EQ(settings.log_cache_bytes, AutoSize(&Settings::log_cache_bytes, MemoryLimit()));
  EXPECT_FALSE(SetValue(*FindOption("log-retain"), "auto", &settings).ok());
}

TEST(MemoryTotalTest, ATotalThatExceedsTheMachineIsReported) {
  Settings settings = DefaultsWith(16 * kGb);
  const uint64_t before = MemoryTotal(settings, 16 * kGb);
  settings.command_memory_bytes += 6 * kGb;
  EXPECT_EQ(MemoryTotal(settings, 16 * kGb), before + 6 * kGb);
  EXPECT_THAT(MemoryTotalWarning(settings, 16 * kGb), testing::HasSubstr("only 16384 MB"));
  settings.command_memory_bytes = settings.max_inflight_bytes = INT64_MAX;
  EXPECT_GT(MemoryTotal(settings), 1024U * kGb);
  settings.client_memory_bytes = 0;
  EXPECT_EQ(MemoryTotal(settings), 0U);
  EXPECT_THAT(MemoryTotalWarning(settings, 16 * kGb), testing::HasSubstr("maxmemory-clients"));
}

}  // namespace
}  // namespace metastore::server
