#include "base/memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "base/cores.h"
#include "base/queue_bytes.h"
#include "tests/support/scratch.h"

namespace metastore::server {
namespace {

class MemoryLimitTest : public ::testing::Test {
 protected:
  void Write(const std::string& path, const std::string& text) {
    const std::filesystem::path file = directory_ / path;
    std::filesystem::create_directories(file.parent_path());
    std::ofstream(file) << text << '\n';
  }
  uint64_t Limit(const std::string& groups) {
    Write("groups", groups);
    return LimitOfGroups(directory_ / "groups", directory_.path());
  }

  engine::ScratchDirectory directory_;
};

TEST_F(MemoryLimitTest, OfVersion2TheLeastOnTheWayUpCounts) {
  Write("a/memory.max", "5000");
  Write("a/b/memory.max", "max");
  Write("a/b/c/memory.max", "9000");
  EXPECT_EQ(Limit("0::/a/b/c"), 5000u);
  EXPECT_EQ(Limit("0::/"), UINT64_MAX);
  // In a container the file may name a path of the host's.
  Write("memory.max", "7000");
  EXPECT_EQ(Limit("0::/elsewhere/b"), 7000u);
}

TEST_F(MemoryLimitTest, TheLevelAtWhichTheKernelThrottlesIsALimit) {
  Write("a/memory.max", "5000");
  Write("a/memory.high", "3000");
  EXPECT_EQ(Limit("0::/a"), 3000u);
  Write("a/memory.high", "max");
  EXPECT_EQ(Limit("0::/a"), 5000u);
}

TEST_F(MemoryLimitTest, ASmallNodeLeavesALargeHostOnlyItsOwnShareFree) {
  Write("meminfo", "MemAvailable: 204800 kB");
  const uint64_t before = NodeMemoryBytes().exchange(512 << 20);
  EXPECT_EQ(SpareMemory(directory_ / "none", directory_.path(), directory_ / "meminfo"), (200 - 48)
                                                                                             << 20);
  NodeMemoryBytes() = before;
}

TEST_F(MemoryLimitTest, OfVersion1TheMemoryControllerHasIt) {
  Write("memory/a/memory.limit_in_bytes", "6000");
  Write("memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(Limit("5:cpu,cpuacct:/b\n4:memory:/a\n0::/"), 6000u);
}

TEST_F(MemoryLimitTest, SpareMemoryIsWhatTheMachineAndEachGroupHaveLeft) {
  constexpr int64_t kMb = 1 << 20;
  const auto spare = [&](const std::string& groups) {
    Write("groups", groups);
    return SpareMemory(directory_ / "groups", directory_.path(), directory_ / "meminfo");
  };
  Write("meminfo", "MemTotal: 99999999 kB\nMemAvailable: 99999999 kB");
  Write("a/memory.max", std::to_string(1024 * kMb));
  Write("a/memory.stat", "anon " + std::to_string(500 * kMb) + "\nfile 999999999\nshmem 0");
  EXPECT_EQ(spare("0::/a/b"), (1024 - 128 - 500) * kMb);
  Write("memory/c/memory.limit_in_bytes", std::to_string(1024 * kMb));
  Write("memory/c/memory.stat", "shmem 0\ntotal_rss " + std::to_string(1000 * kMb));
  EXPECT_EQ(spare("4:memory:/c"), (1024 - 128 - 1000) * kMb);
  EXPECT_GT(spare("0::/"), 1024 * kMb);
  Write("meminfo", "MemTotal: 99999999 kB\nMemAvailable: 1000 kB");
  EXPECT_LT(spare("0::/"), 0);
}

TEST_F(MemoryLimitTest, TheSmallestCpuQuotaOfEitherVersionBoundsTheIoThreads) {
  const auto cores = [this](const std::string& groups) {
    Write("groups", groups);
    return CoresOfGroups(directory_ / "groups", directory_.path());
  };
  Write("a/b/cpu.max", "max 100000");
  Write("a/cpu.max", "550000 100000");
  Write("cpu/c/cpu.cfs_quota_us", "50000");
  Write("cpu/c/cpu.cfs_period_us", "100000");
  EXPECT_EQ(IoThreadsFor(cores("0::/a/b")), 3);
  EXPECT_EQ(IoThreadsFor(cores("5:cpu,cpuacct:/c/d\n0::/")), 1);
  EXPECT_EQ(IoThreadsFor(cores("3:cpuset:/c\n0::/")), 8);
}

TEST_F(MemoryLimitTest, WithoutGroupsThereIsNone) {
  EXPECT_EQ(LimitOfGroups(directory_ / "nothing", directory_.path()), UINT64_MAX);
  EXPECT_EQ(Limit("nonsense"), UINT64_MAX);
}

}  // namespace
}  // namespace metastore::server
