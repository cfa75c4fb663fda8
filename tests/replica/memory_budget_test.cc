// command-memory, on state machines over real engines.
#include "base/memory_budget.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/parse.h"
#include "machine/state_machine.h"
#include "tests/support/collection_load.h"
#include "tests/support/scratch.h"
#include "tests/support/unpaged.h"
#include "types/core/logical_size.h"
#include "types/inspect.h"

namespace metastore::replica {
namespace {

using testing::HasSubstr;
using testing::Not;
using testing::StartsWith;
using Lines = std::vector<std::string>;

constexpr uint64_t kSmallBytes = 64 << 10;
constexpr uint64_t kAmpleBytes = 64 << 20;
constexpr int kElements = 400;
constexpr const char* kRefused = "-OOM the command exceeds command-memory";

std::string Element(int number) { return std::to_string(number) + std::string(1000, 'x'); }

struct BudgetedNode {
  explicit BudgetedNode(raft::NodeId id)
      : engine(std::move(*engine::Engine::Open(
            {.directory = directory.path(), .record_cache_bytes = id == 1 ? 1u << 20 : 0u}))),
        machine(engine.get(), id, 1, FindDataCommand) {}

  engine::ScratchDirectory directory;
  std::unique_ptr<engine::Engine> engine;
  StateMachine machine;
};

// The first node has the client, listeners and a record cache, and commits every entry. The second
// has none of these and commits rarely. Their digests must agree after every entry.
class MemoryBudgetTest : public testing::Test {
 protected:
  MemoryBudgetTest() {
    interest_.AddKeys(1);
    interest_.AddMessages(1);
    interest_.SetNotifyClasses(~0u);
    own_.machine.set_interest(&interest_);
  }
  ~MemoryBudgetTest() override { MemoryBudget::SetReadPoolBytes(UINT64_MAX); }

  // Applies the commands as one entry and returns their replies.
  std::string Run(const Lines& lines, uint64_t budget_bytes = 0, bool transaction = false) {
    BatchBuilder commands, wrapped;
    for (const std::string& line : lines) {
      Lines words;
      CHECK(SplitWords(line, &words));
      const std::vector<std::string_view> args(words.begin(), words.end());
      const bool write = FindDataCommand(args[0])->handler.write != nullptr || args[0] == "XGROUP";
      commands.Add(write ? ItemKind::kWrite : ItemKind::kRead, 2, 0, args);
    }
    if (transaction) wrapped.AddTransaction(2, {}, &commands);
    std::string data;
    BeginEntry(1000, 7, &data, {}, version_, 0, budget_bytes);
    ++index_;
    data += EncodeBatch(
        {1, 1, index_, 0, index_, transaction ? 1 : static_cast<uint32_t>(lines.size())},
        (transaction ? wrapped : commands).Take());
    const raft::Entry entry{1, index_, raft::EntryType::kNormal,
                            std::make_shared<const std::string>(std::move(data))};
    std::vector<LaneReply> replies;
    own_.machine.Apply(entry, &replies);
    other_.machine.Apply(entry, &replies);
    own_.machine.Commit();
    had_events_ = own_.machine.TakeEvents() != nullptr;
    if (index_ % 7 == 0 || other_.machine.must_commit()) other_.machine.Commit();
    EXPECT_EQ(own_.engine->txn().digest().value(), other_.engine->txn().digest().value());
    return replies.at(0).reply.bytes;
  }

  // Creates the key of that name, with about 400 KB of data.
  void Fill(const std::string& key) {
    Run({"DEL to " + key});
    const std::map<std::string, std::string> calls = {
        {"list", "'RPUSH','list',e"},      {"set", "'SADD','set',e"},
        {"hash", "'HSET','hash',i,e"},     {"zset", "'ZADD','zset',i,e"},
        {"geo", "'GEOADD','geo',1,1,e"},   {"stream", "'XADD','stream',i,'f',e"},
        {"string", "'APPEND','string',e"}, {"keys", "'SET',e,1"}};
    ASSERT_EQ(
        Run({"EVAL \"for i=1," + std::to_string(kElements) +
             " do local e=i..string.rep('x',1000) redis.call(" + calls.at(key) + ") end\" 0"}),
        "$-1\r\n");
    if (key != "stream") return;
    Run({"XGROUP CREATE stream new 0", "XGROUP CREATE stream g 0",
         "XREADGROUP GROUP g c STREAMS stream >"});
  }

  // Creates the keys in version 3, so that collections are unpaged, and then moves to version 9.
  // No leader proposes their conversion. Versions never go back, so this must come first.
  void FillUnpaged(const Lines& keys) {
    version_ = types::kUnpagedVersion;
    for (const std::string& key : keys) Fill(key);
    version_ = engine::kPagedCollections;
  }

  bool IsUnpaged(const std::string& key) {
    const std::optional<types::Record> record = types::Find(own_.engine->txn(), 0, key);
    return record && types::Record::IsUnpaged(record->header(), record->payload());
  }

  // A digest of the rows and the key count.
  uint64_t Contents() {
    engine::EffectDigest digest;
    for (auto family : {engine::Family::kMeta, engine::Family::kData, engine::Family::kIndex}) {
      auto it = own_.engine->txn().NewIterator(family, {}, {});
      for (it->Seek({}); it->Valid(); it->Next()) digest.Put(family, it->key(), it->value());
    }
    // Iterators do not show the uncommitted page edits of the other node.
    for (auto byte : types::DigestOfAll(other_.engine->txn())) digest.Entry(byte);
    return digest.value() +
           static_cast<uint64_t>(types::DatabaseCounts(other_.engine->txn(), 0).keys);
  }

  // Doubles the budget until the command succeeds, so that it is interrupted in each of its phases.
  void ExpectRefusedUntilItFits(const std::string& line, bool must_be_refused) {
    SCOPED_TRACE(line);
    const uint64_t contents = Contents();
    uint64_t budget_bytes = kSmallBytes;
    for (;; budget_bytes *= 2) {
      ASSERT_LE(budget_bytes, kAmpleBytes);
      Run({"DEL missing"}, budget_bytes);  // a new budget is itself a change of the state
      engine::EffectDigest digest = own_.engine->txn().digest();
      const auto logical_bytes = types::LogicalBytes(own_.engine->txn());
      const std::string reply = Run({line}, budget_bytes);
      if (reply[0] != '-') break;
      ASSERT_THAT(reply, StartsWith(kRefused));
      digest.Entry(index_);
      digest.State(engine::EncodeDatabases(own_.engine->txn().databases()));
      digest.State(std::to_string(logical_bytes));
      EXPECT_EQ(own_.engine->txn().digest().value(), digest.value());
      EXPECT_FALSE(had_events_);
      EXPECT_EQ(Contents(), contents);
    }
    if (must_be_refused) {
      EXPECT_GT(budget_bytes, kSmallBytes);
    }
  }

  engine::Interest interest_;
  BudgetedNode own_{1}, other_{2};
  uint64_t index_ = 0;
  uint8_t version_ = engine::kMachineVersion;
  bool had_events_ = false;
};

const std::map<std::string, Lines> kGrowingWrites = {
    {"list",
     {"COPY list to", "LTRIM list 0 99", "LPOP list 399", "RPOP list 399",
      "LMPOP 1 list LEFT COUNT 399", "SORT list ALPHA LIMIT 0 1",
      "SORT list BY none GET # STORE to", "LINSERT list BEFORE " + Element(100) + " a",
      "LREM list 0 " + Element(100)}},
    {"set",
     {"SPOP set 100", "SPOP set 390", "SPOP set 400", "SUNIONSTORE to set set",
      "SINTERSTORE to set set", "SDIFFSTORE to set none"}},
    {"hash", {"COPY hash to"}},
    {"zset",
     {"ZPOPMIN zset 200", "ZPOPMAX zset 400", "ZMPOP 1 zset MIN COUNT 200",
      "ZREMRANGEBYRANK zset 0 200", "ZREMRANGEBYSCORE zset 0 350", "ZRANGESTORE to zset 0 -1",
      "ZUNIONSTORE to 1 zset", "ZINTERSTORE to 1 zset", "ZDIFFSTORE to 1 zset"}},
    {"geo",
     {"GEORADIUS geo 1 1 9 km", "GEOSEARCHSTORE to geo FROMLONLAT 1 1 BYRADIUS 9 km",
      "ZREMRANGEBYLEX geo - [3"}},
    {"stream",
     {"XTRIM stream MAXLEN 1", "XADD stream MINID 399 * f v",
      "XREADGROUP GROUP new c STREAMS stream >", "XREADGROUP GROUP g c STREAMS stream 0",
      "XAUTOCLAIM stream g d 0 0 COUNT 400", "XGROUP DESTROY stream g",
      "XGROUP DELCONSUMER stream g c"}},
    {"string",
     {"COPY string to", "BITOP NOT to string", "GETDEL string", "GETSET string a",
      "GETEX string EX 9", "SET string a GET"}}};

class GrowingWriteTest : public MemoryBudgetTest,
                         public testing::WithParamInterface<const char*> {};

TEST_P(GrowingWriteTest, IsRolledBackWhereverTheBudgetEnds) {
  for (uint8_t version : {engine::kGuardedApply, engine::kMachineVersion}) {
    version_ = version;
    for (const std::string& line : kGrowingWrites.at(GetParam())) {
      Fill(GetParam());
      // Trees edit and trim without copying.
      ExpectRefusedUntilItFits(line, line.starts_with("COPY"));
    }
  }
}

TEST_P(GrowingWriteTest, OnDataOfVersion3IsRolledBackWhereverTheBudgetEnds) {
  const std::string key = GetParam();
  FillUnpaged({key});
  ASSERT_EQ(Run({"RENAME " + key + " original"}), "+OK\r\n");
  for (const std::string& line : kGrowingWrites.at(key)) {
    Run({"DEL to " + key, "COPY original " + key});  // a copy keeps the layout
    ASSERT_EQ(IsUnpaged(key), key != "string");
    ExpectRefusedUntilItFits(line, true);
  }
}

INSTANTIATE_TEST_SUITE_P(Types, GrowingWriteTest,
                         testing::Values("list", "set", "hash", "zset", "geo", "stream", "string"));

TEST_F(MemoryBudgetTest, ReadsThatGatherAreRefusedAndReadsThatScanAreNot) {
  for (const char* key : {"list", "set", "hash", "zset", "geo", "stream", "string", "keys"}) {
    Fill(key);
  }
  for (const char* line :
       {"GET string", "MGET string", "GETRANGE string 0 -1", "DUMP string", "DUMP list", "DUMP set",
        "DUMP hash", "DUMP zset", "DUMP stream", "SORT_RO list ALPHA LIMIT 0 1", "ZUNION 1 zset",
        "ZINTER 1 zset", "ZDIFF 1 zset",

        "ZRANDMEMBER zset -999", "HRANDFIELD hash -999 WITHVALUES",
        "GEOSEARCH geo FROMLONLAT 1 1 BYRADIUS 9 km", "XINFO STREAM stream FULL COUNT 0",
        "LCS string none", "EVAL_RO \"redis.pcall('GET','string')\" 0"}) {
    MemoryBudget::SetReadPoolBytes(0);
    EXPECT_THAT(Run({line}).substr(0, 99), StartsWith(kRefused)) << line;
    // Less than the reads need together, so each must return its share.
    MemoryBudget::SetReadPoolBytes(4 << 20);
    EXPECT_THAT(Run({line}), Not(StartsWith("-"))) << line;
  }
  MemoryBudget::SetReadPoolBytes(0);
  for (const char* line :
       {"LPOS list a", "LREM list 0 a", "SINTERCARD 2 set set", "ZINTERCARD 2 zset zset",
        "LRANGE list 0 -1", "HGETALL hash", "SCAN 0 COUNT 999", "HSCAN hash 0 COUNT 999",
        "SSCAN set 0 COUNT 999", "ZSCAN zset 0 COUNT 999", "RENAME zset to", "DEL list"}) {
    EXPECT_THAT(Run({line}, kSmallBytes), Not(StartsWith("-"))) << line;
  }
}

TEST_F(MemoryBudgetTest, AScriptCannotCatchAnOverrunAndIsRolledBackWhole) {
  Fill("list");
  for (const std::string rest :
       {"for i=1,2 do pcall(redis.pcall,'COPY','list',i) end", "redis.pcall('DUMP','list')",
        "local s=string.rep('x',99999) return {s,s,s,s,s,s}",
        "local e={err=string.rep('x',99999)} return {e,e,e,e,e,e}",
        "local t={1} for i=1,18 do t={t,t} end return t"}) {
    Run({"SET n 1"});
    const uint64_t contents = Contents();
    EXPECT_THAT(
        Run({"EVAL \"redis.call('INCR','n') redis.call('SET','m',1) " + rest + "\" 0"}, 1 << 20),
        StartsWith(kRefused));
    EXPECT_EQ(Contents(), contents);
  }
}

TEST_F(MemoryBudgetTest, CallsOfAWritingScriptFreeTheirTemporariesAndIgnoreTheReadPool) {
  Fill("list");
  MemoryBudget::SetReadPoolBytes(0);
  for (uint64_t budget_bytes : {0u, 1u << 20}) {
    EXPECT_EQ(Run({"EVAL \"for i=1,9 do redis.call('SORT_RO','list','ALPHA','LIMIT',0,1) end\" 0"},
                  budget_bytes),
              "$-1\r\n");
  }
}

TEST_F(MemoryBudgetTest, CommandsOfAnEntryOrATransactionShareTheBudget) {
  Fill("list");
  for (bool transaction : {false, true}) {
    Run({"DEL a b n"});
    EXPECT_THAT(Run({"INCR n", "COPY list a", "COPY list b", "INCR n"}, 3 << 19, transaction),
                HasSubstr("a retry may succeed"));
    EXPECT_EQ(Run({"EXISTS a", "EXISTS b", "INCR n"}),
              transaction ? ":0\r\n:0\r\n:1\r\n" : ":1\r\n:0\r\n:3\r\n");
    EXPECT_EQ(Run({"COPY list b"}, 3 << 19), ":1\r\n");
  }
}

TEST_F(MemoryBudgetTest, RepeatingARefusedWriteDoesNotMakeItCheaper) {
  Run(Lines(3, "SET k " + std::string(kSmallBytes, 'x')), kSmallBytes);
  EXPECT_EQ(Run({"EXISTS k"}), ":0\r\n");
}

TEST_F(MemoryBudgetTest, LTrimDeletesRowsWhenItCannotAffordToCopyTheRest) {
  FillUnpaged({"list"});
  EXPECT_EQ(Run({"LTRIM list -190 -1", "LLEN list"}, 2 * kSmallBytes), "+OK\r\n:190\r\n");
  EXPECT_THAT(Run({"LINDEX list 0"}), HasSubstr(Element(211)));
  EXPECT_TRUE(IsUnpaged("list"));
}

TEST_F(MemoryBudgetTest, RemovingOneElementNeverPaysForARenewal) {
  FillUnpaged({"set", "zset", "hash"});
  for (int i = 1; i <= kElements; ++i) {
    ASSERT_EQ(
        Run({"SREM set " + Element(i), "ZREM zset " + Element(i), "HDEL hash " + std::to_string(i)},
            kSmallBytes),
        ":1\r\n:1\r\n:1\r\n");
  }
}

}  // namespace
}  // namespace metastore::replica
