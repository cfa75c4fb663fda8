// Access records on their way to peers and to the disk.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <filesystem>
#include <string>
#include <vector>

#include "features/eviction/shared_values.h"
#include "features/eviction/usage_exchange.h"
#include "features/eviction/usage_file.h"
#include "tests/support/scratch.h"

namespace metastore::eviction {
namespace {

using types::Use;

struct ManualClock final : Clock {
  int64_t WallMs() const override { return wall_ms; }
  int64_t BootNs() const override { return boot_ms * 1'000'000; }

  int64_t wall_ms = 1'700'000'000'000;
  int64_t boot_ms = 1'000'000;
};

class UsageTest : public testing::Test {
 protected:
  struct Frame {
    raft::NodeId from;
    std::string body;
  };

  UsageTest() {
    Configure(first_);
    Configure(second_);
    members_.voters = {1, 2};
    members_.peers.resize(2);
    members_.peers[0].id = 1;
    members_.peers[1].id = 2;
  }
  static void Configure(UsageTable& table) {
    engine::ClusterSettings settings;
    settings.maxmemory_policy = "allkeys-lfu";
    settings.shared_of_features.Edit<SharedValues>().lfu_log_factor = 0;
    settings.shared_of_features.Edit<SharedValues>().lfu_decay_minutes = 0;
    table.Configure(settings);
  }
  std::vector<uint64_t> NewIds(size_t count) {
    std::vector<uint64_t> ids(count);
    for (uint64_t& id : ids) id = random_.Next() >> (64 - types::kUsageIdBits);
    return ids;
  }
  void Note(UsageTable& table, const std::vector<uint64_t>& ids, Use::Kind kind,
            int64_t logged_ms = types::kUsedNow) const {
    std::vector<Use> uses;
    for (const uint64_t id : ids) uses.push_back({id, kind});
    table.Record(uses, clock_.boot_ms, logged_ms);
  }
  size_t CountWith(UsageTable& table, const std::vector<uint64_t>& ids, int frequency) const {
    return static_cast<size_t>(
        std::ranges::count(table.Find(ids, clock_.boot_ms), frequency, &types::Usage::frequency));
  }
  UsageExchange::Send SendFrom(raft::NodeId from) {
    return [this, from](raft::NodeId, std::string_view body) {
      frames_.push_back({from, std::string(body)});
    };
  }
  // Returns the bytes that were delivered.
  size_t Exchange(int ticks, int lost_percent = 0) {
    size_t bytes = 0;
    for (int tick = 0; tick < ticks; ++tick) {
      clock_.boot_ms += 20;
      first_exchange_.OnTick(members_, clock_.boot_ms);
      second_exchange_.OnTick(members_, clock_.boot_ms);
      for (; !frames_.empty(); frames_.pop_front()) {
        const Frame& frame = frames_.front();
        if (static_cast<int>(random_.Uniform(100)) < lost_percent) continue;
        bytes += frame.body.size();
        UsageExchange& receiver = frame.from == 1 ? second_exchange_ : first_exchange_;
        EXPECT_TRUE(receiver.OnFrame(frame.from, frame.body, clock_.boot_ms));
      }
    }
    return bytes;
  }

  const engine::ScratchDirectory directory_;
  ManualClock clock_;
  Random random_{7};
  raft::Membership members_;
  std::deque<Frame> frames_;
  UsageTable first_{clock_.boot_ms}, second_{clock_.boot_ms};
  UsageExchange first_exchange_{&first_, 1, 100, SendFrom(1)};
  UsageExchange second_exchange_{&second_, 2, 200, SendFrom(2)};
};

TEST_F(UsageTest, ReadsBeyondOneReportFollowInLaterOnes) {
  Exchange(30);
  const std::vector<uint64_t> ids = NewIds(150'000);
  Note(first_, ids, Use::kRead);
  EXPECT_LT(Exchange(1), 2 * kMaxReportBytes + 100);
  Exchange(5);
  EXPECT_EQ(CountWith(second_, ids, kInitialFrequency + 1), ids.size());
}

TEST_F(UsageTest, ANewNodeCopiesTheTableOnceAlthoughFramesAreLost) {
  const std::vector<uint64_t> ids = NewIds(50'000);
  Note(first_, ids, Use::kWrite);
  clock_.boot_ms += 64'000;
  Exchange(300, /*lost_percent=*/20);
  EXPECT_EQ(CountWith(second_, ids, kInitialFrequency + 1), ids.size());
  EXPECT_EQ(second_.Find(ids, clock_.boot_ms)[0].idle_ms, 70'000);
  EXPECT_LT(Exchange(100), 1000U);
}

TEST_F(UsageTest, LostReportsAndSnapshotsAreMadeUpFor) {
  Exchange(30);
  const std::vector<uint64_t> read = NewIds(100), written = NewIds(100);
  Note(first_, read, Use::kRead);
  Exchange(1, /*lost_percent=*/100);
  Exchange(30);
  EXPECT_EQ(CountWith(second_, read, kInitialFrequency + 1), read.size());

  Note(first_, written, Use::kWrite);
  second_.NoteGap(clock_.boot_ms);
  Exchange(30);
  EXPECT_EQ(CountWith(second_, written, kInitialFrequency + 1), written.size());
}

TEST_F(UsageTest, MalformedMessagesAreRefused) {
  EXPECT_FALSE(first_exchange_.OnFrame(2, "", 0));
  EXPECT_FALSE(first_exchange_.OnFrame(2, "123q", 0));
  EXPECT_TRUE(first_exchange_.OnFrame(2, "12345678q", 0));
  EXPECT_FALSE(first_.MergePage("torn", 0, 0));
}

TEST_F(UsageTest, RecordsSurviveARebootAndTheReplayOfTheLog) {
  const std::vector<uint64_t> hot = NewIds(100), cold = NewIds(100);
  for (int i = 0; i < 10; ++i) Note(first_, hot, Use::kRead);
  UsageFile(directory_.path(), &first_, &clock_).Save();

  clock_.wall_ms += 8000;
  clock_.boot_ms = 1600;
  UsageTable restarted(clock_.boot_ms);
  Configure(restarted);
  UsageFile(directory_.path(), &restarted, &clock_).Load();
  Note(restarted, hot, Use::kCreate, clock_.boot_ms - 32'000);
  Note(restarted, cold, Use::kCreate, clock_.boot_ms - 16'000);
  EXPECT_EQ(CountWith(restarted, hot, kInitialFrequency + 10), hot.size());
  EXPECT_EQ(restarted.Find(hot, clock_.boot_ms)[0].idle_ms, 8000);
  EXPECT_EQ(restarted.Find(cold, clock_.boot_ms)[0].idle_ms, 16'000);
}

TEST_F(UsageTest, ADamagedFileLosesOnlyTheRecordsFromTheDamageOn) {
  const std::vector<uint64_t> ids = NewIds(40'000);
  Note(first_, ids, Use::kCreate);
  UsageFile(directory_.path(), &first_, &clock_).Save();
  const std::string path = directory_.path() + "/USAGE";
  std::filesystem::resize_file(path, std::filesystem::file_size(path) - 1);
  UsageFile(directory_.path(), &second_, &clock_).Load();
  EXPECT_GT(CountWith(second_, ids, kInitialFrequency), ids.size() / 2);
  EXPECT_LT(CountWith(second_, ids, kInitialFrequency), ids.size());
}

TEST_F(UsageTest, PeriodicSavesKeepToTheirBandwidth) {
  const std::vector<uint64_t> ids = NewIds(60'000);
  const std::string path = directory_.path() + "/USAGE";
  UsageFile file(directory_.path(), &first_, &clock_);
  int saves = 0;
  for (int second = 0; second < 9; ++second, clock_.boot_ms += 1000) {
    Note(first_, second == 0 ? ids : NewIds(1), Use::kWrite);
    file.SaveIfDue();
    saves += std::filesystem::remove(path) ? 1 : 0;
  }
  EXPECT_EQ(saves, 3);
}

}  // namespace
}  // namespace metastore::eviction
