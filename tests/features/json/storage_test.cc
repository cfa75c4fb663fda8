// The stored form of documents, what large ones cost, and what the offline check notices.
#include "base/fiber.h"
#include "tests/features/json/json_fixture.h"
#include "types/core/logical_size.h"
#include "types/tree/writable_tree.h"

namespace metastore::test {
namespace {

using namespace std::string_literals;

class JsonStorageTest : public JsonTest {
 protected:
  struct Cost {
    uint64_t reads;
    uint64_t written_bytes;
  };

  Cost CostOf(const Words& words, std::string_view expected) {
    txn_.TakeReads();
    EXPECT_EQ(Ask(words), expected);
    return {txn_.TakeReads(), txn_.weight().bytes()};
  }

  types::WritableTree Rows() { return {txn_, TreeId(), types::TreeKind::kElements}; }
  size_t Pages() const { return txn_.table(engine::Family::kData).size(); }
};

TEST_F(JsonStorageTest, APackedDocumentHasTheseBytes) {
  Store(R"({"a": [1.50]})");
  EXPECT_EQ(types::Peek(txn_, db_, "k")->payload(), "\0\x0b\x0b\0{\"a\":[1.5]}"s);
}

TEST_F(JsonStorageTest, ASpreadDocumentHasTheseRows) {
  const std::string content(20'000, 's');
  Store(R"({"z":[7,"\n)" + content + R"("],"a":{"b":1}})");
  std::string record = "\x81";
  PutBig64(&record, TreeId());
  EXPECT_EQ(types::Peek(txn_, db_, "k")->payload(), record + "\xba\x9c\x01\xba\x9c\x01\0\3"s);

  std::vector<std::pair<std::string, std::string>> rows;
  const types::Tree tree = Rows();
  for (types::TreeCursor row = tree.At(0); row.Valid(); row.Next()) {
    rows.emplace_back(row.key(), row.value());
  }
  const decltype(rows) expected = {{"", "\0\0\0\2\0\0\0\0\0\0\0\0\0\0\0\3"s},
                                   {"\0a"s, "\2{\"b\":1}"},
                                   {"\0z"s, "\0\2\1\1"s},
                                   {"\1\1", "\0\0\0\2\0\0\x4e\x28\0\0\0\0\0\0\0\1"s},
                                   {"\1\1\0"s, "7"},
                                   {"\1\1\0"s, "\1\1\0"s},
                                   {"\1\1\1\0"s, "\0\0\x4e\x21\0\0\x4e\x24\0\0\0\0\0\0\0\0"s},
                                   {"\1\1\1\0\0"s, "\\n" + content.substr(0, 16'382)},
                                   {"\1\1\1\0\0"s, content.substr(16'382)}};
  EXPECT_TRUE(rows == expected);
}

TEST_F(JsonStorageTest, SmallOperationsOnTenMegabytesReadAndWriteLittle) {
  std::string wide;
  for (int i = 0; i < 20'000; ++i) {
    wide += (i == 0 ? "\"m" : ",\"m") + std::to_string(i) + "\":\"" + std::string(100, 'w') + '"';
  }
  const std::string item = R"({"n":1,"pad":")" + std::string(200, 'p') + "\"}";
  Store(R"({"long":[)" + Repeat(item, 25'000, ",") + R"(],"wide":{)" + wide + R"(},"text":")" +
        std::string(3'000'000, 't') + "\"}");
  ASSERT_GT(json::DocumentBytes(types::Peek(txn_, db_, "k")->payload()), 10'000'000u);
  const size_t pages = Pages();

  const std::pair<std::vector<std::string>, std::string_view> cases[] = {
      {{"JSON.GET", "k", "$.long[12345].n"}, "[1]"},
      {{"JSON.STRLEN", "k", "wide.m777"}, ":100"},
      {{"JSON.OBJLEN", "k", "wide"}, ":20000"},
      {{"JSON.NUMINCRBY", "k", "$.long[12345].n", "100"}, "[101]"},
      {{"JSON.SET", "k", "$.wide.m777", "0"}, "+OK"},
      {{"JSON.MERGE", "k", "$", R"({"wide":{"new":1,"m5":null}})"}, "+OK"},
      {{"JSON.ARRINSERT", "k", "long", "9000", "1"}, ":25001"},
      {{"JSON.ARRAPPEND", "k", "long", "1"}, ":25002"},
      {{"JSON.ARRPOP", "k", "long", "9000"}, "1"},
      {{"JSON.ARRTRIM", "k", "long", "1", "-1"}, ":25000"},
      {{"JSON.STRAPPEND", "k", "text", "\"x\""}, ":3000001"}};
  for (const auto& [command, expected] : cases) {
    const Cost cost = CostOf(command, expected);
    EXPECT_LT(cost.reads, 120u) << command[0];
    EXPECT_LT(cost.written_bytes, 4000u) << command[0];
  }
  // Large parts are detached, and deleted later.
  for (const Cost& cost : {CostOf({"JSON.ARRTRIM", "k", "long", "12000", "12009"}, ":10"),
                           CostOf({"JSON.DEL", "k", "wide"}, ":1")}) {
    EXPECT_LT(cost.reads, pages / 5);
    EXPECT_LT(cost.written_bytes, 40'000u);
  }
  EXPECT_LT(types::LogicalBytes(txn_), 3'100'000);
  EXPECT_EQ(Damage(), "");
}

TEST_F(JsonStorageTest, AnArrayDoesNotAge) {
  const std::string element = '"' + std::string(100, 'e') + '"';
  Store(R"({"queue":[)" + Repeat(element, 200, ",") + R"(],"z":1})");
  const auto round = [&] {
    uint64_t reads = 0;
    for (int i = 0; i < 400; ++i) {
      reads += CostOf({"JSON.ARRAPPEND", "k", "queue", element}, ":201").reads;
      reads += CostOf({"JSON.ARRINSERT", "k", "queue", "100", element}, ":202").reads;
      reads += CostOf({"JSON.ARRPOP", "k", "queue", "0"}, element).reads;
      reads += CostOf({"JSON.ARRPOP", "k", "queue", "0"}, element).reads;
    }
    return reads;
  };
  const uint64_t first_reads = round();
  const size_t pages = Pages();
  const int64_t bytes = types::LogicalBytes(txn_);
  for (int i = 0; i < 5; ++i) round();
  EXPECT_LT(round(), first_reads * 5 / 4);
  EXPECT_LT(Pages(), pages * 3 / 2);
  EXPECT_EQ(types::LogicalBytes(txn_), bytes);
  EXPECT_EQ(Damage(), "");
}

TEST_F(JsonStorageTest, TheDeepestDocumentFitsOnAFiberStack) {
  const std::string text =
      Repeat("{\"a\":", 127) + '"' + std::string(9000, 'x') + '"' + Repeat("}", 127);
  FiberStacks stacks;
  Fiber fiber(&stacks, [&] {
    Store(text);
    EXPECT_EQ(Get(), text);
    EXPECT_EQ(Ask({"JSON.MERGE", "k", "$", text}), "+OK");
    EXPECT_EQ(Get("$" + Repeat("[?@..x]", 3) + "..x"), "[]");
    EXPECT_EQ(Get("$" + Repeat("[?@" + Repeat(".*", 8), 14) + "..x" + Repeat("]", 14)), "[]");
    EXPECT_TRUE(RunRaw({"JSON.RESP", "k"}).ends_with("x\r\n"));
    EXPECT_EQ(Ask({"JSON.STRAPPEND", "k", "..a", "\"y\""}), ":9001");
    EXPECT_EQ(Damage(), "");
  });
  fiber.Resume();
}

// The steps of a document of the greatest size are extrapolated from those of a small one.
TEST_F(JsonStorageTest, TheWorkLimitAdmitsOrdinaryDocumentsOfAnySize) {
  const auto fits = [this](const std::string& text) {
    json::Work work(nullptr);
    EXPECT_TRUE(json::StoreDocument(txn_, db_, "k", *json::ParseText(text, &work), {}, &work).ok());
    return work.steps() * json::kMaxDocumentBytes / text.size() <= json::kMaxSteps;
  };
  const auto array = [](std::string_view element, size_t depth = 1) {
    return Repeat("[", depth) + Repeat(element, 5000, ",") + Repeat("]", depth);
  };
  EXPECT_TRUE(fits(array(R"({"sku":"a\nb","count":12,"price":12.25})", 5)));
  EXPECT_TRUE(fits(array("0.12345678901234568", 3)));
  EXPECT_TRUE(fits(array("123456")));
  std::string members;
  for (int i = 10'000; i < 15'000; ++i) members += ",\"user:" + std::to_string(i) + "\":1234567890";
  EXPECT_TRUE(fits('{' + members.substr(1) + '}'));

  EXPECT_FALSE(fits(array("1")));
  EXPECT_FALSE(fits(array("1.0000010")));
  EXPECT_FALSE(fits(array('"' + std::string(40, 'x') + '"', 127)));
}

TEST_F(JsonStorageTest, MembersAreFoundWhateverTheirNamesShare) {
  const std::string names[] = {"same12345678b", "same", "same12345678", "sameé", "same12345678a"};
  std::string members;
  for (const std::string& name : names)
    members += ",\"" + name + "\":[" + Repeat("1", 900, ",") + ']';
  Store('{' + members.substr(1) + '}');
  ASSERT_NE(TreeId(), 0u);
  for (const std::string& name : names) EXPECT_EQ(Ask({"JSON.ARRLEN", "k", name}), ":900") << name;
  EXPECT_EQ(Damage(), "");
}

TEST_F(JsonStorageTest, AWriteBeyondTheSizeLimitLeavesNothing) {
  Store(R"([[],)" + Repeat("0", 5000, ",") + ']');
  const std::string before = txn_.Dump();
  const std::string too_large = "-ERR the JSON document would exceed the limit of 64 MB";
  const std::string text = '"' + std::string(json::kMaxDocumentBytes - 5000, 'x') + '"';
  EXPECT_EQ(Ask({"JSON.SET", "k", "$[0]", text}), too_large);
  EXPECT_TRUE(txn_.Dump() == before);
}

TEST_F(JsonStorageTest, AFailureAfterSomeMatchesLeavesNothing) {
  Store("[18446744073709551615," + Repeat("0", 5000, ",") + ']');
  const std::string before = txn_.Dump();
  EXPECT_EQ(Ask({"JSON.NUMINCRBY", "k", "$[:50]", "1"}), "-ERR numeric overflow");
  EXPECT_TRUE(txn_.Dump() == before);
}

TEST_F(JsonStorageTest, TheDigestDoesNotDependOnTheStoredForm) {
  Store('[' + Repeat("1", 5000, ",") + ']');
  EXPECT_EQ(Ask({"JSON.ARRTRIM", "k", ".", "0", "2999"}), ":3000");
  EXPECT_EQ(Ask({"JSON.SET", "packed", "$", Get()}), "+OK");
  EXPECT_NE(TreeId(), 0u);
  EXPECT_EQ(TreeId("packed"), 0u);
  const auto parts = [this](std::string_view key) {
    std::vector<std::string> all;
    types::ModuleTypeOf(json::kJsonType)
        .Digest(txn_, *types::Peek(txn_, db_, key), [&all](auto part) { all.emplace_back(part); });
    return all;
  };
  EXPECT_EQ(parts("k"), parts("packed"));
  EXPECT_EQ(parts("k"), std::vector{Get()});
}

TEST_F(JsonStorageTest, CheckNoticesAnyChangedOrMissingRow) {
  const std::string text = R"({"z":[7,")" + std::string(20'000, 's') + R"("],"a":{"b":1}})";
  for (uint64_t rank = 0; rank < 9; ++rank) {
    for (const std::string& value : {""s, "\1\1\7"s, "[ 1]"s, std::string(16, '\1')}) {
      Store(text);
      ASSERT_EQ(Damage(), "");
      if (value.empty()) {
        Rows().EraseRanks(rank, rank + 1);
      } else {
        Rows().SetAt(rank, value);
      }
      EXPECT_NE(Damage(), "") << rank;
    }
  }
  Store(text);
  Rows().Put("\5stray", "1");
  EXPECT_EQ(Damage(), "a JSON document has a row that belongs to no value");
}

TEST_F(JsonStorageTest, WritesThatChangeSomethingSendTheirEvent) {
  engine::Interest interest;
  interest.AddMessages(1);
  interest.SetNotifyClasses(engine::kNotifyKeyspace | engine::kNotifyModule);
  txn_.events().set_interest(&interest);
  Store(R"({"a":[],"n":1})");
  Run({"JSON.SET", "k", "$", "1", "NX"});
  Run({"JSON.ARRPOP", "k", "a"});
  Run({"JSON.TOGGLE", "k", "$.n"});
  Run({"JSON.MSET", "k", "n", "2", "missing", "n", "2"});
  Run({"JSON.NUMINCRBY", "k", "n", "1"});
  Run({"JSON.ARRAPPEND", "k", "a", "1"});
  Run({"JSON.FORGET", "k"});
  const auto events = txn_.events().Take(1);
  txn_.events().set_interest(nullptr);
  std::string names;
  for (size_t i = 0; i < events->size(); ++i) names.append((*events)[i].message).append(" ");
  EXPECT_EQ(names, "json.set json.numincrby json.arrappend json.del ");
}

}  // namespace
}  // namespace metastore::test
