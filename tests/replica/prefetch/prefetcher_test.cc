#include "replica/prefetch/prefetcher.h"

#include <gtest/gtest.h>

#include <atomic>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "replica/prefetch/plan.h"
#include "tests/support/command_harness.h"
#include "types/core/keyspace.h"

namespace metastore::replica {
namespace {

thread_local uint64_t slow_reads_here = 0;

// A disk without any key.
struct EmptyDisk {
  Mutex mutex;
  std::multiset<std::string> asked GUARDED_BY(mutex);
  std::atomic<bool> slow = true, hangs = false;

  std::multiset<std::string> Asked() {
    const MutexLock lock(mutex);
    return asked;
  }
};

class EmptyDiskView final : public engine::View {
 public:
  explicit EmptyDiskView(EmptyDisk* disk) : disk_(disk) {}
  bool Get(engine::Family, std::string_view key, std::string*) const override {
    disk_->hangs.wait(true);
    if (disk_->slow) ++slow_reads_here;
    const MutexLock lock(disk_->mutex);
    disk_->asked.emplace(key.substr(types::kMetaKeyHead));
    return false;
  }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family, std::string_view,
                                                std::string_view) const override {
    return nullptr;
  }
  const engine::DatabaseMap& databases() const override { return databases_; }
  engine::KeyCounts Counts(uint8_t) const override { return {}; }

 private:
  EmptyDisk* const disk_;
  engine::DatabaseMap databases_;
};

// Increments the keys name0, name1 and so on.
std::vector<raft::Entry> Increments(raft::Position at, const std::string& name, uint32_t count) {
  std::string data;
  BeginEntry(1, 7, &data);
  BatchBuilder builder;
  for (uint32_t i = 0; i < count; ++i) {
    const std::string key = name + std::to_string(i);
    builder.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"INCR", key});
  }
  data += EncodeBatch({1, 1, at.index, 0, at.index, count}, builder.Take());
  return {{at.term, at.index, raft::EntryType::kNormal,
           std::make_shared<const std::string>(std::move(data))}};
}

class PrefetcherTest : public ::testing::Test {
 protected:
  PrefetcherTest() { Create(std::chrono::hours(1)); }
  void Create(std::chrono::milliseconds patience) {
    prefetcher_.emplace(
        PrefetcherOptions{.node = 1,
                          .find_command = test::FindCommand,
                          .new_view = [this] { return std::make_unique<EmptyDiskView>(&disk_); },
                          .slow_reads_of_thread = [] { return slow_reads_here; },
                          .patience = patience});
  }
  void Begin(const std::vector<raft::Entry>& entries) {
    prefetcher_->OnCommitted(entries);
    prefetcher_->BeginEntry(entries[0]);
    prefetcher_->Reach(entries[0].Data().size());
  }
  void Apply(const std::vector<raft::Entry>& entries, uint64_t slow_reads = 0) {
    Begin(entries);
    slow_reads_here += slow_reads;
    prefetcher_->EndEntry();
  }
  void Activate() { Apply(Increments({1, 1}, "first", 1), 2); }

  EmptyDisk disk_;
  std::optional<Prefetcher> prefetcher_;
};

TEST_F(PrefetcherTest, ReadsNothingWhileSlowReadsAreRare) {
  for (raft::Index index = 1; index <= 100; ++index) {
    Apply(Increments({1, index}, "key", 10), index % 4 == 0 ? 1 : 0);
  }
  EXPECT_FALSE(prefetcher_->active());
  EXPECT_TRUE(disk_.Asked().empty());
}

TEST_F(PrefetcherTest, LoadsAnEntryOnceAlthoughItIsAppendedAndCommitted) {
  Activate();
  prefetcher_->OnAppended(Increments({1, 2}, "key", 2));
  Apply(Increments({1, 2}, "key", 2));
  EXPECT_EQ(disk_.Asked(), (std::multiset<std::string>{"key0", "key1"}));
}

TEST_F(PrefetcherTest, FollowsALogThatANewLeaderOrASnapshotHasReplaced) {
  Activate();
  prefetcher_->OnAppended(Increments({1, 2}, "lost", 1));
  prefetcher_->OnAppended(Increments({1, 3}, "lost", 1));
  Apply(Increments({2, 2}, "won", 1));
  prefetcher_->OnAppended(Increments({2, 3}, "lost", 1));
  Apply(Increments({2, 50}, "installed", 1));
  EXPECT_EQ(disk_.Asked().count("won0"), 1u);
  EXPECT_EQ(disk_.Asked().count("installed0"), 1u);
}

TEST_F(PrefetcherTest, StopsWhenTheDataIsInMemory) {
  Activate();
  disk_.slow = false;
  for (raft::Index index = 2; index < 100; ++index) Apply(Increments({1, index}, "key", 10));
  EXPECT_FALSE(prefetcher_->active());
  EXPECT_LT(disk_.Asked().size(), 100u);
}

TEST_F(PrefetcherTest, StaysWithinAQuarterOfTheCacheAheadOfApply) {
  prefetcher_->SetCacheBytes(4 * 10 * Prefetcher::kBlockBytes);
  Activate();
  const std::vector<raft::Entry> entries = Increments({1, 2}, "key", 5000);
  Begin(entries);
  EXPECT_EQ(disk_.Asked().size(), 10u);
  prefetcher_->Reach(entries[0].Data().size() / 2);
  EXPECT_EQ(disk_.Asked().size(), 20u);
  EXPECT_EQ(disk_.Asked().count("key10"), 0u);
}

TEST_F(PrefetcherTest, ApplyDoesNotWaitForeverForAHungLoad) {
  Create(std::chrono::milliseconds(1));
  Activate();
  disk_.hangs = true;
  Apply(Increments({1, 2}, "key", 1));
  EXPECT_FALSE(prefetcher_->active());
  disk_.hangs = false;
  disk_.hangs.notify_all();
}

// Each load is its key, followed by its elements.
std::string PlanOf(std::vector<std::string_view> args, ItemKind kind = ItemKind::kWrite) {
  std::string text;
  for (const KeyLoad& load :
       PlanLoads({.kind = kind, .args = std::move(args)}, /*own=*/false, test::FindCommand)) {
    text.append(load.key).append(":");
    for (const KeyLoad::Element& element : load.elements) text.append(element.name);
    text += ' ';
  }
  return text;
}

TEST(PrefetchPlanTest, NamesEachKeyAndElement) {
  EXPECT_EQ(PlanOf({"MSET", "a", "1", "b", "2"}), "a: b: ");
  EXPECT_EQ(PlanOf({"HSET", "h", "f", "1", "g", "2"}), "h:fg ");
  EXPECT_EQ(PlanOf({"HDEL", "h", "f", "g"}), "h:fg ");
  EXPECT_EQ(PlanOf({"HINCRBY", "h", "f", "1"}), "h:f ");
  EXPECT_EQ(PlanOf({"ZADD", "z", "NX", "CH", "1", "m", "2", "n"}), "z:nm ");
  EXPECT_EQ(PlanOf({"SMOVE", "s", "t", "m"}), "s:m t:m ");
}

TEST(PrefetchPlanTest, IgnoresWhatThisNodeWillNotRun) {
  EXPECT_EQ(PlanOf({"GET", "a"}, ItemKind::kRead), "");
  EXPECT_EQ(PlanOf({"HSET", "h"}), "");
  EXPECT_EQ(PlanOf({"NONSENSE", "a"}), "");
  EXPECT_EQ(PlanOf({}), "");
  EXPECT_EQ(PlanOf({"x"}, ItemKind::kTransaction), "");
}

}  // namespace
}  // namespace metastore::replica
