#include "wal/log_store.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cstring>
#include <filesystem>
#include <map>
#include <thread>

#include "base/random.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "wal/log_files.h"
#include "wal/log_segment.h"

namespace metastore::engine {
namespace {

using raft::Entry;
using raft::EntryType;
using raft::HardState;
using raft::Index;
using raft::Membership;
using raft::Position;
using raft::SnapshotMetadata;
using raft::Term;

Entry MakeEntry(Index index, Term term, std::string data) {
  Entry entry;
  entry.index = index;
  entry.term = term;
  if (!data.empty()) entry.data = std::make_shared<const std::string>(std::move(data));
  return entry;
}

std::vector<Entry> MakeEntries(Index from, Index to, Term term, const std::string& prefix = "e") {
  std::vector<Entry> entries;
  for (Index i = from; i <= to; ++i) {
    entries.push_back(MakeEntry(i, term, prefix + std::to_string(i)));
  }
  return entries;
}

const Membership kThree{{1, 2, 3}, {}, {}};

class LogStoreTest : public ::testing::Test {
 protected:
  void SetUp() override { Open(); }

  void Open(uint64_t segment_bytes = 64 << 20) {
    Result<std::unique_ptr<LogStore>> opened =
        LogStore::Open({.directory = scratch_.path(), .segment_bytes = segment_bytes});
    ASSERT_TRUE(opened.ok()) << opened.ToString();
    log_ = std::move(*opened);
  }
  void Reopen() {
    log_.reset();
    Open();
  }
  void Append(std::vector<Entry> entries) {
    LogWrite write;
    write.entries = std::move(entries);
    Status status = log_->Append(write);
    ASSERT_TRUE(status.ok()) << status.ToString();
  }
  Status ApplySnapshot(Index index, Term term, const Membership& membership = kThree) {
    LogWrite write;
    write.snapshot = SnapshotMetadata{index, term, membership};
    return log_->Append(write);
  }
  // "index/term=data" for every entry kept.
  std::vector<std::string> Contents() const { return ContentsOf(*log_); }
  static std::vector<std::string> ContentsOf(const LogStore& log) {
    std::vector<std::string> out;
    Index first = log.start().index + 1, end = log.last_index() + 1;
    if (first == end) return out;
    Result<std::vector<Entry>> entries = log.Read(first, end, SIZE_MAX);
    EXPECT_TRUE(entries.ok()) << entries.ToString();
    if (!entries.ok()) return out;
    for (const Entry& e : *entries) {
      EXPECT_EQ(*log.TermAt(e.index), e.term);
      out.push_back(std::to_string(e.index) + "/" + std::to_string(e.term) + "=" +
                    std::string(e.Data()));
    }
    return out;
  }

  using Strings = std::vector<std::string>;
  ScratchDirectory scratch_;
  std::unique_ptr<LogStore> log_;
};

TEST_F(LogStoreTest, AFileThatHasLostItsEndIsRefused) {
  for (Index i = 1; i <= 40; ++i) Append(MakeEntries(i, i, 1));
  Append({MakeEntry(41, 1, std::string(2 << 20, 'x'))});
  log_.reset();
  const std::string file = scratch_.path() + "/raft/000001.log";
  const auto open = [this] { return LogStore::Open({.directory = scratch_.path()}).ToString(); };
  for (uint64_t bytes : {2 << 20, 1 << 20, 17462, 4096, 512, 0}) {
    std::filesystem::resize_file(file, bytes);
    EXPECT_NE(open().find("truncated"), std::string::npos) << bytes << ": " << open();
  }
  std::filesystem::remove(file);
  EXPECT_NE(open().find("missing"), std::string::npos) << open();
}

TEST_F(LogStoreTest, AShortFileIsRefusedAlsoWithoutTheSizeRecord) {
  for (Index i = 1; i <= 40; ++i) Append(MakeEntries(i, i, 1));
  log_.reset();
  std::filesystem::remove(scratch_.path() + "/raft.size");
  for (uint64_t bytes : {17462, 16384}) {
    std::filesystem::resize_file(scratch_.path() + "/raft/000001.log", bytes);
    EXPECT_EQ(LogStore::Open({.directory = scratch_.path()}).code(), Code::kCorruption);
  }
}

TEST_F(LogStoreTest, OnLargeSectorsNoWriteTouchesTheSectorOfAnEarlierOne) {
  log_.reset();
  log_ = std::move(*LogStore::Open({.directory = scratch_.path(), .physical_sector_bytes = 4096}));
  Index index = 0;
  for (size_t around : {10, 490, 3490, 3990}) {
    for (size_t bytes = around - 8; bytes < around + 12; ++bytes) {
      Append({MakeEntry(++index, 1, std::string(bytes, 'x'))});
      ASSERT_EQ(ReadLogFiles(scratch_.path() + "/raft")->extent.end * kSectorBytes % 4096, 0u);
    }
  }
  const std::vector<std::string> written = Contents();
  Reopen();
  EXPECT_EQ(Contents(), written);
}

TEST_F(LogStoreTest, TheLastChangeOfTheMembersIsFoundBehindAnIndex) {
  const Membership one = {{1}, {}, {}, {{1, "http://a:1", false, {}}}};
  EXPECT_EQ(log_->LastMembershipAfter(0).code(), Code::kNotFound);
  std::vector<Entry> entries = MakeEntries(1, 5, 1);
  for (const auto& [at, membership] : {std::pair(1, one), std::pair(3, kThree)}) {
    entries[at].type = raft::EntryType::kConfChange;
    entries[at].data = std::make_shared<const std::string>(raft::EncodeMembership(membership));
  }
  Append(entries);
  for (Index index : {0, 1, 2, 3}) {
    Result<Membership> found = log_->LastMembershipAfter(index);
    ASSERT_TRUE(found.ok()) << index;
    EXPECT_EQ(*found, kThree) << index;
  }
  EXPECT_EQ(log_->LastMembershipAfter(4).code(), Code::kNotFound);
  Append(MakeEntries(4, 6, 2));
  EXPECT_EQ(*log_->LastMembershipAfter(0), one);
  ASSERT_TRUE(log_->Compact({1, 2}, one).ok());
  EXPECT_EQ(log_->LastMembershipAfter(0).code(), Code::kNotFound);
}

TEST_F(LogStoreTest, BasicOperations) {
  EXPECT_EQ(log_->start(), Position());
  EXPECT_EQ(log_->last_index(), 0u);
  EXPECT_EQ(log_->hard_state(), HardState());
  EXPECT_EQ(log_->start_membership(), Membership());
  EXPECT_EQ(log_->Read(1, 2, SIZE_MAX).code(), Code::kNotFound);

  ASSERT_TRUE(log_->Bootstrap(kThree).ok());
  EXPECT_EQ(log_->start_membership(), kThree);
  Append({MakeEntry(1, 1, "a"), MakeEntry(2, 1, "")});
  EXPECT_EQ(log_->last_index(), 2u);
  EXPECT_EQ(Contents(), (Strings{"1/1=a", "2/1="}));

  EXPECT_EQ(log_->GetRecord("name"), std::nullopt);
  ASSERT_TRUE(log_->PutRecord("name", "one").ok());
  ASSERT_TRUE(log_->PutRecord("name", "two").ok());
  EXPECT_EQ(log_->GetRecord("name"), "two");
  EXPECT_GT(log_->DiskBytes(), 0u);
}

TEST_F(LogStoreTest, AppendEntries) {
  Append(MakeEntries(1, 5, 1));
  EXPECT_EQ(log_->last_index(), 5u);
  // A longer suffix replaces from its first index on.
  Append(MakeEntries(4, 6, 2, "f"));
  EXPECT_EQ(Contents(), (Strings{"1/1=e1", "2/1=e2", "3/1=e3", "4/2=f4", "5/2=f5", "6/2=f6"}));
  // A shorter one cuts off what was behind it.
  Append({MakeEntry(2, 3, "g2")});
  EXPECT_EQ(Contents(), (Strings{"1/1=e1", "2/3=g2"}));
  EXPECT_EQ(log_->TermAt(3).code(), Code::kNotFound);
  // What was cut does not come back when the log grows over it.
  Append({MakeEntry(3, 3, "g3")});
  Reopen();
  EXPECT_EQ(Contents(), (Strings{"1/1=e1", "2/3=g2", "3/3=g3"}));
  // Everything may be replaced.
  Append({MakeEntry(1, 4, "h1")});
  EXPECT_EQ(Contents(), (Strings{"1/4=h1"}));
}

TEST_F(LogStoreTest, AppendOfAnEntryBehindAGapIsABrokenInvariant) {
  Append(MakeEntries(1, 2, 1));
  LogWrite write;
  write.entries = MakeEntries(4, 4, 1);
  EXPECT_DEATH((void)log_->Append(write), "first <= last \\+ 1");
}

TEST_F(LogStoreTest, Term) {
  // The position before the first entry of an empty log has term 0.
  EXPECT_EQ(*log_->TermAt(0), 0u);
  EXPECT_EQ(log_->TermAt(1).code(), Code::kNotFound);
  Append(MakeEntries(1, 3, 1));
  Append(MakeEntries(4, 6, 5));
  EXPECT_EQ(*log_->TermAt(0), 0u);
  EXPECT_EQ(*log_->TermAt(1), 1u);
  EXPECT_EQ(*log_->TermAt(3), 1u);
  EXPECT_EQ(*log_->TermAt(4), 5u);
  EXPECT_EQ(*log_->TermAt(6), 5u);
  EXPECT_EQ(log_->TermAt(7).code(), Code::kNotFound);
  ASSERT_TRUE(log_->Compact({5, 4}, kThree).ok());
  EXPECT_EQ(log_->TermAt(3).code(), Code::kNotFound);
  EXPECT_EQ(*log_->TermAt(4), 5u);
  EXPECT_EQ(*log_->TermAt(5), 5u);
  Reopen();
  EXPECT_EQ(log_->TermAt(3).code(), Code::kNotFound);
  EXPECT_EQ(*log_->TermAt(4), 5u);
  EXPECT_EQ(*log_->TermAt(6), 5u);
}

TEST_F(LogStoreTest, HardState) {
  LogWrite write;
  write.hard_state = raft::HardState{7, 2, 0};
  ASSERT_TRUE(log_->Append(write).ok());
  EXPECT_EQ(log_->hard_state(), (raft::HardState{7, 2, 0}));
  // An append without one leaves it.
  Append(MakeEntries(1, 2, 7));
  EXPECT_EQ(log_->hard_state(), (raft::HardState{7, 2, 0}));
  write.hard_state = raft::HardState{UINT64_MAX, 3, 2};
  ASSERT_TRUE(log_->Append(write).ok());
  Reopen();
  EXPECT_EQ(log_->hard_state(), (raft::HardState{UINT64_MAX, 3, 2}));
}

TEST_F(LogStoreTest, Snapshot) {
  // The start of the log is where the snapshot ends, with the membership of that moment.
  Membership joint{{1, 2, 4}, {1, 2, 3}, {5, 6}};
  ASSERT_TRUE(ApplySnapshot(100, 9, joint).ok());
  EXPECT_EQ(log_->start(), (Position{9, 100}));
  EXPECT_EQ(log_->last_index(), 100u);
  EXPECT_EQ(log_->start_membership(), joint);
  Reopen();
  EXPECT_EQ(log_->start(), (Position{9, 100}));
  EXPECT_EQ(log_->last_index(), 100u);
  EXPECT_EQ(log_->start_membership(), joint);
  EXPECT_EQ(*log_->TermAt(100), 9u);
  Append(MakeEntries(101, 102, 9));
  EXPECT_EQ(Contents(), (Strings{"101/9=e101", "102/9=e102"}));
}

TEST_F(LogStoreTest, ApplySnapshot) {
  Append(MakeEntries(1, 10, 1));
  // One without an index is none.
  ASSERT_TRUE(ApplySnapshot(0, 0).ok());
  EXPECT_EQ(log_->last_index(), 10u);
  EXPECT_EQ(log_->start(), Position());

  // The log restarts after it, whatever lay behind.
  ASSERT_TRUE(ApplySnapshot(5, 2).ok());
  EXPECT_EQ(log_->start(), (Position{2, 5}));
  EXPECT_EQ(log_->last_index(), 5u);
  EXPECT_EQ(log_->Read(6, 7, SIZE_MAX).code(), Code::kNotFound);
  Append({MakeEntry(6, 3, "new6")});
  Reopen();
  EXPECT_EQ(Contents(), (Strings{"6/3=new6"}));

  // One that is not newer than the start is refused and changes nothing.
  for (Index old : {Index{3}, Index{5}}) {
    EXPECT_EQ(ApplySnapshot(old, 2).code(), Code::kInvalidArgument);
  }
  EXPECT_EQ(Contents(), (Strings{"6/3=new6"}));

  // Snapshot, hard state and the entries after it in one write.
  LogWrite write;
  write.hard_state = raft::HardState{8, 1, 20};
  write.snapshot = SnapshotMetadata{20, 7, kThree};
  write.entries = MakeEntries(21, 22, 8, "s");
  ASSERT_TRUE(log_->Append(write).ok());
  Reopen();
  EXPECT_EQ(log_->start(), (Position{7, 20}));
  EXPECT_EQ(log_->hard_state(), (raft::HardState{8, 1, 20}));
  EXPECT_EQ(Contents(), (Strings{"21/8=s21", "22/8=s22"}));
}

TEST_F(LogStoreTest, Compact) {
  Append(MakeEntries(1, 10, 1));
  ASSERT_TRUE(log_->Compact({1, 4}, kThree).ok());
  EXPECT_EQ(log_->start(), (Position{1, 4}));
  EXPECT_EQ(log_->start_membership(), kThree);
  EXPECT_EQ(log_->Read(4, 6, SIZE_MAX).code(), Code::kNotFound);
  EXPECT_EQ(log_->Read(5, 6, SIZE_MAX)->at(0).Data(), "e5");
  // Going back is no change.
  ASSERT_TRUE(log_->Compact({1, 2}, Membership()).ok());
  EXPECT_EQ(log_->start(), (Position{1, 4}));
  EXPECT_EQ(log_->start_membership(), kThree);
  // Everything may be cut; the log goes on behind it.
  ASSERT_TRUE(log_->Compact({1, 10}, kThree).ok());
  EXPECT_EQ(log_->last_index(), 10u);
  EXPECT_EQ(*log_->TermAt(10), 1u);
  Append(MakeEntries(11, 12, 2));
  Reopen();
  EXPECT_EQ(log_->start(), (Position{1, 10}));
  EXPECT_EQ(Contents(), (Strings{"11/2=e11", "12/2=e12"}));
}

TEST_F(LogStoreTest, CompactGivesTheSpaceBack) {
  log_.reset();
  Open(1 << 20);
  Random random(1);
  std::string data(16 << 10, '\0');
  constexpr Index kEntries = 4000;  // 64 MB in files of 1 MB
  uint64_t largest = 0;
  for (Index i = 1; i <= kEntries; ++i) {
    for (size_t at = 0; at < data.size(); at += 8) {
      uint64_t word = random.Next();
      std::memcpy(data.data() + at, &word, sizeof word);
    }
    Append({MakeEntry(i, 1, data)});
    // The last 64 entries (1 MB) stay, as log-retain would have it.
    if (i % 64 == 0 && i > 64) {
      ASSERT_TRUE(log_->Compact({1, i - 64}, kThree).ok());
      largest = std::max(largest, log_->DiskBytes());
    }
  }
  EXPECT_LT(largest, 8u << 20);
  EXPECT_EQ(log_->last_index(), kEntries);
}

TEST_F(LogStoreTest, Persistence) {
  LogWrite write;
  write.hard_state = raft::HardState{3, 1, 2};
  write.entries = MakeEntries(1, 3, 3);
  write.entries[1].type = EntryType::kConfChange;
  ASSERT_TRUE(log_->Bootstrap(kThree).ok());
  ASSERT_TRUE(log_->Append(write).ok());
  ASSERT_TRUE(log_->PutRecord("incarnation", std::string("\0x", 2)).ok());
  // An orderly restart, and the one after a kill.
  for (bool kill : {false, true}) {
    if (kill) {
      ScratchDirectory copy;
      CopyAsAfterKill(scratch_ / "raft", copy / "raft");
      Result<std::unique_ptr<LogStore>> killed = LogStore::Open({.directory = copy.path()});
      ASSERT_TRUE(killed.ok()) << killed.ToString();
      log_ = std::move(*killed);
    } else {
      Reopen();
    }
    EXPECT_EQ(log_->hard_state(), (raft::HardState{3, 1, 2}));
    EXPECT_EQ(log_->start_membership(), kThree);
    EXPECT_EQ(Contents(), (Strings{"1/3=e1", "2/3=e2", "3/3=e3"}));
    EXPECT_EQ(log_->Read(2, 3, SIZE_MAX)->at(0).type, EntryType::kConfChange);
    EXPECT_EQ(log_->GetRecord("incarnation"), std::string("\0x", 2));
  }
}

TEST_F(LogStoreTest, ReadStopsAtTheByteLimitButReturnsAtLeastOneEntry) {
  Append({MakeEntry(1, 1, std::string(1000, 'a')), MakeEntry(2, 1, std::string(1000, 'b')),
          MakeEntry(3, 1, std::string(1000, 'c'))});
  EXPECT_EQ(log_->Read(1, 4, 1)->size(), 1u);
  EXPECT_EQ(log_->Read(1, 4, 2 * 1024)->size(), 2u);
  EXPECT_EQ(log_->Read(1, 4, 2 * 1024 - 1)->size(), 1u);
  EXPECT_EQ(log_->Read(2, 3, SIZE_MAX)->size(), 1u);
  EXPECT_EQ(log_->Read(3, 5, SIZE_MAX).code(), Code::kNotFound);
}

TEST_F(LogStoreTest, AnEntryOf40MegabytesSurvives) {
  std::string large(40 << 20, 'x');
  Append({MakeEntry(1, 1, large), MakeEntry(2, 1, "small")});
  Reopen();
  EXPECT_EQ(log_->Read(1, 2, 1)->at(0).Data(), large);
  EXPECT_EQ(log_->Read(2, 3, 1)->at(0).Data(), "small");
}

// The model is a vector; after each step a copy of the files, as a kill would leave them, must
// hold exactly what was acknowledged. The log goes on in another file every few steps.
TEST_F(LogStoreTest, RandomOperationsAgreeWithAModelAfterEveryKill) {
  Random random(test::Seed());
  constexpr uint64_t kSegmentBytes = 32 << 10;
  log_.reset();
  std::filesystem::remove_all(scratch_ / "raft");
  std::filesystem::remove(scratch_ / "raft.size");
  Open(kSegmentBytes);
  std::vector<Entry> model;
  Position start;
  Term term = 1;
  HardState hard;
  ASSERT_TRUE(log_->Bootstrap(kThree).ok());
  for (int step = 0; step < 150; ++step) {
    Index last = start.index + model.size();
    uint64_t what = random.Uniform(10);
    if (what < 7) {
      LogWrite write;
      if (random.OneIn(4)) ++term;
      Index first = random.OneIn(4) && last > start.index
                        ? start.index + 1 + random.Uniform(last - start.index)
                        : last + 1;
      write.entries = MakeEntries(first, first + random.Uniform(20), term,
                                  std::string(random.Uniform(2000), 'p'));
      if (random.OneIn(2)) write.hard_state = hard = HardState{term, random.Uniform(4), last};
      ASSERT_TRUE(log_->Append(write).ok());
      model.resize(first - start.index - 1);
      model.insert(model.end(), write.entries.begin(), write.entries.end());
    } else if (what == 7 && !model.empty()) {
      Index upto = start.index + 1 + random.Uniform(model.size());
      Term at = model[upto - start.index - 1].term;
      ASSERT_TRUE(log_->Compact({at, upto}, kThree).ok());
      model.erase(model.begin(), model.begin() + static_cast<ptrdiff_t>(upto - start.index));
      start = {at, upto};
    } else if (what == 8 && random.OneIn(4)) {
      start = {++term, start.index + 1 + random.Uniform(40)};
      ASSERT_TRUE(ApplySnapshot(start.index, start.term).ok());
      model.clear();
    } else if (what == 9 && random.OneIn(4)) {
      log_.reset();
      Open(kSegmentBytes);
    }
    Strings expected;
    for (const Entry& e : model) {
      expected.push_back(std::to_string(e.index) + "/" + std::to_string(e.term) + "=" +
                         std::string(e.Data()));
    }
    ASSERT_EQ(Contents(), expected);
    if (!random.OneIn(8)) continue;
    ScratchDirectory copy;
    CopyAsAfterKill(scratch_ / "raft", copy / "raft");
    std::filesystem::copy(scratch_ / "raft.size", copy / "raft.size");
    Result<std::unique_ptr<LogStore>> killed = LogStore::Open({.directory = copy.path()});
    ASSERT_TRUE(killed.ok()) << killed.ToString();
    EXPECT_EQ((*killed)->hard_state(), hard);
    EXPECT_EQ((*killed)->start(), start);
    ASSERT_EQ(ContentsOf(**killed), expected);
  }
}

TEST_F(LogStoreTest, ReadersRunBesideAppendAndCompact) {
  log_.reset();
  Open(256 << 10);
  Append(MakeEntries(1, 1, 1));
  std::atomic<bool> stop = false;
  std::thread reader([this, &stop] {
    Random random(7);
    while (!stop) {
      Index start = log_->start().index, last = log_->last_index();
      if (last <= start) continue;
      Index from = start + 1 + random.Uniform(last - start);
      Result<std::vector<Entry>> entries = log_->Read(from, last + 1, 8 << 10);
      if (!entries.ok()) {
        // It was cut meanwhile; anything else is an error.
        EXPECT_EQ(entries.code(), Code::kNotFound) << entries.ToString();
        EXPECT_GE(log_->start().index, from);
        continue;
      }
      for (const Entry& e : *entries) {
        EXPECT_EQ(e.Data(), "e" + std::to_string(e.index));
        Result<Term> term = log_->TermAt(e.index);
        EXPECT_TRUE(term.ok() || term.code() == Code::kNotFound);
      }
    }
  });
  for (Index i = 2; i < 3000; i += 10) {
    Append(MakeEntries(i, i + 9, 1));
    if (i % 200 == 2 && i > 100) {
      EXPECT_TRUE(log_->Compact({1, i - 100}, kThree).ok());
    }
  }
  stop = true;
  reader.join();
}

// --- power loss and damage -----------------------------------------------------------------------

constexpr uint64_t kSmallSegmentBytes = 8 << 10;

class DamagedLogStoreTest : public LogStoreTest {
 protected:
  using Files = std::map<std::string, std::string>;

  void SetUp() override { Open(kSmallSegmentBytes); }

  static Files FilesOf(const std::string& directory) {
    Files files;
    for (const auto& entry : std::filesystem::directory_iterator(directory)) {
      files[entry.path().filename().string()] = ReadWhole(entry.path().string());
    }
    return files;
  }
  Files Now() const { return FilesOf(scratch_ / "raft"); }
  Result<std::unique_ptr<LogStore>> OpenWith(const Files& files) {
    std::filesystem::remove_all(copy_ / "raft");
    std::filesystem::remove(copy_ / "raft.size");
    std::filesystem::create_directories(copy_ / "raft");
    for (const auto& [name, bytes] : files) WriteWhole(copy_ / ("raft/" + name), bytes);
    return LogStore::Open({.directory = copy_.path(), .segment_bytes = kSmallSegmentBytes});
  }
  // The log must end with `last`, and go on from there.
  void ExpectLast(const Files& files, Index last, const std::string& what) {
    Result<std::unique_ptr<LogStore>> log = OpenWith(files);
    ASSERT_TRUE(log.ok()) << what << ": " << log.ToString();
    EXPECT_EQ((*log)->last_index(), last) << what;
    Strings contents = ContentsOf(**log);
    LogWrite write;
    write.entries = MakeEntries(last + 1, last + 12, 9, std::string(900, 'n'));
    ASSERT_TRUE((*log)->Append(write).ok());
    for (const Entry& e : write.entries) {
      contents.push_back(std::to_string(e.index) + "/9=" + std::string(e.Data()));
    }
    log = Status::NotFound();
    log = LogStore::Open({.directory = copy_.path(), .segment_bytes = kSmallSegmentBytes});
    ASSERT_TRUE(log.ok()) << what << ": " << log.ToString();
    EXPECT_EQ(ContentsOf(**log), contents) << what;
  }
  void AppendOne(size_t bytes) {
    const Index index = log_->last_index() + 1;
    Append({MakeEntry(index, 1, std::string(bytes, static_cast<char>('a' + index % 26)))});
  }
  void CompactAllBut(Index kept) {
    ASSERT_TRUE(log_->Compact({1, log_->last_index() - kept}, kThree).ok());
  }

  ScratchDirectory copy_;
};

// Between two syncs any sectors may arrive, in any order; a file that grew may still be short.
TEST_F(DamagedLogStoreTest, APowerLossInAnAppendLeavesTheLogBeforeOrAfterIt) {
  Random random(test::Seed());
  int torn = 0;
  for (int step = 0; step < 120; ++step) {
    const Files before = Now();
    const Index last = log_->last_index();
    AppendOne(random.Uniform(random.OneIn(8) ? 20'000 : 3000));
    const Files after = Now();
    if (before.size() == after.size() && before.begin()->first == after.begin()->first) {
      Files left = before;
      size_t arrived = 0, changed = 0;
      for (const auto& [name, bytes] : after) {
        std::string& file = left[name];
        if (!random.OneIn(4)) file.resize(bytes.size());
        for (size_t at = 0; at < bytes.size(); at += kSectorBytes) {
          const std::string sector = bytes.substr(at, kSectorBytes);
          if (at < file.size() && file.compare(at, kSectorBytes, sector) == 0) continue;
          // Zeros behind the write are filling, and what lies there may stay.
          const bool written = sector != std::string(sector.size(), '\0');
          changed += written;
          if (random.OneIn(3)) continue;
          arrived += written;
          if (file.size() < at + kSectorBytes) file.resize(at + kSectorBytes);
          file.replace(at, kSectorBytes, sector);
        }
      }
      torn += arrived != changed;
      ExpectLast(left, arrived == changed ? last + 1 : last, "step " + std::to_string(step));
    }
    if (random.OneIn(10) && log_->last_index() > 6) CompactAllBut(5);
  }
  EXPECT_GT(torn, 20);
}

// The steps in which the log goes on in a file that was used before, each cut off.
TEST_F(DamagedLogStoreTest, APowerLossWhileAFileIsUsedAgainLosesNothing) {
  while (Now().size() < 4) AppendOne(900);
  CompactAllBut(2);
  Files before = Now();
  while (Now().rbegin()->first == before.rbegin()->first) {
    before = Now();
    AppendOne(900);
  }
  const Files after = Now();
  const std::string old_name = before.begin()->first, current = before.rbegin()->first,
                    next = after.rbegin()->first;
  ASSERT_EQ(after.count(old_name), 0u);
  const Index last = log_->last_index() - 1;

  Files left = before;
  left[next] = left[old_name];
  left.erase(old_name);
  ExpectLast(left, last, "renamed");
  left[next].replace(0, kSectorBytes, after.at(next), 0, kSectorBytes);
  ExpectLast(left, last, "with a head");
  left[current] = after.at(current);
  ExpectLast(left, last, "and a mark that it is there");
  left[next] = before.at(old_name);
  EXPECT_EQ(OpenWith(left).code(), Code::kCorruption) << "the mark says that there was a head";
  left.erase(next);
  EXPECT_EQ(OpenWith(left).code(), Code::kCorruption);
}

// A leader's first entry has no data. The next one must not be looked for in the file before.
TEST_F(DamagedLogStoreTest, FilesThatBeginWithAnEmptyEntryAreReadInOneGo) {
  Strings expected;
  for (Index i = 1; Now().size() < 4; i += 2) {
    const std::string data = std::string(600, 'd') + std::to_string(i);
    Append({MakeEntry(i, 1, ""), MakeEntry(i + 1, 1, data)});
    expected.push_back(std::to_string(i) + "/1=");
    expected.push_back(std::to_string(i + 1) + "/1=" + data);
  }
  EXPECT_EQ(Contents(), expected);
}

TEST_F(DamagedLogStoreTest, AFirstStartCutShortIsBegunAnew) {
  for (size_t size : {0, 100, 512, 4096}) {
    Result<std::unique_ptr<LogStore>> log = OpenWith({{"000001.log", std::string(size, '\0')}});
    ASSERT_TRUE(log.ok()) << log.ToString();
    EXPECT_EQ((*log)->last_index(), 0u);
  }
}

TEST_F(DamagedLogStoreTest, AFlippedBitInAnyFileThatIsNeededIsFoundAndItsPlaceNamed) {
  while (Now().size() < 3) AppendOne(900);
  const Files files = Now();
  for (const auto& [name, bytes] : files) {
    for (size_t at = 0; at < bytes.size(); at += 97) {
      Files harmed = files;
      char& byte = harmed[name][at];
      byte = static_cast<char>(byte ^ 1 << at % 8);
      Result<std::unique_ptr<LogStore>> log = OpenWith(harmed);
      ASSERT_EQ(log.code(), Code::kCorruption) << name << " byte " << at;
      EXPECT_EQ(log.status().message(), "the file " + (copy_ / ("raft/" + name)) +
                                            " is damaged at byte " +
                                            std::to_string(at / kSectorBytes * kSectorBytes));
    }
  }
}

TEST_F(DamagedLogStoreTest, AMissingFileIsFound) {
  while (Now().size() < 4) AppendOne(900);
  const Files files = Now();
  for (const auto& [name, bytes] : files) {
    Files others = files;
    others.erase(name);
    EXPECT_EQ(OpenWith(others).code(), Code::kCorruption) << name;
  }
  // The end of one that is not the last.
  Files cut = files;
  std::string& first = cut.begin()->second;
  first.resize(first.size() / 2 / kSectorBytes * kSectorBytes);
  EXPECT_EQ(OpenWith(cut).code(), Code::kCorruption);
}

TEST_F(DamagedLogStoreTest, AFileWithAVeryLongWriteIsNotUsedAgain) {
  AppendOne(1 << 20);
  while (Now().size() < 2) AppendOne(900);
  const std::string large = Now().begin()->first;
  EXPECT_GT(log_->DiskBytes(), 1u << 20);
  CompactAllBut(1);
  EXPECT_EQ(Now().count(large), 0u);
  EXPECT_LT(log_->DiskBytes(), 100u << 10);
}

TEST_F(DamagedLogStoreTest, ALogInRocksDbIsRefusedInOneSentence) {
  Result<std::unique_ptr<LogStore>> log =
      OpenWith({{"CURRENT", "MANIFEST-000005\n"}, {"MANIFEST-000005", "x"}, {"000004.log", "x"}});
  EXPECT_EQ(log.code(), Code::kInvalidArgument);
  EXPECT_NE(log.status().message().find("is a RocksDB database"), std::string::npos);
}

}  // namespace
}  // namespace metastore::engine
