// Our own memtables beside that of RocksDB.
#include "engine/memtable.h"

#include <gtest/gtest.h>
#include <rocksdb/db.h>

#include <atomic>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/random.h"
#include "engine/core/page.h"
#include "engine/hash_memtable.h"
#include "engine/rocks.h"
#include "engine/tree_memtable.h"
#include "tests/support/sanitized.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::engine {
namespace {

constexpr size_t kBufferBytes = 4 << 20;

enum class Kind : uint8_t { kHash, kTree };

// A database whose family "own" has the memtable under test, and "list" RocksDB's.
class Pair {
 public:
  Pair(Kind kind, const std::string& path) {
    rocksdb::Options options;
    options.create_if_missing = true;
    options.create_missing_column_families = true;
    options.allow_concurrent_memtable_write = false;
    options.write_buffer_size = kBufferBytes;
    rocksdb::ColumnFamilyOptions own(options);
    own.memtable_factory =
        kind == Kind::kHash ? NewHashMemTableFactory(kBufferBytes) : NewTreeMemTableFactory();
    const rocksdb::Status status = OpenRocks(
        Access::kReadWrite, options, path, {{"default", options}, {"own", own}}, &families_, &db_);
    CHECK_MSG(status.ok(), status.ToString());
  }
  ~Pair() {
    for (rocksdb::ColumnFamilyHandle* family : families_) db_->DestroyColumnFamilyHandle(family);
  }
  rocksdb::DB* db() { return db_.get(); }
  rocksdb::ColumnFamilyHandle* list() { return families_[0]; }
  rocksdb::ColumnFamilyHandle* own() { return families_[1]; }
  void Put(const std::string& key, const std::string& value) {
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      ASSERT_TRUE(db_->Put(Unlogged(), family, key, value).ok());
    }
  }
  void Delete(const std::string& key) {
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      ASSERT_TRUE(db_->Delete(Unlogged(), family, key).ok());
    }
  }
  // All keys in one batch, of which `announced` is said before.
  void PutAll(const std::vector<std::string>& keys, const std::string& value,
              std::span<const std::string_view> announced) {
    for (rocksdb::ColumnFamilyHandle* family : families_) {
      rocksdb::WriteBatch batch;
      for (const std::string& key : keys) ASSERT_TRUE(batch.Put(family, key, value).ok());
      AnnounceInserts(announced);
      const rocksdb::Status status = db_->Write(Unlogged(), &batch);
      AnnounceInserts({});
      ASSERT_TRUE(status.ok());
    }
  }

 private:
  static rocksdb::WriteOptions Unlogged() {
    rocksdb::WriteOptions options;
    options.disableWAL = true;
    return options;
  }
  std::unique_ptr<rocksdb::DB> db_;
  std::vector<rocksdb::ColumnFamilyHandle*> families_;
};

struct MemTableParts : OwnMemTable {
  using OwnMemTable::LookupScope;

  struct CountedCursor final : Cursor {
    explicit CountedCursor(int* counter) : destroyed(counter) {}
    ~CountedCursor() override { ++*destroyed; }
    bool Valid() const override { return false; }
    const char* key() const override { return nullptr; }
    void Next() override {}
    void Prev() override {}
    void Seek(const rocksdb::Slice&, const char*) override {}
    void SeekForPrev(const rocksdb::Slice&, const char*) override {}
    void SeekToFirst() override {}
    void SeekToLast() override {}
    int* destroyed;
  };
};

TEST(MemTableLookupTest, ItsCursorIsDestroyedOnceWhetherOrNotRocksDbFreesIt) {
  for (const bool freed_by_rocksdb : {false, true}) {
    int destroyed = 0;
    {
      const MemTableParts::LookupScope scope;
      auto* cursor = new MemTableParts::CountedCursor(&destroyed);
      if (freed_by_rocksdb) delete cursor;
    }
    EXPECT_EQ(destroyed, 1);
  }
}

TEST(MemTableLookupTest, TheCursorOfAnOpenScanSurvivesALookup) {
  int destroyed = 0;
  const auto scan = std::make_unique<MemTableParts::CountedCursor>(&destroyed);
  { const MemTableParts::LookupScope scope; }
  EXPECT_EQ(destroyed, 0);
}

// Keys as they are stored, a few that are written again and again, keys that share all that a slot
// is chosen by, and any others.
std::string RandomKey(Random& random) {
  std::string key;
  switch (random.Uniform(10)) {
    case 0:
      for (uint64_t i = random.Uniform(12); i > 0; --i)
        key += static_cast<char>(random.Uniform(3) * 127);
      return key;
    case 1:
      return std::string("\0\1\2\3\4\5\6\7\10hot", 12);
    case 2:
      key.push_back(static_cast<char>(random.Uniform(3)));
      PutBig64(&key, 42);
      return key + std::to_string(random.Uniform(2000));
    case 6:
    case 7:
      return PageId{random.Uniform(500), random.Uniform(3)}.Key();
    case 3:
    case 4:
    case 5:
      return {"anst"[random.Uniform(4)]};
    default:
      key.push_back(random.OneIn(20) ? '\1' : '\0');
      PutBig64(&key, random.Uniform(5000) * 0x9e3779b97f4a7c15);
      return key + "k";
  }
}

void ExpectSame(rocksdb::Iterator* a, rocksdb::Iterator* b) {
  ASSERT_EQ(a->Valid(), b->Valid());
  if (!a->Valid()) return;
  ASSERT_EQ(a->key(), b->key());
  ASSERT_EQ(a->value(), b->value());
}

void Walk(Pair* pair, const rocksdb::Snapshot* snapshot, Random& random) {
  rocksdb::ReadOptions options;
  options.snapshot = snapshot;
  std::unique_ptr<rocksdb::Iterator> list(pair->db()->NewIterator(options, pair->list()));
  std::optional<VisibleThrough> visible;
  if (random.OneIn(2)) {
    visible.emplace(snapshot != nullptr ? snapshot->GetSequenceNumber()
                                        : pair->db()->GetLatestSequenceNumber());
  }
  std::unique_ptr<rocksdb::Iterator> own(pair->db()->NewIterator(options, pair->own()));
  visible.reset();
  auto both = [&](auto move) {
    move(list.get());
    move(own.get());
    ExpectSame(list.get(), own.get());
  };
  for (int i = 0; i < 20 && !testing::Test::HasFatalFailure(); ++i) {
    const std::string key = RandomKey(random);
    switch (random.Uniform(4)) {
      case 0:
        both([&](rocksdb::Iterator* it) { it->Seek(key); });
        break;
      case 1:
        both([&](rocksdb::Iterator* it) { it->SeekForPrev(key); });
        break;
      case 2:
        both([](rocksdb::Iterator* it) { it->SeekToFirst(); });
        break;
      case 3:
        both([](rocksdb::Iterator* it) { it->SeekToLast(); });
        break;
    }
    for (uint64_t steps = random.Uniform(50); steps > 0 && list->Valid(); --steps) {
      const bool next = random.Uniform(4) > 0;
      both([next](rocksdb::Iterator* it) { next ? it->Next() : it->Prev(); });
    }
    std::string a, b;
    ASSERT_EQ(pair->db()->Get(options, pair->list(), key, &a).code(),
              pair->db()->Get(options, pair->own(), key, &b).code());
    ASSERT_EQ(a, b);
  }
}

class MemTableTest : public ::testing::TestWithParam<Kind> {};
INSTANTIATE_TEST_SUITE_P(Own, MemTableTest, ::testing::Values(Kind::kHash, Kind::kTree),
                         [](const auto& info) {
                           return info.param == Kind::kHash ? "Hash" : "Tree";
                         });

TEST_P(MemTableTest, ReadsLikeRocksDbsOwn) {
  const uint64_t seed = test::Seed();
  Random random(seed);
  for (int run = 0; run < 5 && !HasFatalFailure(); ++run) {
    ScratchDirectory scratch;
    Pair pair(GetParam(), scratch.path());
    std::vector<const rocksdb::Snapshot*> snapshots = {nullptr};
    const uint64_t operations = 100 + random.Uniform(20000);
    for (uint64_t i = 0; i < operations && !HasFatalFailure(); ++i) {
      const std::string key = RandomKey(random);
      if (random.OneIn(5)) {
        pair.Delete(key);
      } else {
        pair.Put(key, std::to_string(i));
      }
      if (random.OneIn(200)) Walk(&pair, snapshots[random.Uniform(snapshots.size())], random);
      if (random.OneIn(2000)) snapshots.push_back(pair.db()->GetSnapshot());
      if (random.OneIn(10000)) {
        ASSERT_TRUE(pair.db()->Flush({}, {pair.list(), pair.own()}).ok());
      }
    }
    for (const rocksdb::Snapshot* snapshot : snapshots) {
      Walk(&pair, snapshot, random);
      if (snapshot != nullptr) pair.db()->ReleaseSnapshot(snapshot);
    }
  }
}

// What is announced makes insertions faster, and changes nothing else even when it is not what
// comes.
TEST_P(MemTableTest, AnnouncedKeysAreInsertedLikeOthers) {
  const uint64_t seed = test::Seed();
  Random random(seed);
  ScratchDirectory scratch;
  Pair pair(GetParam(), scratch.path());
  for (int i = 0; i < 300 && !HasFatalFailure(); ++i) {
    std::vector<std::string> keys(random.Uniform(random.OneIn(10) ? 1000 : 100));
    for (std::string& key : keys) key = RandomKey(random);
    std::vector<std::string_view> announced(keys.begin(), keys.end());
    if (random.OneIn(4)) announced.resize(random.Uniform(announced.size() + 1));
    if (random.OneIn(4)) announced.insert(announced.begin(), {"other", "keys"});
    pair.PutAll(keys, std::to_string(i), announced);
    if (random.OneIn(10)) Walk(&pair, nullptr, random);
  }
  Walk(&pair, nullptr, random);
}

// Of each key the writer raises the value by 1, in the order of the rounds: whatever a reader's
// snapshot is, it shows a prefix of that.
TEST_P(MemTableTest, ReadersSeeWholeSnapshotsWhileItIsWritten) {
  ScratchDirectory scratch;
  Pair pair(GetParam(), scratch.path());
  constexpr uint64_t kKeys = 500;
  constexpr uint64_t kRounds = 60;
  std::vector<std::string> keys;
  for (uint64_t i = 0; i < kKeys; ++i) {
    std::string key(1, '\0');
    // Half of them are neighbours.
    PutBig64(&key, i % 2 == 0 ? i : i * 0x9e3779b97f4a7c15);
    keys.push_back(key);
  }
  std::atomic<bool> done = false;
  std::vector<std::thread> readers;
  for (int r = 0; r < 2; ++r) {
    readers.emplace_back([&, r] {
      while (!done.load()) {
        rocksdb::ReadOptions options;
        options.snapshot = pair.db()->GetSnapshot();
        std::unique_ptr<rocksdb::Iterator> it(pair.db()->NewIterator(options, pair.own()));
        std::map<std::string, uint64_t> seen;
        const bool forward = r == 0;
        std::string last;
        for (forward ? it->SeekToFirst() : it->SeekToLast(); it->Valid();
             forward ? it->Next() : it->Prev()) {
          const std::string key = it->key().ToString();
          EXPECT_TRUE(last.empty() || (forward ? last < key : key < last));
          last = key;
          seen[key] = std::stoull(it->value().ToString());
        }
        const uint64_t newest = seen[keys[0]];
        uint64_t before = newest;
        for (const std::string& key : keys) {
          const uint64_t round = seen[key];
          EXPECT_TRUE(round == before || (before == newest && round + 1 == newest));
          before = round;
        }
        it.reset();
        pair.db()->ReleaseSnapshot(options.snapshot);
      }
    });
  }
  for (uint64_t round = 1; round <= kRounds; ++round) {
    for (const std::string& key : keys) pair.Put(key, std::to_string(round));
  }
  done = true;
  for (std::thread& reader : readers) reader.join();
}

// New neighbours appear before a key, and new versions of it, while it is looked for.
TEST_P(MemTableTest, AKeyIsFoundWhileOthersAreInsertedBesideIt) {
  ScratchDirectory scratch;
  Pair pair(GetParam(), scratch.path());
  const std::string key(12, '\5');
  pair.Put(key, "0");
  std::atomic<uint64_t> written = 0;
  std::atomic<bool> done = false;
  std::thread reader([&] {
    while (!done.load()) {
      const uint64_t least = written.load();
      rocksdb::ReadOptions options;
      options.snapshot = pair.db()->GetSnapshot();
      std::string first, second;
      EXPECT_TRUE(pair.db()->Get(options, pair.own(), key, &first).ok());
      EXPECT_TRUE(pair.db()->Get(options, pair.own(), key, &second).ok());
      EXPECT_EQ(first, second);
      EXPECT_GE(std::strtoull(first.c_str(), nullptr, 10), least);
      pair.db()->ReleaseSnapshot(options.snapshot);
    }
  });
  for (uint64_t i = 1; i <= 30000; ++i) {
    std::string neighbour = key;
    neighbour.back() = '\4';
    PutBig64(&neighbour, i);
    pair.Put(neighbour, "");
    pair.Put(key, std::to_string(i));
    written = i;
  }
  done = true;
  reader.join();
}

// Whatever is moved to make room for others stays in its place for who reads.
TEST_P(MemTableTest, NothingIsMissedOrSeenTwiceWhileOthersMakeRoom) {
  ScratchDirectory scratch;
  Pair pair(GetParam(), scratch.path());
  constexpr uint64_t kKeys = test::kSanitized ? 20'000 : 60'000;
  const uint64_t seed = test::Seed();
  // In runs up and down, and anywhere.
  const auto key_of = [](uint64_t i) {
    std::string key(1, '\0');
    const uint64_t run = i / 64 * 0x9e3779b97f4a7c15;
    PutBig64(&key, i / 64 % 3 == 0 ? run + i % 64 : i / 64 % 3 == 1 ? run - i % 64 : run ^ i << 40);
    return key.append(std::to_string(i));
  };
  std::atomic<uint64_t> written = 0;
  std::vector<std::thread> readers;
  for (int r = 0; r < 2; ++r) {
    readers.emplace_back([&, r] {
      Random random(seed + static_cast<uint64_t>(r));
      for (uint64_t least = 0; least < kKeys && !HasFailure();) {
        least = written.load();
        rocksdb::ReadOptions options;
        options.snapshot = pair.db()->GetSnapshot();
        std::unique_ptr<rocksdb::Iterator> it(pair.db()->NewIterator(options, pair.own()));
        for (int i = 0; i < 200 && least > 0; ++i) {
          const std::string key = key_of(random.Uniform(least));
          std::string value;
          EXPECT_TRUE(pair.db()->Get(options, pair.own(), key, &value).ok());
          random.OneIn(2) ? it->Seek(key) : it->SeekForPrev(key);
          ASSERT_TRUE(it->Valid());
          EXPECT_EQ(it->key(), key);
        }
        uint64_t seen = 0;
        std::string last;
        for (r == 0 ? it->SeekToFirst() : it->SeekToLast(); it->Valid();
             r == 0 ? it->Next() : it->Prev()) {
          const std::string key = it->key().ToString();
          EXPECT_TRUE(last.empty() || (r == 0 ? last < key : key < last));
          last = key;
          ++seen;
        }
        EXPECT_GE(seen, least);
        it.reset();
        pair.db()->ReleaseSnapshot(options.snapshot);
      }
    });
  }
  for (uint64_t i = 0; i < kKeys; ++i) {
    pair.Put(key_of(i), "");
    written = i + 1;
  }
  for (std::thread& reader : readers) reader.join();
}

// They share a slot of the hash table, and come as a batch has them. Without an index this takes
// minutes.
TEST_P(MemTableTest, KeysOfAnotherDatabaseMayComeInOrder) {
  ScratchDirectory scratch;
  Pair pair(GetParam(), scratch.path());
  pair.Put(std::string(1, '\0'), "");
  for (uint64_t i = 0; i < 100000; ++i) {
    std::string key(1, '\1');
    PutBig64(&key, i);
    pair.Put(key, "");
  }
  std::unique_ptr<rocksdb::Iterator> it(pair.db()->NewIterator({}, pair.own()));
  size_t count = 0;
  for (it->SeekToFirst(); it->Valid(); it->Next()) ++count;
  EXPECT_EQ(count, 100001u);
}

}  // namespace
}  // namespace metastore::engine
