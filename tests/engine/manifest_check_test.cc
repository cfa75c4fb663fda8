#include "engine/manifest_check.h"

#include <gtest/gtest.h>

#include <string>

#include "base/algorithms/crc32c.h"

namespace metastore::engine {
namespace {

std::string Record(char type, const std::string& bytes) {
  uint32_t crc = Crc32c(std::string(1, type) + bytes);
  uint32_t masked = (crc >> 15 | crc << 17) + 0xa282ead8;
  std::string record(reinterpret_cast<const char*>(&masked), 4);
  record.push_back(static_cast<char>(bytes.size() & 0xff));
  record.push_back(static_cast<char>(bytes.size() >> 8));
  record.push_back(type);
  return record + bytes;
}

TEST(ManifestCheckTest, WholeRecordsOverSeveralBlocksEndAtTheEnd) {
  std::string manifest = Record(1, std::string(30'000, 'a'));
  manifest += Record(2, std::string(32'768 - manifest.size() - 7 - 3, 'b'));
  manifest += std::string(3, '\0');  // filling
  ASSERT_EQ(manifest.size(), 32'768u);
  manifest += Record(4, "c");
  ManifestExtent extent = ExamineManifest(manifest);
  EXPECT_EQ(extent.end, manifest.size());
  EXPECT_FALSE(extent.damaged);
  EXPECT_FALSE(ExamineManifest("").damaged);
}

TEST(ManifestCheckTest, ACutRecordAtTheEndIsATornTail) {
  std::string good = Record(1, "one") + Record(1, "two");
  std::string last = Record(1, "three");
  for (size_t kept = 0; kept < last.size(); ++kept) {
    ManifestExtent extent = ExamineManifest(good + last.substr(0, kept));
    EXPECT_EQ(extent.end, good.size());
    EXPECT_FALSE(extent.damaged) << kept;
  }
}

TEST(ManifestCheckTest, ABadRecordBeforeAGoodOneIsDamageWhateverBitIsWrong) {
  std::string one = Record(1, "one"), manifest = one + Record(1, "two") + Record(1, "three");
  for (size_t bit = 0; bit < Record(1, "two").size() * 8; ++bit) {
    std::string bad = manifest;
    bad[one.size() + bit / 8] = static_cast<char>(bad[one.size() + bit / 8] ^ 1 << bit % 8);
    ManifestExtent extent = ExamineManifest(bad);
    EXPECT_EQ(extent.end, one.size());
    EXPECT_TRUE(extent.damaged) << "bit " << bit;
  }
}

// Nothing follows the last record, so only its own checksum can tell.
TEST(ManifestCheckTest, AWrongLengthOfTheLastRecordIsDamageAndNoTornTail) {
  std::string one = Record(1, "one"), manifest = one + Record(1, "two");
  for (size_t bit = 0; bit < 16; ++bit) {
    std::string bad = manifest;
    char& byte = bad[one.size() + 4 + bit / 8];
    byte = static_cast<char>(byte ^ 1 << bit % 8);
    EXPECT_TRUE(ExamineManifest(bad).damaged) << "bit " << bit;
  }
}

}  // namespace
}  // namespace metastore::engine
