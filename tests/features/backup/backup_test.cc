// The formats, the repository and the node's jobs. tests/features/backup_test.py covers the
// subcommands against running clusters.
#include <gtest/gtest.h>

#include <filesystem>
#include <map>

#include "base/random.h"
#include "disk/file.h"
#include "features/backup/cli/backup_listing.h"
#include "features/backup/cli/replay.h"
#include "features/backup/node/catalog.h"
#include "features/backup/node/checkpoint.h"
#include "features/backup/node/log_cursor.h"
#include "features/backup/node/scheduler.h"
#include "machine/proposal.h"
#include "tests/support/fake_clock.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::backup {
namespace {

using engine::FilesEndingIn;
using Files = std::map<std::string, std::string>;

ByteSource SourceOf(std::string bytes) {
  return [bytes = std::move(bytes), at = size_t{0}]() mutable {
    const std::string_view piece = std::string_view(bytes).substr(at, 7);
    at += piece.size();
    return piece;
  };
}

Backup BackupOf(const Files& files, raft::Index index = 1, uint64_t modified_ns = 0) {
  Manifest manifest;
  manifest.identity = {"c", 1, 2, 3};
  manifest.index = index;
  for (const auto& [name, bytes] : files)
    manifest.files.push_back({name, bytes.size(), modified_ns});
  return {"test", manifest,
          [files](const Manifest::File& file) { return SourceOf(files.at(file.name)); }};
}

std::string ArchiveOf(const Files& files) {
  ArchiveWriter writer(BackupOf(files));
  std::string bytes;
  for (std::string piece; !(piece = *writer.Next()).empty();) bytes += piece;
  return bytes;
}

Status VerifyArchive(const std::string& bytes) {
  const Result<Backup> backup = OpenArchive("a", SourceOf(bytes));
  return backup.ok() ? Verify(*backup) : backup.status();
}

raft::Entry EntryAt(raft::Index index, raft::Term term = 1) {
  return {term, index, raft::EntryType::kNormal,
          std::make_shared<std::string>(std::to_string(index))};
}

TEST(ArchiveTest, UnpacksToTheSameFiles) {
  const Files files = {{"1.sst", "longer than one frame"}, {"2.log", ""}, {"3.blob", "b"}};
  const engine::ScratchDirectory directory;
  CHECK_OK(Unpack(*OpenArchive("a", SourceOf(ArchiveOf(files))), directory.path()));
  Files unpacked;
  const auto names = engine::ListDirectory(directory.path());
  for (const std::string& name : *names) unpacked[name] = engine::ReadWhole(directory / name);
  EXPECT_EQ(unpacked, files);
}

TEST(ArchiveTest, FormatIsStable) {
  const std::string golden = engine::ReadWhole("tests/fuzz/corpus/backup/archive");
  EXPECT_EQ(ArchiveOf({{"1.sst", "table data"}, {"CURRENT", ""}}), golden);
}

TEST(ArchiveTest, EveryFlippedBitAndEveryTruncationIsDetected) {
  const std::string whole = ArchiveOf({{"1.sst", "longer than one frame"}});
  ASSERT_TRUE(VerifyArchive(whole).ok());
  for (size_t bit = 0; bit < 8 * whole.size(); ++bit) {
    std::string damaged = whole;
    damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ 1 << bit % 8);
    EXPECT_FALSE(VerifyArchive(damaged).ok()) << bit;
  }
  for (size_t size = 0; size < whole.size(); ++size) {
    EXPECT_EQ(VerifyArchive(whole.substr(0, size)).message(),
              "a is truncated at offset " + std::to_string(size));
  }
  EXPECT_EQ(VerifyArchive(whole + "x").code(), Code::kCorruption);
}

TEST(ArchiveTest, SwappedFramesAreDetected) {
  ArchiveWriter writer(BackupOf({{"1.sst", "aaaaaaabbbbbbb"}}));
  const std::string parts[] = {*writer.Next(), *writer.Next(), *writer.Next(), *writer.Next()};
  EXPECT_TRUE(VerifyArchive(parts[0] + parts[1] + parts[2] + parts[3]).ok());
  EXPECT_FALSE(VerifyArchive(parts[0] + parts[2] + parts[1] + parts[3]).ok());
}

TEST(ArchiveTest, NamesThatLeaveTheDirectoryAreRefused) {
  for (const char* name : {"../x", "/x", "a/b", "..", "", "a\nb"}) {
    EXPECT_EQ(VerifyArchive(ArchiveOf({{name, "x"}})).code(), Code::kCorruption) << name;
  }
}

TEST(LogPointTest, ParsesPositionsAndTimes) {
  const std::pair<const char*, const char*> cases[] = {
      {"12", "12"},
      {"12.1", "12"},
      {"12.10", "12.10"},
      {"2026-01-02T03:04:05Z", "2026-01-02T03:04:05.000Z"},
      {"2026-01-02 03:04:05.6789+05:30", "2026-01-01T21:34:05.678Z"},
      {"2024-02-29T23:00:00-0100", "2024-03-01T00:00:00.000Z"},
      {"@1767323045.5", "2026-01-02T03:04:05.500Z"}};
  for (const auto& [text, shown] : cases) EXPECT_EQ(LogPoint::Parse(text)->ToString(), shown);
  for (const char* text :
       {"", "0", "1.0", "1.", "-1", "1x", "@", "@99999999999999999", "2026-01-02T03:04:05",
        "2026-02-30T00:00:00Z", "2026-00-10T00:00:00Z", "2026-01-02T24:00:00Z"}) {
    EXPECT_FALSE(LogPoint::Parse(text).ok()) << text;
  }
}

TEST(ReplayTest, AnEntryCanBeCutBeforeAnyCommand) {
  const auto entry_of = [](const std::vector<uint32_t>& batch_sizes) {
    std::string data;
    replica::BeginEntry(5, 6, &data);
    const std::string_view args[] = {"INCR", "k"};
    for (const uint32_t size : batch_sizes) {
      replica::BatchBuilder batch;
      while (batch.count() < size) batch.Add(replica::ItemKind::kWrite, 2, 0, args);
      data += replica::EncodeBatch({.node = 1, .count = size}, batch.Take());
    }
    return data;
  };
  raft::Entry entry;
  entry.data = std::make_shared<std::string>(entry_of({2, 0, 3}));
  EXPECT_EQ(KeepFirstCommands(entry, 1)->Data(), entry_of({1}));
  EXPECT_EQ(KeepFirstCommands(entry, 2)->Data(), entry_of({2, 0, 0}));
  EXPECT_EQ(KeepFirstCommands(entry, 4)->Data(), entry_of({2, 0, 2}));
  EXPECT_EQ(KeepFirstCommands(entry, 5).code(), Code::kInvalidArgument);
}

class RepositoryTest : public ::testing::Test {
 protected:
  // Returns the bytes copied.
  uint64_t Store(const Backup& backup) {
    uint64_t copied = 0;
    CHECK_OK(repository_.Store(backup, [&](uint64_t bytes) {
      copied += bytes;
      return Status::Ok();
    }));
    return copied;
  }
  std::string AddSegment(const std::string& node, raft::Index first, raft::Index last) {
    SegmentWriter writer(BackupOf({}).manifest.cluster_key(), first);
    while (writer.next() <= last) writer.Add(EntryAt(writer.next()));
    writer.End(std::nullopt);
    CHECK_OK(engine::CreateDirectories(root_ / node + "/log"));
    std::string path = root_ / node + "/log/" + Segment{first, last}.FileName();
    engine::WriteWhole(path, writer.Take());
    return path;
  }
  // The entries' data, with ! for an error.
  std::string ReadLog() {
    const Result<Catalog> catalog = Catalog::Open({root_.path()});
    LogCursor cursor(&*catalog, 1);
    std::string read;
    for (auto entry = cursor.Next(); entry.code() != Code::kNotFound; entry = cursor.Next()) {
      read += entry.ok() ? entry->Data() : "!";
    }
    return read;
  }
  void ExpectIntactBackups(size_t count) {
    const auto paths = repository_.Manifests();
    EXPECT_EQ(paths->size(), count);
    for (const std::string& path : *paths) EXPECT_EQ(Verify(*OpenStoredBackup(path)).message(), "");
  }

  engine::ScratchDirectory root_;
  Repository repository_{root_ / "node-1"};
};

TEST_F(RepositoryTest, CopiesOnlyNewAndMissingDataFiles) {
  EXPECT_EQ(Store(BackupOf({{"1.sst", "aaaa"}, {"2.blob", "bb"}, {"CURRENT", "1"}})), 7u);
  const Backup second = BackupOf({{"1.sst", "aaaa"}, {"2.blob", "bb"}, {"CURRENT", "2"}});
  EXPECT_EQ(Store(second), 1u);
  CHECK_OK(engine::RemoveTree(FilesEndingIn(root_.path(), ".blob").at(0)));
  EXPECT_EQ(Store(second), 3u);
  ExpectIntactBackups(3);
}

TEST_F(RepositoryTest, ADamagedFileIsCopiedAgainWhichRepairsOlderBackups) {
  const Backup backup = BackupOf({{"1.sst", "aaaa"}, {"2.blob", "bb"}});
  Store(backup);
  const std::string path = FilesEndingIn(root_.path(), ".sst").at(0);
  const std::function<void()> faults[] = {
      [&] { engine::FlipBit(path, 3, 0); }, [&] { std::filesystem::resize_file(path, 3); },
      [&] { std::filesystem::resize_file(path, 5); }, [&] { std::filesystem::remove(path); }};
  size_t backups = 1;
  for (const auto& fault : faults) {
    fault();
    std::string damaged;
    const Repository::Audit audit = {
        {}, [&](const Manifest::File& file, const Status&) { damaged += file.name; }};
    CHECK_OK(repository_.Store(
        backup, [](uint64_t) { return Status::Ok(); }, audit));
    EXPECT_EQ(damaged, "1.sst");
    ExpectIntactBackups(++backups);
  }
}

TEST_F(RepositoryTest, EveryReusedByteIsPacedAndACancelledReadIsNoDamage) {
  const Backup backup = BackupOf({{"1.sst", std::string(2 * kChunkBytes + 1, 'a')}});
  Store(backup);
  std::vector<uint64_t> reads;
  Repository::Audit audit = {[&](uint64_t bytes) {
                               reads.push_back(bytes);
                               return reads.size() <= 3 ? Status::Ok() : Status::IoError("stop");
                             },
                             [](const Manifest::File&, const Status&) { ADD_FAILURE(); }};
  const auto admit = [](uint64_t) { return Status::Ok(); };
  CHECK_OK(repository_.Store(backup, admit, audit));
  EXPECT_EQ(reads, (std::vector<uint64_t>{kChunkBytes, kChunkBytes, 1}));
  EXPECT_EQ(repository_.Store(backup, admit, audit).message(), "stop");
  ExpectIntactBackups(2);
}

TEST_F(RepositoryTest, ADamagedManifestMattersOnlyUntilALaterBackupIsStored) {
  for (const raft::Index index : {1u, 2u}) Store(BackupOf({}, index));
  engine::FlipBit(repository_.Manifests()->back(), 40, 0);
  EXPECT_EQ(Catalog::Open({root_.path()})->ChooseBackup({}).code(), Code::kCorruption);
  Store(BackupOf({}, 3));
  const Result<Catalog> catalog = Catalog::Open({root_.path()});
  EXPECT_EQ(catalog->ChooseBackup({})->manifest.index, 3u);
  EXPECT_EQ(catalog->ChooseBackup(LogPoint{.index = 3}).code(), Code::kCorruption);
}

TEST_F(RepositoryTest, AFileNumberThatRepeatsAfterASnapshotIsAnotherFile) {
  Store(BackupOf({{"1.sst", "old"}}, 1, /*modified_ns=*/1));
  EXPECT_EQ(Store(BackupOf({{"1.sst", "new"}}, 2, /*modified_ns=*/2)), 3u);
  ExpectIntactBackups(2);
}

TEST_F(RepositoryTest, AFailureAtAnyStepLeavesOnlyTheEarlierBackup) {
  Store(BackupOf({{"1.sst", "a"}}));
  const std::string before = engine::Listing(root_.path());
  const Backup next = BackupOf({{"2.sst", "longer than one piece"}, {"3.sst", "c"}});
  for (int steps = 0;; ++steps) {
    int left = steps;
    const auto admit = [&](uint64_t) { return left-- == 0 ? Status::IoError("x") : Status::Ok(); };
    if (repository_.Store(next, admit).ok()) break;
    CHECK_OK(repository_.Prune(1));
    EXPECT_EQ(engine::Listing(root_.path()), before) << steps;
  }
  ExpectIntactBackups(2);
}

TEST_F(RepositoryTest, PruneKeepsWhatTheRemainingBackupsNeed) {
  Store(BackupOf({{"1.sst", "a"}, {"2.sst", "b"}}, 1));
  Store(BackupOf({{"2.sst", "b"}}, 3));
  Store(BackupOf({{"3.sst", "c"}}, 9));
  for (const raft::Index first : {1u, 3u, 5u}) AddSegment("node-1", first, first + 1);
  CHECK_OK(repository_.Prune(2));
  ExpectIntactBackups(2);
  EXPECT_EQ(FilesEndingIn(root_.path(), ".sst").size(), 2u);
  EXPECT_EQ(ReadLog(), "!3456");
  CHECK_OK(repository_.Prune(1));
  EXPECT_EQ(ReadLog(), "!56");
}

TEST_F(RepositoryTest, ABurstOfBackupsDoesNotShortenTheRetention) {
  Backup backup = BackupOf({});
  const std::pair<int64_t, size_t> steps[] = {{0, 1}, {100, 2}, {101, 3}, {102, 4}, {202, 2}};
  for (const auto& [taken_ms, kept] : steps) {
    backup.manifest.taken_ms = taken_ms;
    Store(backup);
    CHECK_OK(repository_.Prune(2, /*interval_ms=*/100));
    ExpectIntactBackups(kept);
  }
}

TEST_F(RepositoryTest, OnlyFilesThatCannotBeReusedNeedSpace) {
  Store(BackupOf({{"1.sst", "aaaa"}, {"CURRENT", "1"}}));
  const Backup next = BackupOf({{"1.sst", "aaaa"}, {"2.sst", "bb"}, {"CURRENT", "2"}});
  EXPECT_EQ(repository_.SizesFor(next.manifest).to_copy, 3u);
  EXPECT_EQ(repository_.SizesFor(next.manifest, /*damaged=*/{"1.sst"}).to_copy, 7u);
  EXPECT_EQ(Store(next), 3u);
}

TEST_F(RepositoryTest, DropOldestStopsAtTheNewestIntactBackupAndItsLog) {
  for (const raft::Index index : {1u, 2u, 4u, 6u}) Store(BackupOf({}, index));
  for (const raft::Index first : {1u, 3u, 5u, 7u}) AddSegment("node-1", first, first + 1);
  engine::FlipBit(repository_.Manifests()->back(), 40, 0);
  EXPECT_TRUE(*repository_.DropOldest());
  EXPECT_EQ(ReadLog(), "!345678");
  for (int i = 0; i < 2; ++i) EXPECT_FALSE(*repository_.DropOldest());
  EXPECT_EQ(repository_.Newest()->index, 4u);
  EXPECT_EQ(ReadLog(), "!5678");
}

TEST_F(RepositoryTest, ADamagedManifestDoesNotDisplaceAGoodBackup) {
  Store(BackupOf({{"1.sst", "a"}}));
  Store(BackupOf({{"2.sst", "b"}}));
  engine::FlipBit(repository_.Manifests()->back(), 40, 0);
  CHECK_OK(repository_.Prune(1));
  EXPECT_TRUE(Verify(*OpenStoredBackup(repository_.Manifests()->front())).ok());
}

TEST_F(RepositoryTest, AnotherNodesSegmentsBridgeGapsAndDamage) {
  AddSegment("node-1", 1, 2);
  const std::string damaged = AddSegment("node-1", 5, 7);
  AddSegment("node-1", 8, 9);
  engine::FlipBit(damaged, engine::ReadWhole(damaged).size() - 1, 0);
  EXPECT_EQ(ReadLog(), "12!56!89");
  AddSegment("node-2", 2, 5);
  AddSegment("node-2", 6, 8);
  EXPECT_EQ(ReadLog(), "123456789");
}

TEST_F(RepositoryTest, AShorterCopyDoesNotHideDamageAtTheEndOfTheArchive) {
  const std::string damaged = AddSegment("node-1", 1, 6);
  engine::FlipBit(damaged, engine::ReadWhole(damaged).size() / 2, 0);
  AddSegment("node-2", 1, 4);
  EXPECT_EQ(ReadLog(), "1234!");
  AddSegment("node-2", 5, 5);
  EXPECT_EQ(ReadLog(), "12345!");
  AddSegment("node-2", 6, 6);
  EXPECT_EQ(ReadLog(), "123456");
}

TEST_F(RepositoryTest, WhateverIsDamagedTheLogIsReadToItsClaimedEndOrFails) {
  Random random(test::Seed());
  Store(BackupOf({}));
  for (int round = 0; round < 100; ++round) {
    raft::Index claimed = 0;
    for (const char* node : {"node-1", "node-2", "node-3"}) {
      std::filesystem::remove_all(root_ / node + "/log");
      AddSegment(node, 1, 1);
      const raft::Index end = 2 + random.Uniform(8);
      for (raft::Index first = 2, last = 0; first <= end; first = last + 1) {
        last = first + random.Uniform(end - first + 1);
        const uint64_t fault = random.Uniform(6);
        if (fault == 0) continue;
        const std::string path = AddSegment(node, first, last);
        claimed = std::max(claimed, last);
        const size_t offset = random.Uniform(engine::ReadWhole(path).size());
        if (fault == 1) engine::FlipBit(path, offset, 0);
        if (fault == 2) std::filesystem::resize_file(path, offset);
      }
    }
    const std::string whole = std::string("123456789").substr(0, std::max<size_t>(claimed, 1));
    const std::string read = ReadLog();
    ASSERT_TRUE(read == whole || read.find('!') != std::string::npos) << round << ": " << read;
    // The listing fails only for damage, and shows a gap exactly where reading fails.
    std::string listing;
    const Status listed = ListBackups(*Catalog::Open({root_.path()}),
                                      [&](const std::string& line) { listing += line + "\n"; });
    ASSERT_EQ(listing.find("\ngap ") == std::string::npos, read == whole) << listing;
    ASSERT_TRUE(listed.ok() || read != whole) << listing;
  }
}

class BackupJobsTest : public ::testing::Test {
 protected:
  void Log(raft::Index first, raft::Index last, raft::Term term = 1) {
    engine::LogWrite write;
    for (raft::Index i = first; i <= last; ++i) write.entries.push_back(EntryAt(i, term));
    CHECK_OK(log_->Append(write));
  }
  void Apply(raft::Index index, raft::Term term = 1) {
    engine::Txn& txn = engine_->txn();
    txn.Put(engine::Family::kSystem, engine::kEntrySettingsKey,
            engine::EncodeEntrySettings({.history_id = 7}));
    txn.Put(engine::Family::kSystem, engine::kAppliedKey, engine::EncodeApplied({index, term}));
    engine_->Commit();
  }
  size_t Backups() { return FilesEndingIn(root_.path(), ".manifest").size(); }

  engine::ScratchDirectory data_, root_;
  std::unique_ptr<engine::DataDirectory> directory_ =
      std::move(*engine::DataDirectory::Open(data_.path(), "c", 1));
  std::unique_ptr<engine::Engine> engine_ = std::move(*engine::Engine::Open({data_.path()}));
  std::unique_ptr<engine::LogStore> log_ = std::move(*engine::LogStore::Open({data_.path()}));
  test::FakeClock clock_;
  bool has_quorum_ = true;
  std::map<std::string, uint64_t> free_ = {{data_.path(), 1 << 30}, {root_.path(), 1 << 30}};
  Node node_{.options = {.directory = root_.path(), .interval_ms = 1000, .keep = 5},
             .data_directory = data_.path(),
             .engine = engine_.get(),
             .log = log_.get(),
             .clock = &clock_,
             .headroom_bytes = 1000,
             .free_bytes = [this](const std::string& path) { return free_.at(path); },
             .read_barrier = [this](const std::function<void(bool)>& done) { done(has_quorum_); }};
  Job job_{"test", &clock_};
  LogArchiver archiver_{&node_, &job_};
  Scheduler scheduler_{&node_, &archiver_, &job_};
};

TEST_F(BackupJobsTest, EntriesThatMayStillBeReplacedAreNotArchived) {
  Log(1, 5);
  Apply(2);
  CHECK_OK(archiver_.CatchUp());
  EXPECT_EQ(archiver_.archived(), 2u);
  Apply(4, /*term=*/2);
  job_.Cancel();  // or it waits for the log
  EXPECT_FALSE(archiver_.CatchUp().ok());
  EXPECT_EQ(archiver_.archived(), 2u);
  Log(3, 4, /*term=*/2);
  CHECK_OK(archiver_.CatchUp());
  EXPECT_EQ(archiver_.archived(), 4u);
}

TEST_F(BackupJobsTest, AGapMakesABackupDueEvenAfterARestart) {
  Log(1, 9);
  Apply(2);
  CHECK_OK(archiver_.CatchUp());
  CHECK_OK(scheduler_.BackUpIfDue());
  Apply(9);
  CHECK_OK(log_->Compact({1, 5}, {}));
  CHECK_OK(archiver_.CatchUp());
  EXPECT_TRUE(scheduler_.has_gap());

  LogArchiver archiver(&node_, &job_);
  Scheduler scheduler(&node_, &archiver, &job_);
  CHECK_OK(archiver.CatchUp());
  CHECK_OK(scheduler.BackUpIfDue());
  EXPECT_EQ(Backups(), 2u);
  EXPECT_FALSE(scheduler.has_gap());
}

TEST_F(BackupJobsTest, ARolledBackNodeDoesNotExtendItsArchive) {
  Log(1, 5);
  Apply(5);
  CHECK_OK(archiver_.CatchUp());
  for (const raft::Index last : {4u, 8u}) {
    Log(3, last, /*term=*/2);
    Apply(last, /*term=*/2);
    EXPECT_EQ(LogArchiver(&node_, &job_).CatchUp().code(), Code::kInvalidArgument);
  }
}

TEST_F(BackupJobsTest, TheScheduleSurvivesRestartsAndNeedsAQuorum) {
  Apply(1);
  CHECK_OK(scheduler_.BackUpIfDue());
  clock_.Advance(999);
  CHECK_OK(Scheduler(&node_, &archiver_, &job_).BackUpIfDue());
  clock_.Advance(1);
  has_quorum_ = false;
  EXPECT_EQ(scheduler_.BackUpIfDue().code(), Code::kUnavailable);
  EXPECT_EQ(Backups(), 1u);
  has_quorum_ = true;
  CHECK_OK(scheduler_.BackUpIfDue());
  EXPECT_EQ(Backups(), 2u);
}

TEST_F(BackupJobsTest, TheAlarmForDamageLastsAMinuteAndUntilABackupFindsNone) {
  Apply(1);
  CHECK_OK(scheduler_.BackUpIfDue());
  engine::FlipBit(FilesEndingIn(root_.path(), ".sst").at(0), 3, 0);
  const std::pair<int64_t, bool> steps[] = {{1000, true}, {59'000, true}, {1000, false}};
  for (const auto& [wait_ms, has_alarm] : steps) {
    clock_.Advance(wait_ms);
    CHECK_OK(scheduler_.BackUpIfDue());
    EXPECT_EQ(scheduler_.found_damage(), has_alarm);
    EXPECT_EQ(scheduler_.verified_ms(), clock_.WallMs());
  }
}

TEST_F(BackupJobsTest, TheNewestBackupIsVerifiedAfterAStartAndDaily) {
  constexpr int64_t kDayMs = 86'400'000;
  node_.options.interval_ms = 7 * kDayMs;
  Apply(1);
  CHECK_OK(scheduler_.BackUpIfDue());
  clock_.Advance(5);
  Scheduler restarted(&node_, &archiver_, &job_);
  CHECK_OK(restarted.BackUpIfDue());
  EXPECT_EQ(restarted.verified_ms(), clock_.WallMs());

  engine::FlipBit(FilesEndingIn(root_.path(), ".sst").at(0), 3, 0);
  clock_.Advance(kDayMs - 1);
  CHECK_OK(restarted.BackUpIfDue());
  EXPECT_EQ(Backups(), 1u);
  clock_.Advance(1);
  CHECK_OK(restarted.BackUpIfDue());
  EXPECT_TRUE(restarted.found_damage());
  EXPECT_EQ(Backups(), 2u);
  for (const std::string& path : FilesEndingIn(root_.path(), ".manifest")) {
    EXPECT_EQ(Verify(*OpenStoredBackup(path)).message(), "");
  }
}

TEST_F(BackupJobsTest, OnlyAnotherVolumeIsWrittenWhenTheDataDiskIsShort) {
  Log(1, 1);
  Apply(1);
  free_[data_.path()] = free_[root_.path()] = node_.headroom_bytes;
  EXPECT_EQ(archiver_.CatchUp().code(), Code::kNoSpace);
  EXPECT_EQ(scheduler_.BackUpIfDue().code(), Code::kNoSpace);
  // The only file is the empty mark which says that entries are not archived yet.
  const std::string files = engine::Listing(root_.path());
  EXPECT_EQ(files.find('\n'), files.size() - 1) << files;
  EXPECT_NE(files.find("/ARCHIVING 0 "), std::string::npos) << files;
  free_[root_.path()] = 1 << 30;
  EXPECT_TRUE(archiver_.CatchUp().ok());
  EXPECT_TRUE(scheduler_.BackUpIfDue().ok());
}

TEST_F(BackupJobsTest, BackupsBeyondTheMaximumAgeAreDeletedExceptTheNewest) {
  node_.options.max_age_ms = 2000;
  Apply(1);
  for (const size_t kept : {1u, 2u, 3u, 3u}) {
    CHECK_OK(scheduler_.BackUpIfDue());
    EXPECT_EQ(Backups(), kept);
    clock_.Advance(1000);
  }
  clock_.Advance(1'000'000);
  free_[data_.path()] = free_[root_.path()] = 0;
  EXPECT_EQ(scheduler_.BackUpIfDue().code(), Code::kNoSpace);
  EXPECT_EQ(Backups(), 1u);
}

// The data and backup-dir share a volume. It holds two backups, each followed by four segments.
class BackupSpaceTest : public BackupJobsTest {
 protected:
  static constexpr uint64_t kEntryBytes = 1 << 20;  // far more than a backup

  BackupSpaceTest() {
    node_.free_bytes = [this](const std::string&) { return capacity_ - UsedBytes(); };
    Log(1, 1);
    Apply(1);
    for (raft::Index index = 2; index <= 9; ++index) {
      if (index % 4 == 2) CHECK_OK(scheduler_.BackUpIfDue());
      engine::LogWrite write;
      write.entries.push_back(EntryAt(index));
      write.entries.back().data = std::make_shared<std::string>(kEntryBytes, 'x');
      CHECK_OK(log_->Append(write));
      Apply(index);
      CHECK_OK(archiver_.CatchUp());
      clock_.Advance(250);
    }
  }
  uint64_t UsedBytes() {
    uint64_t bytes = 0;
    for (const auto& file : std::filesystem::recursive_directory_iterator(root_.path())) {
      if (file.is_regular_file()) bytes += file.file_size();
    }
    return bytes;
  }
  // Leaves the headroom short by a little less than that many segments.
  void Lack(uint64_t segments) {
    node_.headroom_bytes = segments * kEntryBytes;
    capacity_ = UsedBytes() + kEntryBytes / 2;
  }
  Status FailToBackUp() {
    engine::FlipBit(FilesEndingIn(data_.path(), ".sst").at(0), 3, 0);
    // A table whose copy is missing is read again.
    for (const auto& copy : FilesEndingIn(root_.path(), ".sst")) CHECK_OK(engine::RemoveTree(copy));
    return scheduler_.BackUpIfDue();
  }
  // The last entry of each segment.
  std::string Archived() {
    const auto segments = Repository::FindAll(root_.path())->at(0).Segments();
    std::string text;
    for (const Segment& segment : *segments) text += std::to_string(segment.last);
    return text;
  }

  uint64_t capacity_ = 1 << 30;
};

TEST_F(BackupSpaceTest, OnlyAsManyOldBackupsAsNecessaryAreDeleted) {
  Lack(4);
  CHECK_OK(scheduler_.BackUpIfDue());
  EXPECT_EQ(Backups(), 2u);
  EXPECT_EQ(Archived(), "6789");
}

TEST_F(BackupSpaceTest, NothingIsDeletedIfThatWouldNotBeEnough) {
  Lack(8);
  EXPECT_EQ(scheduler_.BackUpIfDue().code(), Code::kNoSpace);
  EXPECT_EQ(Backups(), 2u);
  EXPECT_EQ(Archived(), "23456789");
}

TEST_F(BackupSpaceTest, ABackupThatBorrowsHeadroomPaysItBack) {
  Lack(6);
  node_.lendable_bytes = 2 * kEntryBytes;
  CHECK_OK(scheduler_.BackUpIfDue());
  EXPECT_EQ(Backups(), 1u);
  EXPECT_FALSE(node_.IsShortOfSpace());
}

TEST_F(BackupSpaceTest, AFailedBackupLeavesTheNewestOneItsLog) {
  Lack(6);
  node_.lendable_bytes = 2 * kEntryBytes;
  EXPECT_EQ(FailToBackUp().code(), Code::kCorruption);
  EXPECT_EQ(Backups(), 1u);
  EXPECT_EQ(Archived(), "6789");
}

TEST_F(BackupSpaceTest, WithoutHeadroomToBorrowTheLogIsShortenedFromItsEnd) {
  Lack(5);
  EXPECT_EQ(FailToBackUp().code(), Code::kCorruption);
  EXPECT_EQ(Archived(), "679");
}

TEST_F(BackupJobsTest, ADamagedTableIsNotBackedUp) {
  Apply(1);
  const Result<Backup> backup = TakeCheckpoint(engine_.get(), data_.path(), 0);
  engine::FlipBit(FilesEndingIn(StagingDirectory(data_.path()), ".sst").at(0), 3, 0);
  EXPECT_EQ(Verify(*backup).code(), Code::kCorruption);
}

TEST_F(BackupJobsTest, ADroppedCheckpointFailsItsBackup) {
  Apply(1);
  const Result<Backup> backup = TakeCheckpoint(engine_.get(), data_.path(), 0);
  CHECK_OK(DropStagedCheckpoints(data_.path(), /*min_held_bytes=*/1));
  EXPECT_NE(engine::Listing(StagingDirectory(data_.path())), "");
  CHECK_OK(DropStagedCheckpoints(data_.path(), /*min_held_bytes=*/0));
  EXPECT_EQ(engine::Listing(StagingDirectory(data_.path())), "");
  EXPECT_EQ(Verify(*backup).code(), Code::kNoSpace);
}

TEST_F(BackupJobsTest, AJobWithoutProgressCountsAsFailing) {
  job_.NoteProgress();
  EXPECT_EQ(job_.problem(), "");
  clock_.Advance(kStallNs / 1'000'000);
  EXPECT_NE(job_.problem(), "");
}

}  // namespace
}  // namespace metastore::backup
