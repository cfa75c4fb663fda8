// The data commands of state machine 8. The expected replies are those of Redis 8.8 or Valkey 9.1.
#include <algorithm>
#include <sstream>

#include "commands/core/keys.h"
#include "commands/core/write_rules.h"
#include "commands/streams/claim_times.h"
#include "commands/streams/stream_handlers.h"
#include "tests/support/check_value.h"
#include "tests/support/command_harness.h"
#include "tests/support/unpaged.h"
#include "types/legacy/conversion.h"
#include "types/stream_claims.h"
#include "types/stream_rows.h"

namespace metastore::test {
namespace {

std::vector<std::string> WordsOf(const std::string& line) {
  std::istringstream stream(line);
  std::vector<std::string> words;
  for (std::string word; stream >> word;) words.push_back(word);
  return words;
}

// The leaves of a reply, separated by spaces.
std::string Flat(const resp::Value& value) {
  if (value.type == resp::Type::kInteger) return std::to_string(value.integer);
  if (value == Null() || value.type == resp::Type::kNullArray) return "nil";
  std::string text = value.text;
  for (const resp::Value& child : value.children) {
    text.append(text.empty() ? "" : " ").append(Flat(child));
  }
  return text;
}

class CurrentCommandTest : public CommandTest {
 protected:
  std::string Call(const std::string& line) { return Flat(Run(WordsOf(line))); }
  // Commands and their expected replies.
  void Expect(std::initializer_list<std::pair<const char*, const char*>> steps) {
    for (const auto& [line, reply] : steps) EXPECT_EQ(Call(line), reply) << line;
  }
  void UseVersion(uint8_t version) { txn_.set_machine_version(version); }
  void TearDown() override {
    for (const resp::Value& key : Run({"KEYS", "*"}).children) {
      EXPECT_TRUE(CheckValue(txn_, 0, key.text).ok()) << key.text;
    }
  }
};

TEST_F(CurrentCommandTest, SetAndDeleteCompareTheValueOrItsDigest) {
  Expect({{"SET k v IFEQ v", "nil"},
          {"SET k v IFNE v", "OK"},
          {"SET k w IFEQ x GET", "v"},
          {"DIGEST k", "f7042be43fb80714"},
          {"DELEX k IFDNE f7042be43fb80714", "0"},
          {"SET k w IFDEQ F7042BE43FB80714", "OK"},
          {"DELEX k IFDEQ f7", "ERR must be exactly 16 hexadecimal characters"},
          {"DELIFEQ k v", "0"},
          {"DELIFEQ k w", "1"},
          {"DIGEST k", "nil"}});
}

TEST_F(CurrentCommandTest, AComparisonReadsALongStringToItsEnd) {
  const std::string head(300'000, 'x');
  Run({"MSET", "a", head + "a", "b", head + "b"});
  EXPECT_NE(Call("DIGEST a"), Call("DIGEST b"));
  EXPECT_EQ(Run({"DELIFEQ", "a", head + "b"}), Int(0));
  EXPECT_EQ(Run({"DELIFEQ", "b", head + "b"}), Int(1));
}

TEST_F(CurrentCommandTest, MSetExSetsAllKeysOrNone) {
  Expect({{"MSETEX 2 a 1 a 2 NX PX 50", "1"},
          {"MSETEX 2 b 3 a 3 NX", "0"},
          {"MSETEX 2 a 3 b 3 XX", "0"},
          {"MGET a b", "2 nil"},
          {"MSETEX 1 a 4 KEEPTTL", "1"},
          {"PTTL a", "50"}});
  const Words words = {"MSETEX", "2", "a", "1", "b", "2", "EX", "1"};
  const std::vector<commands::KeyUse> keys = FindKeys(*FindSpec(words), words);
  ASSERT_EQ(keys.size(), 2u);
  EXPECT_EQ(keys[1].position, 4);
}

TEST_F(CurrentCommandTest, IncrExRefusesOrSaturatesAtItsBounds) {
  Expect({{"INCREX n BYINT 5 UBOUND 3", "0 0"},
          {"EXISTS n", "0"},
          {"INCREX n BYINT 5 UBOUND 3 SATURATE PX 50", "3 3"},
          {"INCREX n PX 90 ENX", "4 1"},
          {"PTTL n", "50"},
          {"INCREX n BYINT 9223372036854775807", "4 0"},
          {"INCREX n UBOUND -9223372036854775807 SATURATE", "ERR applied increment would overflow"},
          {"INCREX n BYFLOAT -1 LBOUND 3.5 SATURATE PERSIST", "3.5 -0.5"},
          {"PTTL n", "-1"}});
}

TEST_F(CurrentCommandTest, BitOpCombinesTheFirstSourceWithTheOthers) {
  Run({"MSET", "a", std::string(9, '\x0f'), "b", std::string(9, '\x33'), "c",
       std::string(10, '\x55')});
  for (const auto& [name, common, last] : {std::tuple{"DIFF", '\x08', '\0'},
                                           {"DIFF1", '\x70', '\x55'},
                                           {"ANDOR", '\x07', '\0'},
                                           {"ONE", '\x68', '\x55'}}) {
    Run({"BITOP", name, "d", "a", "b", "missing", "c"});
    EXPECT_EQ(Call("GET d"), std::string(9, common) + last) << name;
  }
}

TEST_F(CurrentCommandTest, HashFieldsAreSetAndReadWithTheirExpiry) {
  Expect({{"HSETEX h XX FIELDS 1 a 1", "0"},
          {"HSETEX h FNX PX 50 FIELDS 3 a 1 b 2 c 3", "1"},
          {"HSETEX h FXX FIELDS 2 a 9 z 9", "0"},
          {"HSETEX h FIELDS 1 a 4 KEEPTTL", "1"},
          {"HGETEX h PERSIST FIELDS 2 b z", "2 nil"},
          {"HGETEX h PX 0 FIELDS 2 c c", "3 nil"},
          {"HPTTL h FIELDS 3 a b c", "50 -1 -2"}});
  Advance(50);
  Expect({{"HGETEX h PERSIST FIELDS 1 a", "nil"},
          {"HSETEX h FNX KEEPTTL FIELDS 1 a 5", "1"},
          {"HGETDEL h FIELDS 3 a b b", "5 2 nil"},
          {"EXISTS h", "0"}});
}

TEST_F(CurrentCommandTest, AHashWithinTheListpackLimitsKeepsInsertionOrder) {
  Random random(1);
  std::vector<std::string> order;
  for (int step = 0; step < 2000; ++step) {
    const std::string field = std::to_string(random.Uniform(512));
    if (step % 5 == 0) {
      Run({"HDEL", "h", field});
      std::erase(order, field);
      continue;
    }
    if (Run({"HSET", "h", field, std::string(random.Uniform(65), 'v')}) == Int(1)) {
      order.push_back(field);
    }
    if (step % 7 == 0) Call("HEXPIRE h 100 FIELDS 1 " + field);
  }
  Run({"RESTORE", "copy", "0", Call("DUMP h")});
  EXPECT_EQ(Run({"HKEYS", "h"}), Bulks(order));
  EXPECT_EQ(Run({"HSCAN", "copy", "0", "NOVALUES"}), Array({Bulk("0"), Bulks(order)}));
  for (uint64_t i = 0; i <= types::kMaxOrderedFields; ++i)
    Run({"HSET", "h", std::to_string(i), "w"});
  EXPECT_EQ(Run({"HVALS", "h"}),
            Bulks(std::vector<std::string>(types::kMaxOrderedFields + 1, "w")));
}

TEST_F(CurrentCommandTest, SortedSetsCountSourcesAndScanWithoutScores) {
  Expect({{"ZADD a 5 x 6 y", "2"},
          {"SADD b x", "1"},
          {"ZUNION 2 a b WEIGHTS 2 3 AGGREGATE COUNT WITHSCORES", "y 2 x 5"},
          {"ZSCAN a 0 NOSCORES", "0 x y"}});
}

TEST_F(CurrentCommandTest, APolygonMayBeConcaveOrSpanTheWorld) {
  Expect({{"GEOADD g 1 1 a 2 3 b -170 80 c", "3"},
          {"GEOSEARCH g BYPOLYGON 3 0 0 5 0 0 8 WITHDIST ASC", "b 51987.1534 a 199881.3262"},
          {"GEOSEARCH g BYPOLYGON 5 0 0 4 0 4 4 2 2 0 4", "a"},
          {"GEOSEARCHSTORE d g BYPOLYGON 4 -180 -85 180 -85 180 85 -180 85", "3"}});
  std::vector<std::string> words = {"GEOSEARCH", "g", "BYPOLYGON", "10001"};
  words.resize(4 + 2 * 10001, "1");
  EXPECT_TRUE(Run(words).text.starts_with("ERR BYPOLYGON takes at most 10000"));
}

TEST_F(CurrentCommandTest, EarlierVersionsKeepTheirReplies) {
  Expect({{"ZADD z 1 a", "1"},
          {"XGROUP CREATE s g 0 MKSTREAM", "OK"},
          {"BITCOUNT k 0 1 x", "ERR syntax error"},
          {"BITPOS k 1 0 1 x", "ERR syntax error"}});
  UseVersion(engine::kCurrentRedis - 1);
  for (const char* line : {"SET k v IFNE v", "BITOP ONE d k", "ZUNION 1 z AGGREGATE COUNT",
                           "ZSCAN z 0 NOSCORES", "GEOSEARCH z BYPOLYGON 3 0 0 5 0 0 8",
                           "XTRIM s MAXLEN 0 ACKED", "XREADGROUP GROUP g c CLAIM 0 STREAMS s >"}) {
    EXPECT_EQ(Call(line), "ERR syntax error") << line;
  }
  Expect({{"BITCOUNT k 0 1 x", "0"},
          {"BITPOS k 1 0 1 x", "-1"},
          {"XADD s IDMP p i * f v", "ERR Invalid stream ID specified as stream command argument"},
          {"HEXPIRE h 1 FIELDS 1 a NX",
           "ERR The `numfields` parameter must match the number of arguments"}});
  EXPECT_EQ(Run({"XINFO", "STREAM", "s"}).children.size(), 20u);
}

// The parameter is the version that created the stream "s" with its group "g".
class CurrentStreamTest : public CurrentCommandTest, public testing::WithParamInterface<uint8_t> {
 protected:
  void SetUp() override {
    UseVersion(GetParam());
    Call("XGROUP CREATE s g 0 MKSTREAM");
    UseVersion(engine::kMachineVersion);
  }
  void TearDown() override {
    const std::string before = Call("XINFO STREAM s FULL");
    types::RequestConversion(txn_);
    while (types::NeedsConversion(txn_)) types::ConvertSome(txn_);
    EXPECT_EQ(Call("XINFO STREAM s FULL"), before);
    CurrentCommandTest::TearDown();
  }
  void Fill(size_t entries) {
    for (size_t i = 1; i <= entries; ++i) Run({"XADD", "s", std::to_string(i), "f", "v"});
  }
  void Deliver(size_t entries) {
    Call("XREADGROUP GROUP g c COUNT " + std::to_string(entries) + " STREAMS s >");
  }
  std::string Info(const std::string& name) {
    const std::vector<std::string> words = WordsOf(Call("XINFO STREAM s FULL"));
    return words.at(std::find(words.begin(), words.end(), name) - words.begin() + 1);
  }
};
INSTANTIATE_TEST_SUITE_P(Layouts, CurrentStreamTest,
                         testing::Values(types::kUnpagedVersion, engine::kMachineVersion));

TEST_P(CurrentStreamTest, AckedWaitsForEveryGroupAndDelRefOverridesThem) {
  Fill(3);
  Deliver(3);
  Call("XGROUP CREATE s h 0");
  Call("XREADGROUP GROUP h c COUNT 2 STREAMS s >");
  Expect({{"XACKDEL s g ACKED IDS 3 1 1 3", "2 -1 2"},
          {"XACKDEL s h ACKED IDS 1 1", "1"},
          {"XDELEX s ACKED IDS 3 1 2 3", "-1 2 2"},
          {"XDELEX s DELREF IDS 1 2", "1"},
          {"XPENDING s g", "0 nil nil nil"},
          {"XPENDING s h", "0 nil nil nil"}});
}

TEST_P(CurrentStreamTest, TrimmingSkipsOrAcknowledgesPendingEntries) {
  Fill(6);
  Deliver(5);
  Expect({{"XACK s g 1 3 4", "3"},
          {"XTRIM s MINID 4 ACKED", "2"},
          {"XTRIM s MAXLEN 0 ACKED", "1"},
          {"XRANGE s - +", "2-0 f v 5-0 f v 6-0 f v"},
          {"XADD s DELREF MAXLEN 3 7 f v", "7-0"},
          {"XPENDING s g", "1 5-0 5-0 c 1"}});
}

TEST_P(CurrentStreamTest, ClaimReturnsReleasedThenIdleThenNewEntries) {
  Fill(5);
  Deliver(3);
  Advance(10);
  Deliver(1);
  Expect({{"XNACK s g SILENT IDS 2 3 5", "1"},
          {"XNACK s g FATAL IDS 1 2", "1"},
          {"XPENDING s g 3 3 1", "3-0  -1 0"}});
  EXPECT_EQ(Info("nacked-count"), "2");
  EXPECT_TRUE(CheckValue(txn_, 0, "s").ok());
  Expect({{"XREADGROUP GROUP g d CLAIM 10 STREAMS s >",
           "s 3-0 f v 1700000000010 0 2-0 f v 1700000000010 9223372036854775807 1-0 f v 10 1 5-0 f "
           "v 0 0"},
          {"XPENDING s g 2 2 1", "2-0 d 0 9223372036854775807"},
          {"XGROUP DELCONSUMER s g d", "4"}});
  EXPECT_TRUE(CheckValue(txn_, 0, "s").ok());
  Expect({{"XGROUP DESTROY s g", "1"}});
}

TEST_P(CurrentStreamTest, ClaimIsExactWhileItsQueueIsBuiltAndCheapAfterwards) {
  const size_t entries = types::kClaimQueueStep + 10;
  const std::string last = std::to_string(entries),
                    claim = "XREADGROUP GROUP g d CLAIM 5 STREAMS s >";
  Fill(entries);
  Deliver(entries);
  Call("XCLAIM s g c 0 " + last + " IDLE 7 JUSTID");
  EXPECT_EQ(Call(claim), "s " + last + "-0 f v 7 1");
  Call(claim);
  txn_.TakeReads();
  EXPECT_EQ(Call(claim), "nil");
  EXPECT_LT(txn_.TakeReads(), 100u);
}

TEST_P(CurrentStreamTest, ADeletedEntryWakesAClaimingClientOnlyOnce) {
  Fill(1);
  Deliver(1);
  const Words claim = {"XREADGROUP", "GROUP", "g", "d", "CLAIM", "5", "STREAMS", "s", ">"};
  const auto claimable = [&] { return commands::ReadClaimable(txn_, 0, "s", {"g", 5}, 9).count; };
  Run(claim);
  EXPECT_EQ(claimable(), 0u);
  Advance(5);
  Call("XDEL s 1");
  EXPECT_EQ(claimable(), 1u);
  EXPECT_EQ(Flat(Run(claim)), "nil");
  EXPECT_EQ(claimable(), 0u);
  EXPECT_EQ(Info("pel-count"), "1");
}

TEST_P(CurrentStreamTest, ClaimReadsOnlyKeysThatPermissionsWereCheckedFor) {
  Expect({{"XREADGROUP GROUP g streams CLAIM 0 STREAMS s >", "nil"},
          {"XREADGROUP CLAIM 0 GROUP g streams COUNT 1 STREAMS s >",
           "ERR a group or consumer named STREAMS is ambiguous: put GROUP first"}});
}

TEST_P(CurrentStreamTest, AMessageIsRememberedWithinTheSizeAndDuration) {
  Expect({{"XCFGSET s IDMP-DURATION 1 IDMP-MAXSIZE 2", "OK"},
          {"XADD s IDMP p a * f v", "1700000000000-0"},
          {"XADD s IDMP q a * f v", "1700000000000-1"},
          {"XADD s IDMPAUTO p * a 1 b 2", "1700000000000-2"},
          {"XADD s IDMPAUTO p * b 2 a 1", "1700000000000-2"},
          {"XADD s IDMPAUTO p * a 2 b 1", "1700000000000-3"},
          {"XADD s IDMP p a * f v", "1700000000000-4"}});
  Advance(1000);
  Expect({{"XADD s IDMP q a * f v", "1700000000000-1"}});
  EXPECT_EQ(Info("iids-tracked"), "3");
  Advance(1);
  EXPECT_EQ(Info("pids-tracked"), "0");
  Expect({{"XADD s IDMP q a * f v", "1700000001001-0"},
          {"XCFGSET s IDMP-MAXSIZE 3", "OK"},
          {"XADD s IDMP q a * f v", "1700000001001-1"}});
}

TEST_P(CurrentStreamTest, ProducersThatHaveGoneLeaveNoRows) {
  for (int i = 0; i < 50; ++i) {
    Advance(101'000);
    Call("XADD s IDMP " + std::to_string(i) + " a * f v");
  }
  const auto it = types::Stream::Find(txn_, 0, "s")->groups().NewIterator("i");
  size_t rows = 0;
  for (it->Seek("i"); it->Valid(); it->Next()) ++rows;
  EXPECT_EQ(rows, 4u);  // the settings and the last message
}

TEST_P(CurrentStreamTest, TheCheckFindsAMissingIndexRow) {
  Call("XNACK s g FAIL FORCE IDS 1 " + Call("XADD s IDMP p a * f v"));
  for (const char tag : {types::kClaimQueue, types::kMessageByName, types::kMessageByAge}) {
    MemoryTxn damaged(txn_);
    types::WritableRows rows(damaged, types::Stream::Find(txn_, 0, "s")->header(),
                             types::TreeKind::kGroups);
    const auto it = rows.NewIterator();
    it->Seek(types::RowKey(tag));
    rows.Delete(std::string(it->key()));
    EXPECT_EQ(CheckValue(damaged, 0, "s").code(), Code::kCorruption) << tag;
  }
}

TEST_P(CurrentStreamTest, TheFormsThatAMasterSendsAreAccepted) {
  commands::RulesOf(txn_).follows_source = true;
  Expect({{"XADD s IDMP p old 1-0 f v", "1-0"},
          {"XADD s IDMP p old * f v", "nil"},
          {"XADD s IDMP p a 1700000000000-5 f v", "1700000000000-5"},
          {"XTRIM s MAXLEN = 0 LIMIT 1", "2"}});
  commands::RulesOf(txn_).follows_source = false;
  Expect({{"XADD s IDMP p a * f v", "1700000000000-5"}});
}

}  // namespace
}  // namespace metastore::test
