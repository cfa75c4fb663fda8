// Parts on other volumes, and procedures that are interrupted.
#include "disk/volumes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "disk/data_directory.h"
#include "disk/file.h"
#include "disk/layout.h"
#include "disk/restore_mark.h"
#include "tests/support/scratch.h"

namespace metastore::engine {
namespace {

namespace fs = std::filesystem;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class VolumesTest : public ::testing::Test {
 protected:
  VolumesTest() { fs::create_directories(data_); }
  void Put(const std::string& name, const std::string& text = "") {
    fs::create_directories(fs::path(scratch_ / name).parent_path());
    std::ofstream(scratch_ / name) << text;
  }
  void Link(const std::string& part, const std::string& volume) {
    fs::create_directories(scratch_ / volume + "/lost+found");
    fs::create_symlink(scratch_ / volume, data_ + "/" + part);
  }
  std::vector<std::string> Names(const std::string& name) {
    return *ListDirectory(scratch_ / name);
  }

  ScratchDirectory scratch_;
  const std::string data_ = scratch_ / "data";
};

TEST_F(VolumesTest, WhatIsRenamedIntoTheStateIsStoredOnItsVolume) {
  EXPECT_EQ(PathOf(data_, Part::kSnapshotIn), data_ + "/snapshot/in");
  Link("db", "fast");
  EXPECT_EQ(PathOf(data_, Part::kSnapshotIn), data_ + "/db/snapshot/in");
  EXPECT_EQ(PathOf(data_, Part::kScrubScratch), data_ + "/db/scrub.tmp");
  EXPECT_EQ(PathOf(data_, Part::kSave), data_ + "/backup");
}

TEST_F(VolumesTest, ALinkedPartIsEmptiedAndItsLinkStays) {
  Link("db", "fast");
  Put("fast/CURRENT");
  Put("fast/000001/000004.sst");
  EXPECT_FALSE(*IsVacant(data_, Part::kState));

  ASSERT_TRUE(RemoveParts(data_, kUnused).ok());

  EXPECT_TRUE(fs::is_symlink(data_ + "/db"));
  EXPECT_THAT(Names("fast"), ElementsAre("lost+found"));
  EXPECT_TRUE(*IsVacant(data_, Part::kState));
}

TEST_F(VolumesTest, FilesAreSetAsideOnTheirOwnVolumeAlsoByASecondAttempt) {
  Link("raft", "log");
  Put("log/000001.log");
  Put("log/notes");
  Put("data/db/CURRENT");
  Put("data/IDENTITY");

  for (int attempt = 0; attempt < 2; ++attempt) {
    ASSERT_TRUE(SetAside(data_, 17).ok());
    EXPECT_THAT(Names("data"), ElementsAre("damaged-17", "raft"));
    EXPECT_THAT(Names("data/damaged-17"), ElementsAre("IDENTITY", "db", "raft"));
    EXPECT_THAT(Names("log"), ElementsAre("damaged-17", "lost+found", "notes"));
    EXPECT_THAT(Names("log/damaged-17"), ElementsAre("000001.log"));
  }
}

TEST_F(VolumesTest, AMissingVolumeIsNotTakenForLostData) {
  fs::create_symlink(scratch_ / "unmounted/raft", data_ + "/raft");
  EXPECT_THAT(CheckVolumes(data_).message(), HasSubstr(data_ + "/raft is not mounted"));

  // The bare mount point of a part that had a volume at the last start.
  fs::remove(data_ + "/raft");
  fs::create_directory(data_ + "/raft");
  EXPECT_TRUE(CheckVolumes(data_).ok());
  Put("data/VOLUMES", "01\n");
  EXPECT_EQ(CheckVolumes(data_).code(), Code::kIoError);

  // Old files below it would be served as if they were current.
  Put("data/raft/000001.log");
  ASSERT_TRUE(RecordVolumes(data_).ok());
  EXPECT_THAT(CheckVolumes(data_).message(), HasSubstr("delete " + data_ + "/VOLUMES"));
  EXPECT_THAT(DataDirectory::OpenStopped(data_).status().message(), HasSubstr("not mounted"));

  fs::remove(data_ + "/VOLUMES");
  EXPECT_TRUE(CheckVolumes(data_).ok());
}

TEST_F(VolumesTest, TheStateAndTheLogCannotShareAFolder) {
  Link("db", "one");
  Link("raft", "one");
  EXPECT_EQ(CheckVolumes(data_).code(), Code::kInvalidArgument);
}

TEST_F(VolumesTest, AnInterruptedRestoreIsNoDataAndTheNextOneDiscardsIt) {
  Put("data/RESTORING");
  Put("data/IDENTITY", EncodeIdentity({"c", 1, 2, 3}));
  Put("data/db/CURRENT");
  Put("data/shard-1/db/CURRENT");
  EXPECT_THAT(DataDirectory::Peek(data_).status().message(), HasSubstr("repeat the restore"));
  EXPECT_FALSE(DataDirectory::OpenStopped(data_).ok());
  EXPECT_FALSE(CheckNotRestoring(data_ + "/shard-1").ok());

  const Status restored = RestoreUnderMark(data_, [this] {
    EXPECT_THAT(Names("data"), ElementsAre("RESTORING"));
    EXPECT_EQ(RestoreUnderMark(data_, Status::Ok).code(), Code::kUnavailable);
    Put("data/db/CURRENT");
    return Status::Ok();
  });

  EXPECT_TRUE(restored.ok()) << restored.message();
  EXPECT_THAT(Names("data"), ElementsAre("db"));
}

TEST_F(VolumesTest, DataThatWasPutBesideAnOldMarkIsKept) {
  Put("data/RESTORING");
  Put("data/db/CURRENT");
  for (const std::string node : {"data/", "data/shard-1/"}) {
    Put(node + "SCRUB");
    const std::string before = Listing(scratch_.path());
    EXPECT_THAT(RestoreUnderMark(data_, Status::Ok).message(), HasSubstr("nothing is deleted"));
    EXPECT_EQ(Listing(scratch_.path()), before);
    fs::remove(scratch_ / node + "SCRUB");
  }
}

TEST_F(VolumesTest, AShardIsNotRestoredBehindALink) {
  Link("shard-0", "elsewhere");
  EXPECT_THAT(RestoreUnderMark(data_, Status::Ok).message(), HasSubstr("is not empty"));
}

TEST_F(VolumesTest, ARestoreNeitherMarksNorChangesOlderData) {
  Link("db", "fast");
  Put("fast/CURRENT");
  const std::string before = Listing(scratch_.path());
  EXPECT_THAT(RestoreUnderMark(data_, Status::Ok).message(), HasSubstr("is not empty"));
  EXPECT_EQ(Listing(scratch_.path()), before);
}

}  // namespace
}  // namespace metastore::engine
