#include "base/memory.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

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

TEST_F(MemoryLimitTest, OfVersion1TheMemoryControllerHasIt) {
  Write("memory/a/memory.limit_in_bytes", "6000");
  Write("memory/memory.limit_in_bytes", "9223372036854771712");
  EXPECT_EQ(Limit("5:cpu,cpuacct:/b\n4:memory:/a\n0::/"), 6000u);
}

TEST_F(MemoryLimitTest, WithoutGroupsThereIsNone) {
  EXPECT_EQ(LimitOfGroups(directory_ / "nothing", directory_.path()), UINT64_MAX);
  EXPECT_EQ(Limit("nonsense"), UINT64_MAX);
}

}  // namespace
}  // namespace metastore::server
