// What a power loss may do to the last write of a segment, and what only damage can.
#include "wal/log_segment.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "base/algorithms/crc32c.h"
#include "base/coding.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

constexpr uint32_t kSegment = 7;

// A file in memory.
class SegmentImage {
 public:
  explicit SegmentImage(std::string bytes = {}) : bytes_(std::move(bytes)) {}
  // Writes one item; returns the sector behind it.
  uint32_t Write(std::string_view content, uint32_t segment = kSegment) {
    writer_.Begin(segment, end_, [this](uint64_t offset, std::string_view bytes) {
      if (bytes_.size() < offset + bytes.size()) bytes_.resize(offset + bytes.size());
      bytes_.replace(offset, bytes.size(), bytes);
      largest_ = std::max(largest_, bytes.size());
      return Status::Ok();
    });
    writer_.PutItem('x', content);
    end_ = *writer_.Finish([](uint64_t end) { return end; });
    return end_;
  }
  const std::string& bytes() const { return bytes_; }
  size_t largest() const { return largest_; }

 private:
  SectorWriter writer_;
  std::string bytes_;
  uint32_t end_ = 0;
  size_t largest_ = 0;
};

// As left by an earlier life of the file, or never written.
std::string Before(bool recycled, size_t sectors) {
  if (!recycled) return std::string(sectors * kSectorBytes, '\0');
  SegmentImage old;
  while (old.bytes().size() < sectors * kSectorBytes) old.Write(std::string(300, 'o'), 6);
  return old.bytes();
}

std::vector<std::string> Contents(const std::string& bytes, const SegmentExtent& extent) {
  std::vector<std::string> contents;
  SegmentItems items(bytes, extent.end);
  LogItem item;
  while (items.Next(&item)) contents.push_back(items.Content(item));
  return contents;
}

TEST(LogSegmentTest, TheBytesOfASectorAreFixed) {
  SegmentImage image;
  EXPECT_EQ(image.Write("ab"), 1u);
  std::string rest = std::string("\7\0\0\0\0\0\0\0x\2ab", 12);
  rest.resize(kSectorBytes - 4);
  const uint32_t crc = Crc32c(rest);
  EXPECT_EQ(image.bytes(), std::string(reinterpret_cast<const char*>(&crc), 4) + rest);
}

TEST(LogSegmentTest, ItemsOfAllLengthsAreReadBack) {
  SegmentImage image;
  std::vector<std::string> expected;
  for (size_t size : {0, 1, 490, 496, 497, 498, 499, 500, 501, 997, 998, 5000, 300'000, 3}) {
    expected.emplace_back(size, static_cast<char>('a' + size % 26));
    image.Write(expected.back());
  }
  const SegmentExtent extent = ExamineSegment(image.bytes(), kSegment);
  EXPECT_FALSE(extent.damage);
  EXPECT_EQ(extent.end, image.bytes().size() / kSectorBytes);
  EXPECT_EQ(extent.last, extent.end - 1);
  EXPECT_EQ(extent.remains, extent.end);
  EXPECT_EQ(Contents(image.bytes(), extent), expected);
  EXPECT_LE(image.largest(), 256u << 10);
}

TEST(LogSegmentTest, WhicheverSectorsOfTheLastWriteArriveItIsWholeOrCut) {
  for (bool recycled : {false, true}) {
    const std::string before = Before(recycled, 16);
    SegmentImage image(before);
    image.Write("head");
    const uint32_t begin = image.Write(std::string(1200, 'b'));
    const std::string without = image.bytes();
    const uint32_t end = image.Write(std::string(3900, 'c'));
    const uint32_t sectors = end - begin;
    ASSERT_EQ(sectors, 8u);
    for (uint32_t arrived = 0; arrived < 1u << sectors; ++arrived) {
      std::string bytes = without;
      uint32_t behind = begin;
      for (uint32_t i = 0; i < sectors; ++i) {
        if ((arrived >> i & 1) == 0) continue;
        const size_t at = (begin + i) * kSectorBytes;
        bytes.replace(at, kSectorBytes, image.bytes(), at, kSectorBytes);
        behind = begin + i + 1;
      }
      const SegmentExtent extent = ExamineSegment(bytes, kSegment);
      ASSERT_FALSE(extent.damage) << arrived;
      const bool whole = arrived == (1u << sectors) - 1;
      EXPECT_EQ(extent.end, whole ? end : begin) << arrived;
      EXPECT_EQ(extent.last, whole ? begin : 1) << arrived;
      EXPECT_EQ(extent.remains, behind) << arrived;
    }
  }
}

// The write after it was begun when this one was durable.
TEST(LogSegmentTest, AWriteOfWhichAnythingIsLostBeforeAnotherIsDamage) {
  for (bool recycled : {false, true}) {
    const std::string before = Before(recycled, 16);
    SegmentImage image(before);
    const uint32_t begin = image.Write("head"), end = image.Write(std::string(1900, 'b'));
    image.Write("c");
    for (uint32_t lost = 1; lost < 1u << (end - begin); ++lost) {
      std::string bytes = image.bytes();
      for (uint32_t i = 0; i < end - begin; ++i) {
        const size_t at = (begin + i) * kSectorBytes;
        if (lost >> i & 1) bytes.replace(at, kSectorBytes, before, at, kSectorBytes);
      }
      EXPECT_EQ(ExamineSegment(bytes, kSegment).damage, begin * kSectorBytes) << lost;
    }
  }
}

TEST(LogSegmentTest, EveryFlippedBitIsDamage) {
  for (bool recycled : {false, true}) {
    SegmentImage image(Before(recycled, 8));
    image.Write("head");
    image.Write(std::string(700, 'b'));
    image.Write(std::string(600, 'c'));
    std::string bytes = image.bytes();
    for (size_t bit = 0; bit < bytes.size() * 8; ++bit) {
      char& byte = bytes[bit / 8];
      byte = static_cast<char>(byte ^ 1 << bit % 8);
      EXPECT_EQ(ExamineSegment(bytes, kSegment).damage, bit / 8 / kSectorBytes * kSectorBytes)
          << "bit " << bit;
      byte = static_cast<char>(byte ^ 1 << bit % 8);
    }
  }
}

TEST(LogSegmentTest, AFileThatEndsWithinASectorIsOneWhoseGrowthWasCutShort) {
  SegmentImage image;
  image.Write("head");
  image.Write(std::string(700, 'b'));
  for (size_t size = 0; size < image.bytes().size(); ++size) {
    const SegmentExtent extent = ExamineSegment(image.bytes().substr(0, size), kSegment);
    EXPECT_FALSE(extent.damage);
    EXPECT_EQ(extent.end, size < kSectorBytes ? 0u : 1u);
  }
}

TEST(VerifySectorsTest, FindsDamagedAndLostSectorsButAcceptsAReusedOrGrowingFile) {
  const ScratchDirectory scratch;
  const std::string path = scratch / "segment";
  const auto verify = [&](const std::string& bytes, const ReadRules& rules = {}) {
    WriteWhole(path, bytes);
    return VerifySectors(path, kSegment, rules).code();
  };
  for (const bool recycled : {false, true}) {
    const std::string before = Before(recycled, 1200);
    SegmentImage image(before);
    const size_t end = image.Write(std::string(400'000, 'x')) * kSectorBytes;
    EXPECT_EQ(verify(image.bytes()), Code::kOk);
    for (const size_t at : {size_t{0}, end - 1, end, before.size() - 1}) {
      std::string flipped = image.bytes();
      flipped[at] ^= 1;
      EXPECT_EQ(verify(flipped), Code::kCorruption) << at;
    }
    std::string lost = image.bytes();
    lost.replace(kSectorBytes, kSectorBytes, before, kSectorBytes, kSectorBytes);
    EXPECT_EQ(verify(lost), Code::kCorruption);

    int reads = 0;
    const auto write_after_the_first_read = [&](uint64_t /*bytes*/) {
      if (++reads == 2) WriteWhole(path, image.bytes());
      return Status::Ok();
    };
    EXPECT_EQ(verify(before, {.pace = write_after_the_first_read}), Code::kOk);
  }
}

}  // namespace
}  // namespace metastore::engine
