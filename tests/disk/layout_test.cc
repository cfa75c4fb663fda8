#include "disk/layout.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "disk/data_directory.h"
#include "disk/file.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

namespace fs = std::filesystem;
using ::testing::HasSubstr;

class LayoutTest : public ::testing::Test {
 protected:
  void Put(const std::string& name, const std::string& text = "somebody's work\n") {
    fs::create_directories(fs::path(scratch_ / name).parent_path());
    std::ofstream(scratch_ / name) << text;
  }
  bool Has(const std::string& name) { return fs::exists(fs::symlink_status(scratch_ / name)); }

  ScratchDirectory scratch_;
  const std::string& directory_ = scratch_.path();
};

TEST_F(LayoutTest, APatternMatchesOnlyAWholeName) {
  EXPECT_TRUE(MatchesName("LOG #.sst", "000012.sst"));
  EXPECT_TRUE(MatchesName("%%#-?", "1234-x"));
  for (const char* name : {"", ".sst", "12.sst.bak", "a12.sst", "12a.sst", "LOG #.sst"}) {
    EXPECT_FALSE(MatchesName("LOG #.sst", name)) << name;
  }
  EXPECT_FALSE(MatchesName("%%#-?", "12-x"));
}

TEST_F(LayoutTest, NoPartRemovesOrOverwritesAForeignFileFolderOrLink) {
  Put("target/CURRENT");
  for (int row = 0; row <= static_cast<int>(Part::kFormerFiles); ++row) {
    const auto part = static_cast<Part>(row);
    const std::string name(NameOf(part));
    for (const std::string kind : {"file", "folder", "link"}) {
      SCOPED_TRACE(name + " " + kind);
      Put(kind == "folder" ? name + "/notes" : name);
      if (kind == "link") {
        fs::remove(scratch_ / name);
        fs::create_symlink(scratch_ / "target", scratch_ / name);
      }
      const std::string before = Listing(directory_);

      TidyDirectory(directory_);
      // A link at these stands for another volume.
      const bool is_followed = kind == "link" && (part == Part::kState || part == Part::kLog);
      EXPECT_TRUE(is_followed || RemoveParts(directory_, kRestore).ok());
      EXPECT_THAT(RemoveOwn(directory_, part).message(), HasSubstr(scratch_ / name));
      EXPECT_EQ(WriteOwn(directory_, part, "1\n").code(), Code::kAlreadyExists);

      EXPECT_TRUE(Has(name));
      EXPECT_EQ(Listing(directory_), before);
      fs::remove_all(scratch_ / name);
    }
  }
}

TEST_F(LayoutTest, ASharedFolderLosesOnlyOurEntries) {
  Put("repair/db/000001/000004.sst");
  Put("repair/db/000001/000004.sst.bak");
  Put("repair/db/CURRENT");
  Put("scrub.tmp/db/MANIFEST-000005");

  TidyDirectory(directory_);

  EXPECT_TRUE(Has("repair/db/000001/000004.sst.bak"));
  EXPECT_FALSE(Has("repair/db/000001/000004.sst"));
  EXPECT_FALSE(Has("repair/db/CURRENT"));
  EXPECT_FALSE(Has("scrub.tmp"));
}

TEST_F(LayoutTest, AFileWithAFlippedBitOrWithoutItsEndIsStillOurs) {
  const std::string digest(64, 'a');
  for (const auto& [part, text] : std::vector<std::pair<Part, std::string>>{
           {Part::kScrub, "1800000000 1799999000 0 0 0\n"},
           {Part::kRepairs, "1800000000\n"},
           {Part::kRevoked, digest + "\n"},
           {Part::kDeclaredUsers, "?crc32c 0123abcd\n!" + digest + " worker\n"},
           {Part::kLogSize, std::string("\0\0\0\1\0\0\0\0\0\x10\0\0wxyz", 16)},
           {Part::kBackupMark, EncodeIdentity({"c", 1, 2, 3})}}) {
    for (size_t bit = 0; bit < 8 * text.size(); ++bit) {
      std::string flipped = text;
      flipped[bit / 8] = static_cast<char>(text[bit / 8] ^ (1 << bit % 8));
      for (const std::string& damaged : {flipped, text.substr(0, bit / 8)}) {
        Put(std::string(NameOf(part)), damaged);
        ASSERT_TRUE(HasOwn(directory_, part)) << NameOf(part) << " " << bit;
      }
    }
  }
}

TEST_F(LayoutTest, AWriteReplacesItsOwnDraftAndAvoidsAForeignOne) {
  Put("SCRUB.tmp", "17");
  Put("REPAIRS.tmp");

  ASSERT_TRUE(WriteOwn(directory_, Part::kScrub, "1\n").ok());
  ASSERT_TRUE(WriteOwn(directory_, Part::kRepairs, "2\n").ok());

  EXPECT_THAT(*ListDirectory(directory_), testing::ElementsAre("REPAIRS", "REPAIRS.tmp", "SCRUB"));
  EXPECT_EQ(*ReadSmallFile(scratch_ / "REPAIRS.tmp", 100), "somebody's work\n");
}

}  // namespace
}  // namespace metastore::engine
