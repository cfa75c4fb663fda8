// Commands on large collections and values, through the state machine and the real engine.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>

#include <set>

#include "base/parse.h"
#include "cli/tools/check.h"
#include "engine/blob_files.h"
#include "machine/state_machine.h"
#include "replica/roles/apply_backlog.h"
#include "tests/support/backlog.h"
#include "tests/support/collection_load.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "tests/support/unpaged.h"
#include "types/legacy/conversion.h"

namespace metastore::replica {
namespace {

using std::to_string;
using testing::StartsWith;

std::vector<std::string> Split(const std::string& line) {
  std::vector<std::string> words;
  CHECK(SplitWords(line, &words));
  return words;
}

class TestNode {
 public:
  explicit TestNode(uint8_t machine_version = engine::kMachineVersion) : version(machine_version) {
    Restart();
  }

  // Loses what is not committed.
  void Restart() {
    machine.reset();
    store.reset();
    store = std::move(*engine::Engine::Open({.directory = directory.path()}));
    machine = std::make_unique<StateMachine>(store.get(), 1, 1, FindDataCommand);
  }

  // `commands` are separated by ';'.
  raft::Entry NextEntry(const std::string& commands, ItemKind kind = ItemKind::kWrite) const {
    BatchBuilder batch;
    if (kind != ItemKind::kWrite) batch.Add(kind, 2, 0, {});
    std::istringstream lines(commands);
    for (std::string line; std::getline(lines, line, ';');) {
      const std::vector<std::string> words = Split(line);
      const std::vector<std::string_view> args(words.begin(), words.end());
      const bool write = commands::FindSubcommand(FindDataCommand(args[0]), args)->handler.write;
      batch.Add(write ? ItemKind::kWrite : ItemKind::kRead, 2, 0, args);
    }
    const uint64_t index = machine->applied().index + 1;
    const BatchHeader header{1, 1, index, 0, index, batch.count()};
    std::string data;
    BeginEntry(1000, index, &data, {}, version, 0, command_memory_bytes);
    data += EncodeBatch(header, batch.Take());
    return {1, index, raft::EntryType::kNormal, std::make_shared<std::string>(std::move(data))};
  }
  std::string Apply(const raft::Entry& entry) const {
    std::vector<LaneReply> replies;
    machine->Apply(entry, &replies);
    return replies.at(0).reply.bytes;
  }
  std::string Run(const std::string& commands, ItemKind kind = ItemKind::kWrite) const {
    std::string reply = Apply(NextEntry(commands, kind));
    machine->Commit();
    return reply;
  }
  // Runs the commands for each number in [first, end), which replaces '#'. `old` replaces '@'.
  void Repeat(const std::string& commands, int first, int end,
              const std::function<int(int)>& old = nullptr) const {
    std::string batch;
    for (int i = first; i < end; ++i) {
      const int other = old ? old(i) : 0;
      for (const char c : commands) {
        if (c == '#' || c == '@') {
          batch += to_string(c == '#' ? i : other);
        } else {
          batch += c;
        }
      }
      batch += ';';
      if (i % 100 != 0 && i + 1 < end) continue;
      const std::string replies = "\n" + Run(std::exchange(batch, {}));
      ASSERT_EQ(replies.find("\n-"), std::string::npos) << replies;
    }
  }
  void ReclaimAll() const {
    while (types::NeedsReclaim(*store->NewView(0))) Run("", ItemKind::kReclaim);
  }

  // The meter's steps, and the tombstones that RocksDB has skipped on this thread.
  uint64_t Steps() const {
    return store->txn().work() + 20 * rocksdb::get_perf_context()->internal_delete_skipped_count;
  }
  size_t DataRows() const {
    size_t rows = 0;
    const auto it = store->txn().NewIterator(engine::Family::kData, {}, {});
    for (it->Seek({}); it->Valid(); it->Next()) ++rows;
    return rows;
  }
  // What the offline check finds after a kill -9 that follows a flush.
  std::string Findings() const {
    CHECK_OK(store->Flush());
    const engine::ScratchDirectory copy;
    engine::CopyAsAfterKill(directory.path(), copy / "node");
    std::string text;
    engine::Findings findings(3, [&](const std::string& line) { text += line; });
    const auto node = std::move(*engine::StoppedNode::Open(copy / "node", &findings, [](auto&) {}));
    CHECK_MSG(node->OpenDatabase(), text);
    CheckState(node.get(), &findings);
    return text;
  }

  uint8_t version;
  uint64_t command_memory_bytes = 4 << 20;
  engine::ScratchDirectory directory;
  std::unique_ptr<engine::Engine> store;
  std::unique_ptr<StateMachine> machine;
};

int FromEnvironment(const char* name, int otherwise) {
  return std::getenv(name) != nullptr ? std::atoi(std::getenv(name)) : otherwise;
}

struct Churn {
  std::string add;     // the element '#'
  std::string remove;  // the element '@', and reads what is left
};
enum class Victim { kOldest, kNewest, kMiddle, kRandom };

// The cost after `operations`, relative to the cost at first. Element 1 is never chosen.
double Ageing(uint8_t version, const Churn& churn, Victim victim, int size, int operations) {
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  const TestNode node(version);
  if (churn.add[0] == 'X') node.Run("XGROUP CREATE k g 0 MKSTREAM");
  // Too many to stay packed, whatever `size` is.
  int next = size + 200;
  node.Repeat(churn.add, 1, next);
  node.Repeat(churn.remove, size + 1, next, [](int i) { return i; });
  std::vector<int> live;
  for (int i = 2; i <= size; ++i) live.push_back(i);
  Random random(1);
  size_t turn = 0;
  const auto replace = [&](int added) {
    const size_t n = live.size();
    const size_t places[] = {turn % n, n - 1, n / 2 + turn % (n / 2), random.Uniform(n)};
    ++turn;
    return std::exchange(live[places[static_cast<int>(victim)]], added);
  };
  const auto cost = [&](int count) {
    const uint64_t before = node.Steps();
    node.Repeat(churn.add + ";" + churn.remove, next, next + count, replace);
    next += count;
    return static_cast<double>(node.Steps() - before);
  };
  const double fresh = cost(300);
  cost(operations);
  return cost(300) / fresh;
}

// `make ageing-test` raises the numbers.
TEST(AgeingTest, CostStaysLevelUnderAnyChurn) {
  const Churn churns[] = {{"LPUSH k #", "LREM k -1 @;LINDEX k 50"},
                          {"RPUSH k #", "LPOP k;LRANGE k 0 2"},
                          {"SADD k #", "SREM k @;SRANDMEMBER k"},
                          {"ZADD k # #", "ZREMRANGEBYSCORE k @ @;ZRANGE k 0 2;ZRANK k #"},
                          {"HSET k # v;HEXPIRE k 9# FIELDS 1 #", "HDEL k @;HSCAN k 0 COUNT 3"},
                          {"XADD k # f v;XREADGROUP GROUP g c STREAMS k >",
                           "XACK k g @;XDEL k @;XPENDING k g - + 3 c;XRANGE k - + COUNT 3"}};
  for (const Churn& churn : churns) {
    for (const Victim victim :
         {Victim::kOldest, Victim::kNewest, Victim::kMiddle, Victim::kRandom}) {
      const bool scans = churn.remove.starts_with("LREM");  // O(n) by definition
      for (const int size : {100, scans ? 1000 : FromEnvironment("AGEING_ELEMENTS", 3000)}) {
        EXPECT_LE(Ageing(engine::kMachineVersion, churn, victim, size,
                         FromEnvironment("AGEING_OPERATIONS", 6000)),
                  1.5)
            << churn.remove << ", " << size << " elements, pattern " << static_cast<int>(victim);
      }
    }
  }
  // The measure does detect tombstones.
  EXPECT_GT(Ageing(types::kUnpagedVersion, churns[0], Victim::kRandom, 400, 2000), 1.5);
}

TEST(LargeCollectionTest, ATrimCostsLessThanAStepPerElementAndItsPagesAreReclaimed) {
  const std::string cases[][3] = {{"RPUSH k #", "LTRIM k 50000 -50001", "LLEN k"},
                                  {"RPUSH k x", "LREM k 100000 x", "LLEN k"},
                                  {"XADD k # f v", "XTRIM k MAXLEN 20000", "XLEN k"},
                                  {"XADD k # f v", "XTRIM k MINID 100001", "XLEN k"},
                                  {"ZADD k # #", "ZREMRANGEBYSCORE k 11 100010", "ZCARD k"}};
  for (const auto& [add, trim, count] : cases) {
    const TestNode node;
    node.Repeat(add, 1, 120'001);
    const size_t pages = node.DataRows();
    const uint64_t before = node.store->txn().work();
    node.Run(trim);
    EXPECT_LT(node.store->txn().work() - before, 120'000u) << trim;
    EXPECT_EQ(node.Run(count), ":20000\r\n") << trim;
    EXPECT_EQ(node.Findings(), "");
    node.ReclaimAll();
    EXPECT_LT(node.DataRows(), pages / 3) << trim;
    node.Run("DEL k");
    node.ReclaimAll();
    EXPECT_EQ(node.DataRows(), 1u);  // the empty queue of detached pages
  }
}

TEST(LargeCollectionTest, StaleMembersAreInvisibleAndCanBeAddedAgain) {
  const TestNode node, eager(types::kUnpagedVersion);
  for (const TestNode* each : {&node, &eager}) each->Repeat("ZADD k # #", 0, 4000);
  const auto both = [&](const std::string& line) { EXPECT_EQ(node.Run(line), eager.Run(line)); };
  both("ZREMRANGEBYRANK k 0 1999");
  both("ZREM k 4;ZADD k XX 1 5;ZADD k 6 6 9999 7;ZINCRBY k 1 8;ZADD k 9 9;ZREM k 9");
  both("COPY k copy");
  for (int swept = 0; swept < 2; ++swept, node.ReclaimAll()) {
    both("ZMSCORE k 4 5 6 7 8 9;ZRANK k 3;ZCARD k;ZSCAN k 0 COUNT 9999;ZINTER 2 k copy WITHSCORES");
    EXPECT_EQ(node.Findings(), "");
  }
}

TEST(LargeCollectionTest, RepeatedLongTrimsLeaveNoMoreBehindWithoutTheBackgroundSweep) {
  const TestNode node;
  std::vector<size_t> pages;
  for (int round = 0; round < 12; ++round) {
    node.Repeat("ZADD k # #", round * 5000, (round + 1) * 5000);
    node.Run("ZREMRANGEBYRANK k 0 -5001");
    pages.push_back(node.DataRows());
  }
  EXPECT_LE(pages.back(), pages[2] * 3 / 2);
  node.Repeat("ZADD k # #", 0, 77);
  EXPECT_EQ(node.Run("ZCARD k"), ":5077\r\n");
  EXPECT_EQ(node.Findings(), "");
}

TEST(LargeCollectionTest, AScatteredLRemNeedsNeitherMemoryNorDiskSpace) {
  const TestNode node;
  const std::string padding(150, 'p');
  node.Repeat("RPUSH k x" + padding + " #", 0, 60'000);
  const size_t pages = node.DataRows();
  EXPECT_EQ(node.Apply(node.NextEntry("LREM k 0 x" + padding)), ":60000\r\n");
  EXPECT_LT(node.store->txn().weight().bytes(), 100'000u);
  node.machine->Commit();
  EXPECT_LE(node.DataRows(), pages);
  for (int round = 0; round < 2; ++round) {
    EXPECT_EQ(node.Run("LLEN k;LINDEX k 34567"), ":60000\r\n$5\r\n34567\r\n");
    EXPECT_EQ(node.Findings(), "");
    node.ReclaimAll();
  }
  EXPECT_LT(node.DataRows(), pages / 5);
}

TEST(LargeCollectionTest, ClientsNeverSeeTheRowsThatLRemHasHidden) {
  TestNode node, old(types::kUnpagedVersion);
  old.command_memory_bytes = 0;
  const auto both = [&](const std::string& line) {
    const std::string actual = node.Run(line), expected = old.Run(line);
    return testing::AssertionResult(actual == expected)
           << actual.substr(0, 200) << " instead of " << expected.substr(0, 200);
  };
  Random random(test::Seed());
  const auto below = [&](uint64_t end) { return to_string(random.Uniform(end)); };
  for (int round = 0; round < 12; ++round) {
    std::string fill = "LTRIM k 0 1999;RPUSH k";
    for (int i = 0; i < 6000; ++i) fill += " " + below(4);
    ASSERT_TRUE(both(fill + ";LREM k " + (round % 2 == 0 ? "0 " : "-1200 ") + below(4)));
    ASSERT_TRUE(types::NeedsReclaim(node.store->txn()));
    for (int step = 0; step < 30; ++step) {
      const std::string value = " " + below(4), index = below(3000);
      std::string sets = "LLEN k";  // these split filters beyond their limit
      for (int i = 0; i < 20; ++i) sets += ";LSET k -" + below(3000) + value;
      const std::string lines[] = {"LREM k " + below(800) + value,
                                   "LREM k -" + below(800) + value,
                                   "LPUSH k" + value + ";RPUSH k" + value,
                                   "LPOP k 300;RPOP k 3;LMOVE k k RIGHT LEFT",
                                   "LSET k " + index + " p;LINSERT k AFTER p" + value,
                                   "LTRIM k " + below(50) + " -1" + below(50),
                                   "COPY k copy;RENAME copy k",
                                   "LINDEX k " + index + ";LPOS k" + value + " RANK -9",
                                   sets};
      const std::string& line = lines[random.Uniform(std::size(lines))];
      ASSERT_TRUE(both(line + ";LRANGE k 0 -1")) << line;
      if (random.Uniform(20) == 0) node.Run("", ItemKind::kReclaim);
    }
    ASSERT_EQ(node.Findings(), "");
  }
}

TEST(ConversionTest, ClientsSeeNoDifferenceWhileOldCollectionsAreConverted) {
  TestNode node(types::kUnpagedVersion), old(types::kUnpagedVersion);
  for (const TestNode* each : {&node, &old}) {
    each->Run("XGROUP CREATE x g 0 MKSTREAM");
    each->Repeat(
        "RPUSH l #;SADD s #;SADD idle #;ZADD z # #;HSET h # v;HEXPIRE h # FIELDS 1 #;"
        "XADD x # f v;XREADGROUP GROUP g c STREAMS x >",
        1, 5000);
  }
  const auto both = [&](const std::string& line) { return node.Run(line) == old.Run(line); };
  const uint64_t version = types::VersionOf(node.store->txn(), 0, "idle");
  node.version = engine::kMachineVersion;
  Random random(test::Seed());
  int step = 0;
  do {
    const uint64_t seed = random.Next();
    for (const TestNode* each : {&node, &old}) {
      Random draws(seed);
      each->Repeat(
          "LINSERT l BEFORE @ #;LREM l 1 @;LPUSH l #;RPOP l;SREM s @;SADD s #;"
          "ZADD z # @;ZPOPMIN z;HDEL h @;HSET h # w;XADD x MAXLEN 4900 # f w;XDEL x @;"
          "XACK x g @;XREADGROUP GROUP g d STREAMS x >",
          5000 + 4 * step, 5004 + 4 * step, [&](int) { return 1 + draws.Uniform(5000); });
    }
    const bool hides = step < 12 && step % 4 == 1;
    ASSERT_TRUE(!hides || both("RENAME l l2;RENAME z z2;RENAME h h2;RENAME s s2;RENAME x x2"));
    node.Run("", ItemKind::kConvert);
    ASSERT_TRUE(!hides || both("RENAME l2 l;RENAME z2 z;RENAME h2 h;RENAME s2 s;RENAME x2 x"));
    if (++step % 10 != 0) continue;
    ASSERT_EQ(node.Findings(), "");
    node.Restart();
  } while (types::NeedsConversion(node.store->txn()));

  EXPECT_GT(step, 20);
  node.ReclaimAll();
  for (const std::string key : {"l", "s", "z", "h", "x", "idle"}) {
    EXPECT_TRUE(both("DUMP " + key)) << key;
    EXPECT_EQ(types::Record::Layout(types::Find(node.store->txn(), 0, key)->payload()),
              types::kPaged);
  }
  EXPECT_EQ(types::VersionOf(node.store->txn(), 0, "idle"), version);
  EXPECT_EQ(node.Findings(), "");
}

std::string RandomLetters(size_t count) {
  Random random(1);
  std::string text(count, 0);
  for (char& letter : text) letter = static_cast<char>('a' + random.Uniform(26));
  return text;
}

TEST(LargeValueTest, OverwritingOrDeletingDoesNotReadTheOldValue) {
  rocksdb::SetPerfLevel(rocksdb::kEnableCount);
  TestNode node;
  const std::string value = RandomLetters(64 << 10);
  const std::string writes =
      "SET k " + value + ";HSET h f " + value + ";SET big " + value + value + value;
  node.Run(writes);
  node.Restart();
  rocksdb::get_perf_context()->Reset();
  node.Run("EXPIRE k 100;" + writes + ";DEL k h");
  node.ReclaimAll();
  EXPECT_EQ(rocksdb::get_perf_context()->blob_read_count, 0u);
  node.Restart();
  EXPECT_TRUE(node.Run("GET big") == "$196608\r\n" + value + value + value + "\r\n");
  EXPECT_GT(rocksdb::get_perf_context()->blob_read_count, 0u);
}

TEST(LargeValueTest, BlobFilesAreCollectedAndVerified) {
  const TestNode node;
  const std::string value = RandomLetters(64 << 10);
  for (int i = 0; i < 300; ++i) node.Run("SET " + to_string(i) + " " + value);
  CHECK_OK(node.store->Flush());
  const uint64_t before = node.store->Stats().blob_bytes;
  node.Repeat("DEL #", 10, 300);
  node.ReclaimAll();
  CHECK_OK(node.store->Flush());
  for (bool more = true; more;) more = *node.store->Compact({.worthwhile = true});
  CHECK_OK(node.store->CollectBlobs(false).status());
  EXPECT_LT(node.store->Stats().blob_bytes, before / 20);
  EXPECT_EQ(node.Findings(), "");
  const std::string file = engine::FilesEndingIn(node.directory.path(), ".blob").back();
  engine::FlipBit(file, 100'000, 3);
  EXPECT_EQ(engine::VerifyBlobFile(file).code(), Code::kCorruption);
}

TEST(ApplyBacklogTest, OnlyReadsOfKeysThatNoPendingEntryWritesMayOvertake) {
  const TestNode node;
  const auto overtakes = [&](const std::string& read, const std::string& writes,
                             bool unobserved = false, int64_t now_ms = 1000,
                             raft::Index index = 1) {
    ApplyBacklog backlog(FindDataCommand);
    backlog.OnCommitted({node.NextEntry(writes)});
    backlog.OnGrant(index, 0, 1);
    const auto released = backlog.Release([=](raft::Term) { return unobserved ? 0 : UINT64_MAX; });
    const std::vector<std::string> words = Split(read);
    const std::vector<std::string_view> args(words.begin(), words.end());
    return !released.empty() && released[0].second.busy->Permits(*node.store->NewView(now_ms),
                                                                 *FindDataCommand(args[0]), args);
  };
  EXPECT_TRUE(overtakes("GET a", "LREM b 0 a;GET a"));
  EXPECT_TRUE(overtakes("GET a", "EVAL return 1 b", /*unobserved=*/true));
  EXPECT_FALSE(overtakes("GET a", "DEL b", false, /*now_ms=*/999));
  EXPECT_FALSE(overtakes("GET a", "DEL b", false, 1000, /*index=*/2));
  for (const char* read :
       {"MGET a b", "DBSIZE", "SCAN 0", "SORT_RO a GET *", "EVAL_RO return 1 a"}) {
    EXPECT_FALSE(overtakes(read, "DEL b")) << read;
  }
  for (const char* writes : {"DEL b;SET a 1", "RENAME b a", "SORT b STORE c STORE a", "FLUSHALL",
                             "SWAPDB 0 1", "EVAL return 1 b"}) {
    EXPECT_FALSE(overtakes("GET a", writes)) << writes;
  }
}

TEST(ApplyBacklogTest, ALongBacklogIsAnalysedOnlyWhileApplyMakesNoProgress) {
  constexpr raft::Index kEntries = 4096;
  static size_t lookups = 0;
  ApplyBacklog backlog([](std::string_view name) {
    ++lookups;
    return FindDataCommand(name);
  });
  const TestNode node;
  std::vector<raft::Entry> entries(kEntries, node.NextEntry("DEL b"));
  entries.back() = node.NextEntry("DEL last");
  for (raft::Index i = 0; i < kEntries; ++i) entries[i].index = i + 1;
  backlog.OnCommitted(entries);
  backlog.OnGrant(kEntries, 0, 1);
  const auto release = [&] { return backlog.Release([](raft::Term) { return UINT64_MAX; }); };

  for (raft::Index shown = 1; shown <= 100; ++shown) {
    EXPECT_TRUE(release().empty());
    backlog.OnShown(shown);
  }
  EXPECT_LT(lookups, kEntries);

  for (int call = 0; call < 8; ++call) EXPECT_TRUE(release().empty());
  const auto released = release();
  ASSERT_EQ(released.size(), 1u);
  const auto permits = [&](std::string_view key) {
    const std::string_view args[] = {"GET", key};
    return released[0].second.busy->Permits(*node.store->NewView(1000), *FindDataCommand("GET"),
                                            args);
  };
  EXPECT_TRUE(permits("a"));
  EXPECT_FALSE(permits("last"));
}

}  // namespace
}  // namespace metastore::replica
