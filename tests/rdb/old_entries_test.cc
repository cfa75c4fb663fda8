// RESTORE and DUMP in entries of state machines 2 and 3. The expected sum is
// taken over valid and damaged payloads, and covers errors, writes, reads and charges.
#include <gtest/gtest.h>
#include <xxhash.h>

#include "base/memory_budget.h"
#include "disk/file.h"
#include "rdb/rdb.h"
#include "tests/support/memory_txn.h"

namespace metastore::types {
namespace {

constexpr const char* kSeeds[] = {"dumped_hash",
                                  "dumped_intset",
                                  "dumped_list",
                                  "dumped_lzf",
                                  "dumped_neg",
                                  "dumped_set",
                                  "dumped_skip",
                                  "dumped_stream",
                                  "dumped_table",
                                  "dumped_zset",
                                  "hash_of_a_ziplist",
                                  "hash_of_a_zipmap",
                                  "list_of_plain_nodes",
                                  "list_of_ziplists",
                                  "sorted_set_of_a_ziplist",
                                  "sorted_set_with_scores_as_text",
                                  "stream_of_Redis_5",
                                  "redis8_fields",
                                  "redis8_fields_listpack",
                                  "redis8_stream",
                                  "valkey9_fields",
                                  "valkey9_set",
                                  "valkey9_stream"};

uint64_t BudgetLeft() {
  uint64_t left = 0;
  for (uint64_t bit = 1 << 30; bit > 0; bit >>= 1) left += MemoryBudget::Fits(left + bit) ? bit : 0;
  return left;
}

std::string OutcomeOf(const std::string& payload, Random& random) {
  const auto limit = [&random](uint64_t small) {
    return random.OneIn(4) ? random.Uniform(small) : 1 << 22;
  };
  test::MemoryTxn txn;
  txn.set_machine_version(static_cast<uint8_t>(2 + random.Uniform(2)));
  std::string outcome;
  const auto note = [&outcome](uint64_t number) { outcome += std::to_string(number) + " "; };
  try {
    const MemoryBudget budget(1 << 30);
    const Result<DumpedValue> value =
        DumpedValue::Parse(payload, limit(5000), txn.machine_version());
    note(BudgetLeft());
    if (!value.ok()) return outcome.append(CodeName(value.code()));
    value->Store(txn, 0, "k", txn.now_ms() + 1);
    for (uint64_t number : {txn.digest().value(), txn.work(), BudgetLeft()}) note(number);
    const std::optional<Record> record = Find(txn, 0, "k");
    if (!record) return outcome;
    const MemoryBudget dump_budget(limit(1000));
    const Result<std::string> dumped = DumpValue(txn, 0, "k", *record, {}, limit(300));
    for (uint64_t number : {txn.work(), txn.TakeReads(), BudgetLeft()}) note(number);
    return outcome + (dumped.ok() ? *dumped : "too long");
  } catch (const unwind::MemoryExceeded&) {
    return outcome + "over budget";
  }
}

TEST(OldEntriesTest, RestoreAndDumpComputeWhatTheyDid) {
  Random random(1);
  uint64_t sum = 0;
  for (const char* seed : kSeeds) {
    const std::string body =
        *engine::ReadSmallFile(std::string("tests/fuzz/corpus/rdb/") + seed, 1 << 20);
    for (size_t i = 0; i < (body.size() < 500 ? 600u : 30u); ++i) {
      std::string payload = body;
      for (size_t changes = i % 3; changes > 0; --changes) {
        char& byte = payload[random.Uniform(payload.size())];
        byte = static_cast<char>(random.OneIn(2) ? random.Next() : byte + random.Uniform(5) - 2);
      }
      payload.append(10, '\0');  // Parse does not verify the footer
      const std::string outcome = OutcomeOf(payload, random);
      sum = XXH3_64bits_withSeed(outcome.data(), outcome.size(), sum);
    }
  }
  EXPECT_EQ(sum, 7400886671301458621u);
}

}  // namespace
}  // namespace metastore::types
