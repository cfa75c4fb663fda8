#include "script/arena_space.h"

#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <array>
#include <fstream>

namespace metastore::script {
namespace {

// Leaves the process 256 MB of unused address space.
class ArenaSpaceTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_EQ(::getrlimit(RLIMIT_AS, &before_), 0);
    uint64_t pages = 0;
    std::ifstream("/proc/self/statm") >> pages;
    const uint64_t used_bytes = pages * static_cast<uint64_t>(::getpagesize());
    if (used_bytes > uint64_t{1} << 40) GTEST_SKIP() << "a sanitizer owns the address space";
    const rlimit limit = {used_bytes + (256 << 20), before_.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_AS, &limit), 0);
  }
  void TearDown() override { ASSERT_EQ(::setrlimit(RLIMIT_AS, &before_), 0); }

  rlimit before_ = {};
};

TEST_F(ArenaSpaceTest, SpacesUnderALimitAreAlignedAndTakeOnlyWhatTheyUse) {
  constexpr uint64_t kUsedBytes = 128 << 20;
  std::array<ArenaSpace, 16> spaces;
  for (ArenaSpace& space : spaces) {
    ASSERT_TRUE(space.Extend(kUsedBytes));
    EXPECT_EQ(reinterpret_cast<uintptr_t>(space.base()) % ArenaSpace::kAlignment, 0u);
    space.base()[0] = space.base()[kUsedBytes - 1] = 'x';
    space.Shrink(1 << 20, kUsedBytes);
    EXPECT_EQ(space.base()[0], 'x');
  }
}

TEST_F(ArenaSpaceTest, TheProbeReportsWhatDoesNotFit) {
  EXPECT_TRUE(ArenaSpace::Probe(64 << 20).ok());
  EXPECT_NE(ArenaSpace::Probe(1 << 30).message().find("ulimit -v"), std::string::npos);
}

}  // namespace
}  // namespace metastore::script
