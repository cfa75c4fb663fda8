// How many bytes commands read and write in collections with large values or long names.
#include <gtest/gtest.h>

#include <set>
#include <string>
#include <vector>

#include "engine/engine.h"
#include "resp/writer.h"
#include "tests/support/check_value.h"
#include "tests/support/command_harness.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"
#include "types/tree/whole_trees.h"

namespace metastore::types {
namespace {

constexpr size_t kValueBytes = 200'000;
constexpr int kElements = 40;

// Runs commands on the real engine, whose Txn counts the rows and bytes that are read.
class MeteredStore {
 public:
  explicit MeteredStore(uint8_t version = engine::kMachineVersion) { SetVersion(version); }

  void SetVersion(uint8_t version) { txn().set_machine_version(version); }
  void Advance(int64_t ms) { now_ms_ += ms; }

  std::string Run(const test::Words& words) {
    const commands::CommandSpec* spec = test::FindSpec(words);
    ++index_;
    txn().BeginEntry(index_, now_ms_, index_);
    const uint64_t before = txn().work();
    std::string out;
    resp::Writer reply(&out, 2);
    if (spec->handler.write != nullptr) {
      commands::WriteContext context(txn(), 0);
      CHECK_OK(spec->handler.write(context, words, reply));
    } else {
      commands::ReadContext context(txn(), 0, index_);
      CHECK_OK(spec->handler.read(context, words, reply));
    }
    work_ = txn().work() - before;
    written_bytes_ = txn().weight().bytes();
    return out;
  }

  // Of the last command. It rounds down, so pages and records do not count.
  uint64_t values_read() const {
    engine::ReadMeter one;
    one.Lookup(kValueBytes);
    return work_ / one.steps();
  }
  uint64_t written_bytes() const { return written_bytes_; }

  void Check(std::string_view key) {
    engine_->Commit();
    const auto view = engine_->NewView(now_ms_);
    const std::optional<Record> record = Find(*view, 0, key);
    ASSERT_TRUE(record.has_value());
    const Type type = record->header().type;
    CHECK_OK(test::CheckValue(*view, 0, key));
    CHECK_OK(CheckTrees(*view, record->collection_id(), TreesOf(type), type != Type::kList));
  }

 private:
  engine::Txn& txn() { return engine_->txn(); }

  const engine::ScratchDirectory directory_;
  const std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = directory_.path()}));
  int64_t now_ms_ = 1'700'000'000'000;
  uint64_t index_ = 0, work_ = 0, written_bytes_ = 0;
};

class LargeElementsTest : public testing::Test {
 protected:
  static std::string Value(int number) {
    return std::string(kValueBytes, static_cast<char>('A' + number));
  }
  void FillHash() {
    for (int i = 0; i < kElements; ++i)
      store_.Run({"HSET", "h", "f" + std::to_string(i), Value(i)});
  }
  // Returns the reply.
  std::string ExpectReads(uint64_t values, const test::Words& words) {
    std::string reply = store_.Run(words);
    EXPECT_EQ(store_.values_read(), values) << *words.begin();
    return reply;
  }
  void ExpectNamesNeedNoValues(const std::string& count) {
    EXPECT_TRUE(ExpectReads(0, {"HKEYS", "h"}).starts_with("*" + count + "\r\n"));
    ExpectReads(0, {"HSCAN", "h", "0", "COUNT", "100", "NOVALUES"});
    ExpectReads(1, {"HSCAN", "h", "0", "COUNT", "100", "MATCH", "f7"});
    ExpectReads(0, {"HRANDFIELD", "h"});
    for (const char* draws : {"1", "5", "100", "-1", "-100"})
      ExpectReads(0, {"HRANDFIELD", "h", draws});
    ExpectReads(5, {"HRANDFIELD", "h", "5", "WITHVALUES"});
    EXPECT_EQ(ExpectReads(0, {"HEXISTS", "h", "f7"}), ":1\r\n");
    EXPECT_EQ(ExpectReads(0, {"HSTRLEN", "h", "f7"}), ":200000\r\n");
    EXPECT_EQ(ExpectReads(0, {"HTTL", "h", "FIELDS", "1", "f7"}), "*1\r\n:-1\r\n");
    EXPECT_EQ(ExpectReads(0, {"HSETNX", "h", "f7", "v"}), ":0\r\n");
    EXPECT_EQ(ExpectReads(0, {"HSETEX", "h", "FNX", "FIELDS", "1", "f7", "v"}), ":0\r\n");
  }

  MeteredStore store_;
};

TEST_F(LargeElementsTest, FieldNamesAreListedWithoutTheirValues) {
  FillHash();
  ExpectReads(1, {"HGET", "h", "f7"});
  ExpectReads(5, {"HRANDFIELD", "h", "-5", "WITHVALUES"});
  ExpectNamesNeedNoValues("40");
  store_.Run({"HPEXPIRE", "h", "10", "FIELDS", "2", "f0", "f1"});
  ExpectNamesNeedNoValues("40");
  store_.Advance(10);
  ExpectNamesNeedNoValues("38");
}

TEST_F(LargeElementsTest, AFieldsDeadlineChangesWithoutItsValue) {
  FillHash();
  // The first field was written while the hash was still packed.
  for (const char* field : {"f0", "f9"}) {
    EXPECT_EQ(ExpectReads(0, {"HEXPIRE", "h", "100", "FIELDS", "1", field}), "*1\r\n:1\r\n");
    EXPECT_LT(store_.written_bytes(), 2000u);
    EXPECT_EQ(ExpectReads(0, {"HTTL", "h", "FIELDS", "1", field}), "*1\r\n:100\r\n");
    EXPECT_EQ(ExpectReads(0, {"HSTRLEN", "h", field}), ":200000\r\n");
  }
  EXPECT_EQ(ExpectReads(0, {"HPERSIST", "h", "FIELDS", "1", "f0"}), "*1\r\n:1\r\n");
  ExpectReads(1, {"HGETEX", "h", "EX", "50", "FIELDS", "1", "f2"});
  EXPECT_EQ(ExpectReads(0, {"HDEL", "h", "f2", "f3"}), ":2\r\n");
  ExpectReads(0, {"HSET", "h", "f4", "short"});
  EXPECT_TRUE(store_.Run({"HGET", "h", "f9"}) == "$200000\r\n" + Value(9) + "\r\n");
  store_.Check("h");
}

TEST_F(LargeElementsTest, Version9StillReadsValuesAndItsHashesAreListedWithoutThemLater) {
  store_.SetVersion(engine::kPagedCollections);
  FillHash();
  ExpectReads(kElements, {"HKEYS", "h"});
  ExpectReads(1, {"HEXISTS", "h", "f7"});
  store_.SetVersion(engine::kBoundedWork);
  ExpectNamesNeedNoValues("40");
}

// The values are near the size at which they become external, and a deadline moves them across it.
TEST_F(LargeElementsTest, HashesReplyAsInVersion9DuringAndAfterAnUpgrade) {
  MeteredStore old(engine::kPagedCollections);
  store_.SetVersion(engine::kPagedCollections);
  Random random(test::Seed());
  for (MeteredStore* store : {&old, &store_})
    store->Run({"HSET", "h", "kept", Value(0).substr(0, 3000)});
  for (int step = 0; step < 3000; ++step) {
    if (step == 500) store_.SetVersion(engine::kBoundedWork);
    const std::string field = std::to_string(random.Uniform(60));
    const std::string value(500 + random.Uniform(20), static_cast<char>(step));
    const std::vector<std::vector<std::string>> commands = {
        {"HSET", "h", field, value},
        {"HSETNX", "h", field, value + value},
        {"HPEXPIRE", "h", "300", "FIELDS", "1", field},
        {"HPERSIST", "h", "FIELDS", "1", field},
        {"HPTTL", "h", "FIELDS", "1", field},
        {"HSTRLEN", "h", field},
        {"HGET", "h", field},
        {"HDEL", "h", field},
        {"HSCAN", "h", "0", "COUNT", "100", "MATCH", "1*"},
        {"HKEYS", "h"},
        {"HGETALL", "h"}};
    const std::vector<std::string>& command = commands[random.Uniform(commands.size())];
    ASSERT_EQ(store_.Run(command), old.Run(command)) << step << ' ' << command[0];
    old.Advance(1);
    store_.Advance(1);
  }
  store_.Check("h");
}

TEST_F(LargeElementsTest, AListSearchReadsOnlyElementsOfTheSameSize) {
  for (int i = 0; i < kElements; ++i) store_.Run({"RPUSH", "l", Value(i)});
  store_.Run({"RPUSH", "l", "short", Value(0) + "x"});
  EXPECT_EQ(ExpectReads(0, {"LPOS", "l", "short"}), ":40\r\n");
  EXPECT_EQ(ExpectReads(0, {"LPOS", "l", "short", "RANK", "-1"}), ":40\r\n");
  EXPECT_EQ(ExpectReads(0, {"LPOS", "l", ""}), "$-1\r\n");
  EXPECT_EQ(ExpectReads(1, {"LPOS", "l", Value(0) + "x"}), ":41\r\n");
  EXPECT_EQ(ExpectReads(0, {"LINSERT", "l", "BEFORE", "short", "new"}), ":43\r\n");
  EXPECT_EQ(ExpectReads(0, {"LREM", "l", "0", "short"}), ":1\r\n");
  EXPECT_EQ(store_.Run({"LINDEX", "l", "40"}), "$3\r\nnew\r\n");
}

TEST_F(LargeElementsTest, StreamCommandsThatNeedOnlyIdsReadNoEntries) {
  for (int i = 1; i <= 10; ++i) store_.Run({"XADD", "s", std::to_string(i), "f", Value(i)});
  EXPECT_EQ(ExpectReads(0, {"XDEL", "s", "1"}), ":1\r\n");
  EXPECT_EQ(ExpectReads(0, {"XDEL", "s", "10"}), ":1\r\n");
  ExpectReads(0, {"XSETID", "s", "20"});
  store_.Run({"XGROUP", "CREATE", "s", "g", "0"});
  store_.Run({"XREADGROUP", "GROUP", "g", "c", "COUNT", "5", "STREAMS", "s", ">"});
  store_.Run({"XACK", "s", "g", "5"});
  EXPECT_EQ(ExpectReads(0, {"XTRIM", "s", "MAXLEN", "0", "ACKED"}), ":1\r\n");
}

TEST_F(LargeElementsTest, ALongMemberIsWrittenOncePerTree) {
  for (const size_t size : {1500, 10'000, 100'000}) {
    const std::string set = "s" + std::to_string(size), zset = "z" + set;
    uint64_t set_bytes = 0, zset_bytes = 0;
    constexpr uint64_t kMembers = 200;
    for (uint64_t i = 0; i < kMembers; ++i) {
      const std::string member = std::to_string(i) + std::string(size, 'm');
      store_.Run({"SADD", set, member});
      set_bytes += store_.written_bytes();
      store_.Run({"ZADD", zset, std::to_string(i * 37 % 101), member});
      zset_bytes += store_.written_bytes();
    }
    const uint64_t once = kMembers * (size + size / 20 + 600);
    EXPECT_LT(set_bytes, once) << size;
    EXPECT_LT(zset_bytes, 2 * once) << size;
    store_.Check(set);
    store_.Check(zset);
  }
}

TEST_F(LargeElementsTest, MembersOfMixedLengthsMatchAModel) {
  Random random(test::Seed());
  std::set<std::string> model = {std::string(3000, 'k')};
  store_.Run({"ZADD", "z", "0", *model.begin()});
  for (int step = 0; step < 6000; ++step) {
    const uint64_t number = random.Uniform(1500);
    const std::string member = std::string(number % 7 * 150, 'p') + std::to_string(number) +
                               std::string(number % 5 * 700, 's');
    if (random.Uniform(3) == 0) {
      ASSERT_EQ(store_.Run({"ZREM", "z", member}), model.erase(member) == 1 ? ":1\r\n" : ":0\r\n");
      continue;
    }
    const auto [at, added] = model.insert(member);
    ASSERT_EQ(store_.Run({"ZADD", "z", "0", member}), added ? ":1\r\n" : ":0\r\n");
    ASSERT_EQ(store_.Run({"ZRANK", "z", member}),
              ":" + std::to_string(std::distance(model.begin(), at)) + "\r\n");
  }
  store_.Check("z");
}

}  // namespace
}  // namespace metastore::types
