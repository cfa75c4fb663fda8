#include "tests/features/bloom/bloom_fixture.h"

namespace metastore::test {
namespace {

resp::Value Ints(const std::vector<int64_t>& numbers) {
  std::vector<resp::Value> values;
  for (const int64_t number : numbers) values.push_back(Int(number));
  return Array(values);
}

TEST_F(BloomTest, AddsAndFindsItems) {
  EXPECT_EQ(Run({"BF.EXISTS", "f", "a"}), Int(0));
  EXPECT_EQ(Run({"BF.MEXISTS", "f", "a", "b"}), Ints({0, 0}));
  EXPECT_EQ(Run({"BF.CARD", "f"}), Int(0));
  EXPECT_EQ(Run({"BF.ADD", "f", "a"}), Int(1));
  EXPECT_EQ(Run({"BF.ADD", "f", "a"}), Int(0));
  EXPECT_EQ(Run({"BF.MADD", "f", "a", "", "b", "b"}), Ints({0, 1, 1, 0}));
  EXPECT_EQ(Run({"BF.EXISTS", "f", "b"}), Int(1));
  EXPECT_EQ(Run({"BF.MEXISTS", "f", "", "c"}), Ints({1, 0}));
  EXPECT_EQ(Run({"BF.CARD", "f"}), Int(3));
  EXPECT_EQ(Run({"TYPE", "f"}), resp::Value::SimpleString("MBbloom--"));
}

TEST_F(BloomTest, Resp3HasBooleansAndMaps) {
  protocol_ = 3;
  EXPECT_EQ(RunRaw({"BF.ADD", "f", "a"}), "#t\r\n");
  EXPECT_EQ(RunRaw({"BF.EXISTS", "f", "b"}), "#f\r\n");
  EXPECT_EQ(RunRaw({"BF.MADD", "f", "a", "b"}), "*2\r\n#f\r\n#t\r\n");
  EXPECT_EQ(RunRaw({"BF.INSERT", "f", "ITEMS", "b"}), "*1\r\n#f\r\n");
  EXPECT_EQ(RunRaw({"BF.MEXISTS", "f", "a", "c"}), "*2\r\n#t\r\n#f\r\n");
  EXPECT_EQ(RunRaw({"BF.INFO", "f", "items"}), "%1\r\n+Number of items inserted\r\n:2\r\n");
  EXPECT_TRUE(RunRaw({"BF.INFO", "f"}).starts_with("%5\r\n+Capacity\r\n:100\r\n"));
}

TEST_F(BloomTest, InfoDescribesAllLayers) {
  EXPECT_EQ(Run({"BF.INFO", "f"}), Error("ERR not found"));
  Run({"BF.ADD", "f", "a"});
  EXPECT_EQ(RunRaw({"BF.INFO", "f"}),
            "*10\r\n+Capacity\r\n:100\r\n+Size\r\n:240\r\n+Number of filters\r\n:1\r\n"
            "+Number of items inserted\r\n:1\r\n+Expansion rate\r\n:2\r\n");
  Run(WithItems({"BF.MADD", "f"}, 0, 350));
  EXPECT_EQ(Run({"BF.INFO", "f", "CAPACITY"}), Ints({700}));
  EXPECT_EQ(Run({"BF.INFO", "f", "FILTERS"}), Ints({3}));
  EXPECT_EQ(Run({"BF.INFO", "f", "other"}),
            Error("ERR the field must be CAPACITY, SIZE, FILTERS, ITEMS or EXPANSION"));
  EXPECT_TRUE(Run({"BF.INFO", "f", "SIZE", "ITEMS"}).IsError());
}

TEST_F(BloomTest, ReserveValidatesItsArguments) {
  const auto refusal = [&](std::vector<std::string> words) {
    words.insert(words.begin(), {"BF.RESERVE", "f"});
    return Run(words).text;
  };
  for (const char* error : {"0", "1", "-0.5", "inf", "nan", "x"}) {
    EXPECT_EQ(refusal({error, "10"}), "ERR the error rate must be a number above 0 and below 1");
  }
  for (const char* capacity : {"0", "-1", "1.5", "1099511627777"}) {
    EXPECT_EQ(refusal({"0.1", capacity}),
              "ERR the capacity must be an integer from 1 to 1099511627776");
  }
  const std::string invalid_expansion = "ERR the expansion must be an integer from 0 to 32768";
  EXPECT_EQ(refusal({"0.1", "10", "EXPANSION"}), invalid_expansion);
  EXPECT_EQ(refusal({"0.1", "10", "EXPANSION", "32769"}), invalid_expansion);
  EXPECT_EQ(refusal({"0.1", "10", "NONSCALING", "EXPANSION", "2"}),
            "ERR NONSCALING contradicts an EXPANSION above 0; give only one of them");
  EXPECT_EQ(refusal({"0.01", "1099511627776"}),
            "ERR cannot create a Bloom filter with more than 8589934592 bytes");
  for (const char* error : {"1e-200", "0x1p-1074"}) {
    EXPECT_EQ(refusal({error, "10"}),
              "ERR cannot create a Bloom filter with more than 512 hash functions");
  }
  EXPECT_EQ(Run({"EXISTS", "f"}), Int(0));
  EXPECT_EQ(refusal({"0.1", "10"}), "OK");
  EXPECT_EQ(refusal({"0.1", "10"}), "ERR item exists");
}

TEST_F(BloomTest, ErrorRateIsCapped) {
  Run({"BF.RESERVE", "capped", "0.9", "100"});
  Run({"BF.RESERVE", "quarter", "0.25", "100"});
  EXPECT_EQ(Chunks("capped"), Chunks("quarter"));
}

TEST_F(BloomTest, InsertUsesItsOptionsOnlyForANewFilter) {
  EXPECT_EQ(Run({"BF.INSERT", "f", "NOCREATE", "ITEMS", "a"}), Error("ERR not found"));
  EXPECT_EQ(Run({"BF.INSERT", "f", "SEED", "1", "ITEMS", "a"}), Error("ERR syntax error"));
  EXPECT_EQ(Run({"BF.INSERT", "f", "NONSCALING", "ITEMS"}),
            Error("ERR wrong number of arguments for 'bf.insert' command"));
  EXPECT_EQ(Run({"BF.INSERT", "f", "capacity", "7", "error", "0.001", "expansion", "4", "items",
                 "a", "ITEMS"}),
            Ints({1, 1}));
  EXPECT_EQ(Run({"BF.INSERT", "f", "CAPACITY", "9", "NOCREATE", "ITEMS", "a"}), Ints({0}));
  Run({"BF.RESERVE", "g", "0.001", "7", "EXPANSION", "4"});
  Run({"BF.MADD", "g", "a", "ITEMS"});
  EXPECT_EQ(Chunks("f"), Chunks("g"));
}

TEST_F(BloomTest, AFullFilterEndsTheReplyEarly) {
  const resp::Value full = Error("ERR non scaling filter is full");
  Run({"BF.RESERVE", "f", "0.0001", "2", "NONSCALING"});
  Run({"BF.RESERVE", "g", "0.0001", "2", "EXPANSION", "0"});
  for (const char* key : {"f", "g"}) {
    EXPECT_EQ(Run({"BF.MADD", key, "a", "b", "a", "c", "b"}),
              Array({Int(1), Int(1), Int(0), full}));
    EXPECT_EQ(Run({"BF.ADD", key, "c"}), full);
    EXPECT_EQ(Run({"BF.MEXISTS", key, "a", "b", "c"}), Ints({1, 1, 0}));
    EXPECT_EQ(Run({"BF.INFO", key, "EXPANSION"}), Array({Null()}));
  }
}

TEST_F(BloomTest, GrowthStopsAtTheLimits) {
  Run({"BF.RESERVE", "f", "0.01", "1", "EXPANSION", "1"});
  Run({"COPY", "f", "g"});
  const resp::Value full =
      Error("ERR the filter is full: another layer would give it more than 256 layers");
  EXPECT_EQ(Run(WithItems({"BF.MADD", "g"}, 0, 1000)), full);
  txn_.set_machine_version(engine::kBacklogs - 1);
  EXPECT_EQ(Run(WithItems({"BF.MADD", "f"}, 0, 1000)).children.back(), full);
  EXPECT_EQ(Run({"BF.CARD", "f"}), Int(256));
  EXPECT_EQ(Damage("f"), "");
}

TEST_F(BloomTest, AMisspeltOptionIsRefused) {
  EXPECT_EQ(Run({"BF.RESERVE", "f", "0.1", "10", "NOSCALING"}), Error("ERR syntax error"));
}

TEST_F(BloomTest, RedisLenienceBeginsWithTheRuleSets) {
  Run({"SET", "s", "v"});
  txn_.set_machine_version(engine::kBoundedWork);
  EXPECT_TRUE(Run({"BF.EXISTS", "s", "a"}).text.starts_with("WRONGTYPE"));
  EXPECT_EQ(Run({"BF.RESERVE", "f", "0.1", "10", "other"}), Error("ERR syntax error"));
  EXPECT_EQ(Run({"BF.INSERT", "g", "CAP", "7", "ITEMS", "a"}), Error("ERR syntax error"));
  txn_.set_machine_version(engine::kRuleSets);
  EXPECT_EQ(Run({"BF.EXISTS", "s", "a"}), Int(0));
  EXPECT_EQ(Run({"BF.MEXISTS", "s", "a", "b"}), Ints({0, 0}));
  EXPECT_EQ(Run({"BF.RESERVE", "f", "0.1", "10", "other"}), Ok());
  EXPECT_EQ(Run({"BF.INSERT", "g", "CAP", "7", "ITEMS", "a"}), Ints({1}));
  EXPECT_EQ(Run({"BF.INFO", "g", "CAPACITY"}), Ints({7}));
}

TEST_F(BloomTest, OtherTypesAreRefused) {
  const auto expect_wrong_type = [&](const Words& words) {
    EXPECT_TRUE(Run(words).text.starts_with("WRONGTYPE")) << *words.begin();
  };
  Run({"SET", "s", "v"});
  for (const char* name : {"BF.ADD", "BF.MADD", "BF.SCANDUMP"}) {
    expect_wrong_type({name, "s", "0"});
  }
  for (const char* name : {"BF.CARD", "BF.INFO"}) expect_wrong_type({name, "s"});
  expect_wrong_type({"BF.RESERVE", "s", "0.1", "1"});
  expect_wrong_type({"BF.INSERT", "s", "ITEMS", "a"});
  expect_wrong_type({"BF.LOADCHUNK", "s", "1", ""});
  Run({"BF.ADD", "f", "a"});
  expect_wrong_type({"GET", "f"});
  expect_wrong_type({"SADD", "f", "a"});
}

TEST_F(BloomTest, OnlyAChangeGivesTheKeyANewVersionAndTheExpiryStays) {
  for (const char* capacity : {"100", "1000000"}) {
    Run({"BF.RESERVE", capacity, "0.01", capacity});
    Run({"PEXPIRE", capacity, "500"});
    const auto changes = [&](const Words& words) {
      const uint64_t before = types::VersionOf(txn_, 0, capacity);
      EXPECT_FALSE(Run(words).IsError());
      return types::VersionOf(txn_, 0, capacity) != before;
    };
    EXPECT_TRUE(changes({"BF.ADD", capacity, "a"}));
    EXPECT_FALSE(changes({"BF.ADD", capacity, "a"}));
    EXPECT_FALSE(changes({"BF.MADD", capacity, "a", "a"}));
    EXPECT_TRUE(changes({"BF.MADD", capacity, "b", "a"}));
    EXPECT_TRUE(changes({"BF.LOADCHUNK", capacity, "2", "x"}));
    EXPECT_EQ(Run({"PTTL", capacity}), Int(500));
    Advance(501);
    EXPECT_EQ(Run({"BF.ADD", capacity, "a"}), Int(1));
    EXPECT_EQ(InfoOf(capacity, "CAPACITY"), 100);
  }
}

TEST_F(BloomTest, ACommandWithTooManyProbesHasNoEffect) {
  Run({"BF.RESERVE", "f", "0x1.8p-512", "1", "NONSCALING"});
  Run({"BF.ADD", "f", "a"});
  std::vector<std::string> words = {"BF.MEXISTS", "f"};
  words.resize(2 + (1 << 20) / (512 - 64), "a");
  EXPECT_FALSE(Run(words).IsError());
  words.emplace_back("a");
  const resp::Value refusal = Error(
      "ERR the command would probe more than 1198400 bits and had no effect. Send fewer items at "
      "a time");
  EXPECT_EQ(Run(words), refusal);
  Run({"BF.RESERVE", "g", "0x1.8p-512", "2", "NONSCALING"});
  words[0] = "BF.MADD";
  words[1] = "g";
  EXPECT_EQ(Run(words), refusal);
  EXPECT_EQ(Run({"BF.EXISTS", "g", "a"}), Int(0));
}

}  // namespace
}  // namespace metastore::test
