#include "disk/spill_file.h"

#include <fcntl.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/random.h"

namespace metastore {
namespace {

TEST(SpillFileTest, RangesKeepTheirBytesWhileOthersAreReleasedAndReused) {
  const std::shared_ptr<SpillFile> file = *SpillFile::Open(testing::TempDir());
  std::map<uint64_t, std::pair<std::string, std::shared_ptr<const SpilledBytes>>> live;
  Random random(1);
  for (int i = 0; i < 1000; ++i) {
    auto& [bytes, spilled] = live[random.Next() % 20];
    if (spilled != nullptr) {
      std::string read(bytes.size() - 1, '\0');
      ASSERT_TRUE(spilled->Read(1, read));
      ASSERT_TRUE(read == bytes.substr(1)) << i;
    }
    bytes = std::string(1 + random.Next() % 70'000, static_cast<char>(i)) + std::to_string(i);
    spilled = file->Write(bytes);
    ASSERT_NE(spilled, nullptr);
  }
  live.clear();
  EXPECT_EQ(file->used_bytes(), 0U);
}

TEST(SpillFileTest, AFailedWriteTakesNoSpace) {
  const auto file = std::make_shared<SpillFile>(::open("/dev/full", O_RDWR | O_CLOEXEC));
  EXPECT_EQ(file->Write("bytes"), nullptr);
  EXPECT_EQ(file->used_bytes(), 0U);
}

TEST(SpillFileTest, AMissingDirectoryIsNamed) {
  const std::string directory = testing::TempDir() + "no-such-directory";
  EXPECT_NE(SpillFile::Open(directory).status().message().find(directory), std::string::npos);
}

}  // namespace
}  // namespace metastore
