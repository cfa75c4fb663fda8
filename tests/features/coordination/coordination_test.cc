// ONCE, revisions and locks in the state machine, with a clock that the test sets. Each entry is
// also applied by a second replica, which has no clients and restarts every time.
#include <gtest/gtest.h>

#include <map>
#include <sstream>
#include <string>
#include <vector>

#include "commands/core/command_table.h"
#include "features/coordination/state/lock.h"
#include "features/coordination/state/token_store.h"
#include "machine/state_machine.h"
#include "tests/support/memory_engine.h"
#include "types/tree/writable_tree.h"

namespace metastore::coordination {
namespace {

using replica::BatchBuilder;
using replica::ItemKind;

class CoordinationTest : public testing::Test {
 protected:
  void TearDown() override {
    EXPECT_TRUE(engine_.tables() == other_engine_.tables());
    EXPECT_TRUE(CheckTokens(*engine_.NewView(0)).ok());
    EXPECT_TRUE(CheckLocks(*engine_.NewView(0)).ok());
  }

  // Returns the reply with spaces for line ends, and of an error only the first word.
  std::string Apply(BatchBuilder* batch) {
    std::string data;
    replica::BeginEntry(now_ms_, /*seed=*/++index_, &data, {}, version_);
    const replica::BatchHeader header = {
        .node = 1, .incarnation = 1, .seq = index_, .count = batch->count()};
    data += EncodeBatch(header, batch->Take());
    const raft::Entry entry = {1, index_, raft::EntryType::kNormal,
                               std::make_shared<const std::string>(data)};
    std::vector<replica::LaneReply> replies;
    replica::StateMachine other(&other_engine_, 2, 7, server::FindCommandSpec);
    for (replica::StateMachine* machine : {&machine_, &other}) {
      machine->Apply(entry, &replies);
      machine->Commit();
    }
    std::string reply;
    std::istringstream words(replies.at(0).reply.bytes);
    for (std::string word; words >> word && !reply.starts_with('-');)
      reply += (reply.empty() ? "" : " ") + word;
    return reply;
  }
  BatchBuilder Build(const std::vector<std::string>& lines) const {
    BatchBuilder batch;
    for (const std::string& line : lines) {
      std::vector<std::string> words;
      std::istringstream in(line);
      for (std::string word; in >> word;) words.push_back(word);
      const std::vector<std::string_view> args(words.begin(), words.end());
      const bool reads =
          FindSubcommand(server::FindCommandSpec(args[0]), args)->handler.read != nullptr;
      batch.Add(reads ? ItemKind::kRead : ItemKind::kWrite, protocol_, db_, args);
    }
    return batch;
  }
  std::string Run(const std::string& line) {
    BatchBuilder batch = Build({line});
    return Apply(&batch);
  }
  std::string Exec(const std::vector<std::string>& lines) {
    BatchBuilder batch, commands = Build(lines);
    batch.AddTransaction(protocol_, {}, &commands);
    return Apply(&batch);
  }
  std::string Number(const std::string& line) {
    const std::string reply = Run(line);
    EXPECT_EQ(reply[0], ':') << line << ": " << reply;
    return reply.substr(1);
  }
  void Sweep() {
    BatchBuilder batch;
    batch.Add(ItemKind::kSweep, 2, 0, {});
    Apply(&batch);
  }

  testing_support::MemoryEngine engine_, other_engine_;
  replica::StateMachine machine_{&engine_, 1, 1, server::FindCommandSpec};
  raft::Index index_ = 0;
  int64_t now_ms_ = 1'000'000;
  uint8_t version_ = engine::kMachineVersion;
  int protocol_ = 2;
  int db_ = 0;
};

TEST_F(CoordinationTest, ATokenBelongsToOneCommand) {
  BatchBuilder same_entry = Build({"ONCE t APPEND ab c", "ONCE t APPEND ab c"});
  EXPECT_EQ(Apply(&same_entry), ":1 :1");
  EXPECT_EQ(Run("once t append ab c"), ":1");
  EXPECT_EQ(Run("ONCE t APPEND a bc"), "-ONCEMISMATCH");
  EXPECT_EQ(Exec({"ONCE t", "APPEND ab c"}), "-ONCEMISMATCH");
  db_ = 1;
  EXPECT_EQ(Run("ONCE t APPEND ab c"), "-ONCEMISMATCH");
}

TEST_F(CoordinationTest, ATokenOutlivesFlushesUntilItsRetentionEnds) {
  Run("ONCE old INCR n");
  now_ms_ += 300'000;
  Run("ONCE new INCR n");
  Run("FLUSHALL");
  Run("SET n 10");
  Sweep();
  EXPECT_EQ(Run("ONCE old INCR n"), ":1");
  ++now_ms_;
  EXPECT_EQ(Run("ONCE old INCR n"), ":11");
  EXPECT_EQ(Run("ONCE new INCR n"), ":2");
  now_ms_ += 400'000;
  EXPECT_GT(CountTokensToSweep(*engine_.NewView(now_ms_)), 0U);
  Sweep();
  EXPECT_EQ(TokenQueue::Read(engine_.txn()).bytes, 0u);
  EXPECT_EQ(CountTokensToSweep(*engine_.NewView(now_ms_)), 0U);
}

TEST_F(CoordinationTest, AnErrorIsStoredButARefusalIsNot) {
  Run("SET k text");
  EXPECT_EQ(Run("ONCE t INCR k"), "-ERR");
  Run("DEL k");
  EXPECT_EQ(Run("ONCE t INCR k"), "-ERR");
  EXPECT_EQ(Run("ONCE s EVALSHA " + std::string(40, 'a') + " 0"), "-NOSCRIPT");
  const std::string fails_late = R"(ONCE s EVAL redis.call('incr','k');return{err='OOM\32x'} 0)";
  EXPECT_EQ(Run(fails_late), "-OOM");
  EXPECT_EQ(Run(fails_late), "-OOM");
  EXPECT_EQ(Run("GET k"), "$1 1");
}

TEST_F(CoordinationTest, AReplyThatCannotBeRepeatedStillPreventsASecondRun) {
  Run("RPUSH l " + std::string(kMaxStoredReplyBytes, 'x') + " a b c");
  EXPECT_GT(Run("ONCE large LPOP l").size(), kMaxStoredReplyBytes);
  EXPECT_EQ(Run("ONCE large LPOP l"), "-ONCEREPLY");
  Run("ONCE string LPOP l");
  Run("ONCE array LPOP l 1");
  protocol_ = 3;
  EXPECT_EQ(Run("ONCE string LPOP l"), "$1 a");
  EXPECT_EQ(Run("ONCE array LPOP l 1"), "-ONCEREPLY");
  EXPECT_EQ(Run("LLEN l"), ":1");
}

TEST_F(CoordinationTest, StoredRepliesDoNotDependOnTheNode) {
  replica::OwnClientSettings settings;
  settings.encoding_limits.set_max_listpack_entries = 0;
  machine_.set_own_client_settings(settings);
  Run("SADD s a b c d e f g h");
  const std::vector<std::string> lines = {"ONCE t", "SRANDMEMBER s -20", "OBJECT ENCODING s",
                                          "SPOP s", "PUBLISH c m",       "DUMP s"};
  const std::string first = Exec(lines);
  EXPECT_TRUE(first.starts_with("*6 +OK *20")) << first;
  EXPECT_EQ(Exec(lines), first);
  EXPECT_EQ(Run("SCARD s"), ":7");
}

TEST_F(CoordinationTest, InvalidPrefixesInTheLogAreErrors) {
  for (const char* line : {"ONCE t NOSUCH", "ONCE t SET k", "ONCE t GET k", "ONCE t LOCK X",
                           "ONCE t ONCE u DEL k", "IFREV k x DEL k", "ONCE t IFREV k 0"}) {
    EXPECT_EQ(Run(line), "-ERR") << line;
  }
  EXPECT_TRUE(Exec({"ONCE t", "ONCE t INCR n"}).starts_with("*2 +OK -ERR"));
}

TEST_F(CoordinationTest, ARevisionGrowsWithEveryChange) {
  version_ = engine::kMovesScores;
  Run("MSET k old renamed old copied old");
  db_ = 1;
  Run("SET k swapped");
  db_ = 0;
  version_ = engine::kCoordination;
  int64_t last = std::stoll(Number("REVISION k"));
  EXPECT_EQ(last, 1);
  const std::vector<std::string> changes[] = {{"SWAPDB 0 1"},
                                              {"SWAPDB 0 1"},
                                              {"APPEND k x"},
                                              {"EXPIRE k 9"},
                                              {"PERSIST k"},
                                              {"RENAME renamed k"},
                                              {"COPY copied k REPLACE"},
                                              {"SETRANGE k 100000 x"},
                                              {"SETBIT k 7 0"},
                                              {"DEL k", "HSET k f " + std::string(20'000, 'v')},
                                              {"HSET k f w"},
                                              {"HEXPIRE k 9 FIELDS 1 f"},
                                              {"FLUSHALL", "RPUSH k " + std::string(20'000, 'v')},
                                              {"LSET k 0 w"}};
  for (const std::vector<std::string>& change : changes) {
    Exec(change);
    const int64_t revision = std::stoll(Number("REVISION k"));
    EXPECT_GT(revision, std::exchange(last, revision)) << change[0];
  }
  Exec({"SET other 1", "SET k v NX", "SWAPDB 0 0"});
  EXPECT_EQ(std::stoll(Number("REVISION k")), last);
  EXPECT_EQ(Run("REVISION missing"), ":0");
}

TEST_F(CoordinationTest, TheLargestRaisedRevisionIsExactInLua) {
  EXPECT_EQ(Run("RAISEREV 4503599627370497"), "-ERR");
  Run("RAISEREV 4503599627370496");
  Run("RAISEREV 5");
  Run("SET k v");
  EXPECT_EQ(Run("EVAL return(redis.call('revision','k')) 0"), ":4503599627370497");
}

TEST_F(CoordinationTest, RaisingTheRevisionChangesTheDigest) {
  Run("RAISEREV 1000");
  EXPECT_EQ(machine_.changes(), 1u);  // it counts the commands that changed the digest
  EXPECT_EQ(Run("RAISEREV 0"), ":1000");
  EXPECT_EQ(machine_.changes(), 1u);
}

TEST_F(CoordinationTest, AFailedConditionStopsItsCommandOrTransaction) {
  EXPECT_EQ(Run("IFREV k 0 INCR k"), ":1");
  const std::string guard = "IFREV k " + Number("REVISION k");
  EXPECT_EQ(Exec({guard, "IFLOCK l 5", "INCR k"}), "-NOTHELD");
  for (int attempt = 0; attempt < 2; ++attempt) {
    EXPECT_EQ(Exec({"ONCE t", guard, "INCR k", "INCR k"}), "*4 +OK +OK :2 :3");
  }
  EXPECT_EQ(Exec({guard, "INCR k"}), "-CONFLICT");
  EXPECT_EQ(Run("IFREV other 0 " + guard + " INCR k"), "-CONFLICT");
  EXPECT_EQ(Run("GET k"), "$1 3");
}

TEST_F(CoordinationTest, AnExpiredFieldFailsAConditionBeforeItIsDeleted) {
  Exec({"HSET h a 1 b 2", "HPEXPIRE h 10 FIELDS 1 a"});
  const std::string revision = Number("REVISION h");
  now_ms_ += 11;
  EXPECT_EQ(Run("IFREV h " + revision + " SET k v"), "-CONFLICT");
}

TEST_F(CoordinationTest, OnlyItsOwnerOrItsTtlEndsALock) {
  const std::string token = Number("LOCK ACQUIRE l a 100");
  Exec({"DEL l", "FLUSHALL", "SWAPDB 0 1"});
  EXPECT_EQ(Exec({"LOCK ACQUIRE l b 9", "LOCK RENEW l b 9", "LOCK RELEASE l b"}), "*3 $-1 $-1 :0");
  EXPECT_EQ(Number("LOCK RENEW l a 200"), token);
  EXPECT_EQ(Number("LOCK ACQUIRE l a 1"), token);
  now_ms_ += 199;
  EXPECT_EQ(Run("IFLOCK l " + token + " INCR n"), ":1");
  ++now_ms_;
  EXPECT_EQ(Run("IFLOCK l " + token + " INCR n"), "-NOTHELD");
  EXPECT_EQ(Exec({"LOCK RENEW l a 9", "LOCK RELEASE l a"}), "*2 $-1 :0");
  EXPECT_GT(std::stoll(Number("LOCK ACQUIRE l a 100")), std::stoll(token));
  EXPECT_EQ(Run("IFLOCK l " + token + " INCR n"), "-NOTHELD");
}

TEST_F(CoordinationTest, WaitersKeepTheirOrderAndSilentOnesLoseTheirPlaces) {
  const auto ask = [this](const std::string& owner) {
    return Run("LOCK ACQUIRE l " + owner + " 9000 QUEUE")[0] == ':';
  };
  EXPECT_TRUE(ask("holder"));
  for (const char* owner : {"dead", "gone", "z", "a"}) EXPECT_FALSE(ask(owner));
  Run("LOCK RELEASE l holder");
  now_ms_ += kPlaceTtlMs - 1;
  for (const char* owner : {"holder", "a", "z"}) EXPECT_FALSE(ask(owner));
  ++now_ms_;
  EXPECT_EQ(Run("LOCK ACQUIRE l newcomer 9"), "$-1");
  EXPECT_FALSE(ask("a"));
  EXPECT_EQ(Run("LOCK CANCEL l z"), ":1");
  EXPECT_TRUE(ask("a"));
  EXPECT_TRUE(CheckLocks(engine_.txn()).ok());
  now_ms_ += 9000;
  Sweep();
  EXPECT_EQ(CountClaims(engine_.txn()), 0u);
}

TEST(LockTest, AtTheLimitOnlyExistingClaimsProceed) {
  testing_support::MemoryEngine engine;
  engine.txn().BeginEntry(1, 1000, 0);
  WritableLock lock(engine.txn(), 0, "l", /*max_claims=*/2), other(engine.txn(), 0, "m", 2);
  EXPECT_GT(*lock.Acquire("a", 10, true), 0u);
  EXPECT_EQ(*lock.Acquire("b", 10, true), 0u);
  EXPECT_FALSE(lock.Acquire("c", 10, true).ok());
  EXPECT_FALSE(other.Acquire("c", 10, true).ok());
  engine.txn().BeginEntry(2, 1010, 0);
  EXPECT_GT(*lock.Acquire("b", 10, true), 0u);
  engine.Commit();
  EXPECT_TRUE(CheckLocks(engine.txn()).ok());
  types::WritableTree(engine.txn(), kLockTreesId, types::TreeKind::kDeadlines).EraseRanks(0, 1);
  EXPECT_FALSE(CheckLocks(engine.txn()).ok());
}

TEST(TokenStoreTest, OneEntryStoresABoundedAmount) {
  testing_support::MemoryEngine engine;
  engine::Txn& txn = engine.txn();
  const TokenLimits limits = {1000, UINT64_MAX};
  const std::string reply(kMaxStoredReplyBytes, '+');
  TokenStore store;
  std::string token = "t";
  for (; store.Admit(txn, limits, {"user", token}).ok(); token += 't')
    store.Add(txn, {"user", token}, reply);
  store.EndEntry(txn);
  EXPECT_EQ(TokenQueue::Read(txn).tokens, kMaxEntryTokenBytes / kMaxStoredReplyBytes);
  EXPECT_TRUE(store.Admit(txn, limits, {"user", token}).ok());
  EXPECT_TRUE(CheckTokens(txn).ok());
  txn.Delete(engine::Family::kSystem, "o" + std::string(8, '\0'));
  EXPECT_FALSE(CheckTokens(txn).ok());
}

TEST(TokenIndexTest, FindsExactlyWhatItHoldsDespiteCollisions) {
  Random random(1);
  TokenIndex index;
  std::map<uint32_t, uint64_t> hashes;
  const auto holds = [&](uint64_t hash, uint32_t chunk) {
    return index.Find(hash, [chunk](uint32_t candidate) { return candidate == chunk; });
  };
  for (uint32_t step = 0; step < 20'000 || !hashes.empty(); ++step) {
    const auto chunk = static_cast<uint32_t>(random.Uniform(500));
    if (const auto held = hashes.extract(chunk)) {
      ASSERT_TRUE(holds(held.mapped(), chunk));
      index.Erase(held.mapped(), chunk);
      ASSERT_FALSE(holds(held.mapped(), chunk));
    } else if (step < 20'000) {
      // All in one table, and crowded where its positions wrap around.
      index.Insert(hashes[chunk] = (random.Uniform(300) - 150) << 32, chunk);
    }
  }
  EXPECT_LE(index.memory_bytes(), 64u);
}

}  // namespace
}  // namespace metastore::coordination
