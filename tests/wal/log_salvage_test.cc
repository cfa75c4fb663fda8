// A damaged log either loses nothing but entries that the flushed state covers, or is refused.
#include <gtest/gtest.h>

#include <filesystem>
#include <map>
#include <sstream>
#include <string>

#include "base/random.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "wal/log_files.h"
#include "wal/log_store.h"

namespace metastore::engine {
namespace {

class LogSalvageTest : public testing::Test {
 protected:
  static constexpr uint64_t kSegmentBytes = 16 << 10;

  void SetUp() override { ASSERT_TRUE(Open({}).ok()); }

  Status Open(const std::optional<raft::SnapshotMetadata>& flushed) {
    log_.reset();
    auto opened = LogStore::Open(
        {.directory = scratch_.path(), .segment_bytes = kSegmentBytes, .flushed = flushed});
    if (opened.ok()) log_ = std::move(*opened);
    return opened.status();
  }
  static std::string Marker(raft::Index index) { return "<entry " + std::to_string(index) + ">"; }
  void Append(raft::Index index, size_t bytes = 100) {
    const auto data = std::make_shared<const std::string>(Marker(index) + std::string(bytes, 'x'));
    CHECK_OK(log_->Append({hard_, {{hard_.term, index, raft::EntryType::kNormal, data}}, {}}));
  }
  void AppendCommitted(int count) {
    for (int i = 0; i < count; ++i) Append((hard_.commit_index = log_->last_index()) + 1);
  }
  raft::SnapshotMetadata StateAt(raft::Index index) const {
    return {index, *log_->TermAt(index), members_};
  }
  std::map<std::string, std::string> Files() const {
    std::map<std::string, std::string> files;
    for (const auto& file : std::filesystem::directory_iterator(scratch_ / "raft")) {
      files[file.path()] = ReadWhole(file.path());
    }
    return files;
  }
  // Returns the file.
  std::string Flip(const std::string& text) const {
    for (auto [path, bytes] : Files()) {
      const size_t at = bytes.find(text);
      if (at == std::string::npos) continue;
      bytes[at] ^= 1;
      WriteWhole(path, bytes);
      return path;
    }
    ADD_FAILURE() << "no file holds " << text;
    return "";
  }

  void TakeRandomStep(Random& random) {
    const raft::Index last = log_->last_index();
    const raft::Index uncommitted = last - hard_.commit_index;
    switch (random.Uniform(12)) {
      case 0:  // a new leader replaces a part of the log
        ++hard_.term;
        return Append(last + 1 - random.Uniform(uncommitted + 1));
      case 1:
        hard_ = {hard_.term + 1, 1 + random.Uniform(3), hard_.commit_index};
        CHECK_OK(log_->Append({hard_, {}, {}}));
        return;
      case 2:
        CHECK_OK(log_->PutRecord("promise", std::to_string(random.Next())));
        return;
      case 3:
        flushed_ = hard_.commit_index;
        CHECK_OK(log_->Maintain(/*has_flushed=*/!random.OneIn(3)));
        return;
      case 4:
        if (random.OneIn(4)) CHECK_OK(log_->Compact({*log_->TermAt(flushed_), flushed_}, members_));
        return;
      default:
        hard_.commit_index += random.Uniform(uncommitted + 1);
        return Append(last + 1, random.Uniform(1500));
    }
  }

  // Everything that the node may have promised, beyond the flushed state.
  std::string Promises(const LogFiles& log) const {
    std::ostringstream out;
    out << log.hard_state.term << " " << log.hard_state.voted_for << " " << log.last;
    for (const auto& [name, value] : log.records) out << " " << name << "=" << value;
    for (raft::Index index = flushed_ + 1; index <= log.last; ++index) {
      const EntryPlace& place = log.entries.PlaceOf(index);
      out << " " << log.entries.At(index).term << "@" << place.segment << ":" << place.at;
    }
    return out.str();
  }

  const raft::Membership members_ = {{1, 2, 3}, {}, {}};
  ScratchDirectory scratch_;
  std::unique_ptr<LogStore> log_;
  raft::HardState hard_ = {.term = 1};
  raft::Index flushed_ = 0;
};

TEST_F(LogSalvageTest, NoDamageAnywhereChangesWhatTheNodeHasPromised) {
  Random random(test::Seed());
  int salvaged = 0, refused = 0;
  for (int round = 0; round < 12; ++round) {
    for (int step = 0; step < 15; ++step) TakeRandomStep(random);
    const std::string promises = Promises(*ReadLogFiles(scratch_ / "raft"));
    const auto files = Files();
    for (const auto& [path, bytes] : files) {
      for (size_t at = 0; at < bytes.size(); at += kSectorBytes) {
        std::string harmed = bytes;
        const size_t size = std::min<size_t>(random.OneIn(2) ? 1 : 4096, bytes.size() - at);
        for (size_t i = at; i < at + size; ++i) harmed[i] ^= 0x55;
        // The length of the newest file is the business of log_size.h.
        if (path != files.rbegin()->first && random.OneIn(4)) harmed.resize(at);
        WriteWhole(path, harmed);
        const Result<LogFiles> log = ReadLogFiles(scratch_ / "raft", StateAt(flushed_));
        ++(log.ok() ? salvaged : refused);
        ASSERT_EQ(log.ok() ? Promises(*log) : promises, promises) << path << " at " << at;
      }
      WriteWhole(path, bytes);
    }
  }
  EXPECT_GT(salvaged, 0);
  EXPECT_GT(refused, 0);
}

TEST_F(LogSalvageTest, ExactlyTheFlushedEntriesMayBeLost) {
  AppendCommitted(80);
  ASSERT_TRUE(log_->Maintain(/*has_flushed=*/true).ok());
  const auto files = Files();
  for (raft::Index index = 1; index <= 80; ++index) {
    const std::string path = Flip(Marker(index));
    EXPECT_TRUE(ReadLogFiles(scratch_ / "raft", StateAt(index)).ok()) << index;
    EXPECT_FALSE(ReadLogFiles(scratch_ / "raft", StateAt(index - 1)).ok()) << index;
    WriteWhole(path, files.at(path));
  }
}

TEST_F(LogSalvageTest, ATruncatedFileDoesNotBringBackAReplacedEntry) {
  AppendCommitted(3);
  const uint64_t size = ReadLogFiles(scratch_ / "raft")->extent.end * kSectorBytes;
  ++hard_.term;
  Append(3, kSegmentBytes);
  Append(4);
  const raft::SnapshotMetadata state = StateAt(2);
  std::filesystem::resize_file(Files().begin()->first, size);
  EXPECT_EQ(Open({}).code(), Code::kCorruption);
  EXPECT_EQ(Open(state).code(), Code::kCorruption);
}

TEST_F(LogSalvageTest, ALostWriteThatNoHeadRepeatsIsRefused) {
  AppendCommitted(3);
  ASSERT_TRUE(log_->PutRecord("promise", "<a long one>").ok());
  AppendCommitted(3);
  Flip("<a long one>");
  EXPECT_EQ(Open(StateAt(6)).code(), Code::kCorruption);
}

TEST_F(LogSalvageTest, EntriesThatAnInstalledSnapshotReplacesAreNotKept) {
  for (raft::Index index = 1; index <= 6; ++index) Append(index);
  ASSERT_TRUE(log_->Append({raft::HardState{.term = 2}, {}, {}}).ok());
  ASSERT_TRUE(log_->Maintain(/*has_flushed=*/true).ok());
  Flip(Marker(4));
  EXPECT_EQ(Open(raft::SnapshotMetadata{4, 2, members_}).code(), Code::kCorruption);
}

TEST_F(LogSalvageTest, AStateBeyondTheEndOfTheLogCoversAllOfIt) {
  AppendCommitted(10);
  ASSERT_TRUE(log_->Maintain(/*has_flushed=*/true).ok());
  Flip(Marker(3));
  ASSERT_TRUE(Open(raft::SnapshotMetadata{15, 1, members_}).ok());
  AppendCommitted(1);
  ASSERT_TRUE(Open({}).ok());
  EXPECT_EQ(log_->start().index, 15U);
  EXPECT_EQ(log_->last_index(), 16U);
}

TEST_F(LogSalvageTest, TheDamagedFileStaysThroughRestartsUntilItsEntriesAreCut) {
  AppendCommitted(10);
  ASSERT_TRUE(log_->Maintain(/*has_flushed=*/true).ok());
  const std::string damaged = Flip(Marker(3));
  const raft::SnapshotMetadata state = StateAt(5);
  for (const raft::Index last : {10, 12}) {
    ASSERT_EQ(Open({}).code(), Code::kCorruption);
    ASSERT_TRUE(Open(state).ok());
    EXPECT_EQ(log_->Read(6, last + 1, SIZE_MAX)->size(), last - 5);
    AppendCommitted(2);
    EXPECT_EQ(log_->DamagedThrough(), last);
  }
  ASSERT_TRUE(log_->Compact({1, 12}, members_).ok());
  EXPECT_FALSE(std::filesystem::exists(damaged));
  ASSERT_TRUE(Open({}).ok());
  EXPECT_EQ(log_->last_index(), 14U);
}

TEST_F(LogSalvageTest, AReadEndsBeforeTheDamagedEntry) {
  AppendCommitted(10);
  Flip(Marker(4));
  EXPECT_EQ(log_->Read(1, 11, SIZE_MAX)->size(), 3U);
  EXPECT_EQ(log_->Read(4, 11, SIZE_MAX).code(), Code::kCorruption);
  EXPECT_EQ(log_->DamagedThrough(), 10U);
}

TEST_F(LogSalvageTest, ARunningLogOutlivesTheDeletionOfAllItsFiles) {
  AppendCommitted(80);
  ASSERT_TRUE(log_->Compact({1, 40}, members_).ok());
  for (const auto& [path, bytes] : Files()) std::filesystem::remove(path);
  ASSERT_TRUE(log_->Maintain(/*has_flushed=*/false).ok());
  AppendCommitted(2);
  ASSERT_EQ(log_->DamagedThrough(), 80U);
  ASSERT_TRUE(log_->Compact({1, 80}, members_).ok());
  ASSERT_TRUE(Open({}).ok());
  EXPECT_EQ(log_->last_index(), 82U);
  EXPECT_EQ(log_->hard_state(), hard_);
}

}  // namespace
}  // namespace metastore::engine
