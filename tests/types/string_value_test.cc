#include "types/string_value.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "base/coding.h"
#include "tests/support/memory_txn.h"
#include "tests/support/seed.h"
#include "tests/support/unpaged.h"
#include "types/bitmap.h"
#include "types/string.h"

namespace metastore::types {
namespace {

using engine::Family;

class StringValueTest : public testing::Test {
 protected:
  std::string Get(std::string_view key) {
    Result<String> found = String::Find(txn_, 0, key);
    return found.ok() ? std::string(found->Read()) : "absent";
  }
  bool IsSpread(std::string_view key) { return Find(txn_, 0, key)->collection_id() != 0; }
  size_t Rows() const { return txn_.table(Family::kData).size(); }
  test::MemoryTxn txn_;
};

TEST_F(StringValueTest, TheBytesOfASpreadStringAreFixed) {
  PutString(txn_, 0, "k", std::string(kMaxPackedWhole, 'a') + "b");
  const std::optional<Record> record = Find(txn_, 0, "k");
  std::string payload = "\x01";
  PutBig64(&payload, record->collection_id());
  PutVarint(&payload, kWholeRowBytes);
  PutVarint(&payload, kMaxPackedWhole + 1);
  EXPECT_EQ(record->payload(), payload);
  EXPECT_EQ(record->header().form, StringForm::kSpread);
  EXPECT_EQ(StringEncoding(*record), "raw");
  ASSERT_EQ(Rows(), kMaxPackedWhole / kWholeRowBytes + 1);
  std::string last;
  PutBig64(&last, record->collection_id());
  PutBig32(&last, kMaxPackedWhole / kWholeRowBytes);
  EXPECT_EQ(txn_.table(Family::kData).rbegin()->first, last);
  EXPECT_EQ(txn_.table(Family::kData).rbegin()->second, "b");
  EXPECT_EQ(txn_.Counts(0).spread, 1);
}

TEST_F(StringValueTest, LongStringsAreSpreadAndShortOnesArePacked) {
  txn_.set_machine_version(kUnpagedVersion);
  PutString(txn_, 0, "whole", std::string(kMaxPackedWhole, 'a'));
  EXPECT_FALSE(IsSpread("whole"));
  ASSERT_TRUE(OverwriteString(txn_, 0, "edited", kMaxPackedEdited - 1, "x").ok());
  EXPECT_FALSE(IsSpread("edited"));
  ASSERT_TRUE(AppendString(txn_, 0, "edited", "y").ok());
  EXPECT_TRUE(IsSpread("edited"));
  EXPECT_EQ(Get("edited"), std::string(kMaxPackedEdited - 1, '\0') + "xy");
  ASSERT_TRUE(SetBit(txn_, 0, "whole", 0, true).ok());
  EXPECT_TRUE(IsSpread("whole"));
  EXPECT_EQ(Get("whole"), '\xe1' + std::string(kMaxPackedWhole - 1, 'a'));
}

TEST_F(StringValueTest, AChangeInPartCostsItsRowsAlone) {
  PutString(txn_, 0, "k", std::string(1 << 20, 'a'));
  const uint64_t rows = Rows();
  txn_.TakeReads();
  ASSERT_TRUE(SetBit(txn_, 0, "k", 8 * 500'000, false).ok());
  ASSERT_TRUE(AppendString(txn_, 0, "k", "end").ok());
  ASSERT_TRUE(OverwriteString(txn_, 0, "k", 2 * kWholeRowBytes - 1, "xy").ok());
  EXPECT_LT(txn_.TakeReads(), 20u);
  EXPECT_EQ(Rows(), rows + 1);
  // A gap of zeros has no rows.
  ASSERT_TRUE(SetBit(txn_, 0, "k", kMaxBits - 1, true).ok());
  EXPECT_EQ(Rows(), rows + 2);
  EXPECT_EQ(String::Find(txn_, 0, "k")->size(), kMaxStringBytes);
}

TEST_F(StringValueTest, ZerosHaveNoRowsWhicheverWayTheyCome) {
  ASSERT_TRUE(SetBit(txn_, 0, "k", 8 << 20, true).ok());
  ASSERT_EQ(Rows(), 1u);
  ASSERT_TRUE(OverwriteString(txn_, 0, "k", 5, std::string(3 * kEditedRowBytes, '\0')).ok());
  EXPECT_EQ(Rows(), 1u);
  const std::string_view sources[] = {"k", "k"};
  ASSERT_TRUE(CombineBits(txn_, 0, BitOperation::kOr, "or", sources).ok());
  EXPECT_EQ(Rows(), 2u);
  EXPECT_EQ(Get("or"), Get("k"));
  // What was there is overwritten.
  ASSERT_TRUE(OverwriteString(txn_, 0, "k", 1 << 20, std::string(1, '\0')).ok());
  EXPECT_EQ(Get("k"), std::string((1 << 20) + 1, '\0'));
}

TEST_F(StringValueTest, ADeadlineThatHasPassedLeavesNoRows) {
  PutString(txn_, 0, "k", std::string(1 << 20, 'a'), txn_.now_ms());
  EXPECT_FALSE(Exists(txn_, 0, "k"));
  EXPECT_EQ(Rows(), 0u);
}

TEST_F(StringValueTest, AnExpiryChangeNeitherReadsNorWritesALargeValue) {
  for (const uint64_t size : {kMinSingleRow, kMaxPackedWhole, 8 * kMaxPackedWhole}) {
    const std::string value(size, 'a');
    PutString(txn_, 0, "k", value);
    const std::optional<int64_t> deadlines_ms[] = {txn_.now_ms() + 1000, txn_.now_ms() + 2000, {}};
    for (const std::optional<int64_t>& deadline_ms : deadlines_ms) {
      txn_.NextEntry(txn_.now_ms());
      txn_.TakeReads();
      WritableKey(txn_, 0, "k").SetDeadline(deadline_ms);
      EXPECT_EQ(txn_.TakeReads(), 1u) << size;
      // The record, and up to two rows of the expiry index.
      EXPECT_LT(txn_.weight().bytes(), 400u) << size;
    }
    EXPECT_EQ(Get("k"), value);
  }
}

TEST_F(StringValueTest, ARenewedStringStaysInItsRecordOrReturnsToIt) {
  const auto renew = [this](uint8_t version) {
    txn_.NextEntry(txn_.now_ms());
    txn_.set_machine_version(version);
    WritableKey key(txn_, 0, "k");
    ChangeDeadline(&key, txn_.now_ms() + 1000);
  };
  for (const auto& [form, size] : {std::pair(StringForm::kPlain, kMinRenewedBytes),
                                   std::pair(StringForm::kPlain, kMinSingleRow - 1),
                                   std::pair(StringForm::kRaw, kMaxPackedEdited)}) {
    const std::string value(size, 'v');
    WritableKey created(txn_, 0, "k");
    PutString(&created, value, txn_.now_ms() + 1, form);
    renew(engine::kSmallWrites);
    ASSERT_TRUE(IsSpread("k"));
    for (int renewal = 0; renewal < 3; ++renewal) {
      renew(engine::kPackedRenewals);
      txn_.TakeReads();
      EXPECT_EQ(Get("k"), value);
      EXPECT_EQ(txn_.TakeReads(), 1u);
    }
    Reclaim(txn_);
    EXPECT_EQ(Rows(), 0u);
  }
}

TEST_F(StringValueTest, InVersion11ARenewedStringLeavesItsRecordOnceAndStaysANumber) {
  txn_.set_machine_version(engine::kSmallWrites);
  for (const StringForm form : {StringForm::kPlain, StringForm::kRaw}) {
    for (const uint64_t size : {kMinRenewedBytes, uint64_t{5000}, kMinSingleRow - 1}) {
      SCOPED_TRACE(size);
      const std::string value = "1." + std::string(size - 2, '0');
      WritableKey created(txn_, 0, "k");
      PutString(&created, value, std::nullopt, form);
      for (int change = 0; change < 5; ++change) {
        txn_.NextEntry(txn_.now_ms());
        txn_.TakeReads();
        WritableKey key(txn_, 0, "k");
        ChangeDeadline(&key, txn_.now_ms() + 1000 + change);
        if (change > 1) {
          EXPECT_EQ(txn_.TakeReads(), 1u);
          EXPECT_LT(txn_.weight().bytes(), 400u);
        }
        EXPECT_EQ(IsSpread("k"), change > 0);
        EXPECT_EQ(Get("k"), value);
      }
      const SpreadString spread = *SpreadString::Parse(Find(txn_, 0, "k")->payload());
      EXPECT_TRUE(CheckString(txn_, spread).ok());
      EXPECT_EQ(spread.single_row(), form == StringForm::kPlain);
      EXPECT_EQ(IncrementString(txn_, 0, "k", 1).code(), Code::kNotInteger);
      const Result<std::string> sum = IncrementStringByFloat(txn_, 0, "k", "0.5");
      EXPECT_EQ(sum.ok() ? *sum : "refused", "1.5");
      WritableKey(txn_, 0, "k").Delete();
      Reclaim(txn_);
      EXPECT_EQ(Rows(), 0u);
    }
  }
}

TEST_F(StringValueTest, RowsGoWithTheKey) {
  const std::string value(1 << 18, 'a');
  PutString(txn_, 0, "k", value);
  Rename(txn_, 0, "k", 0, "moved");
  Copy(txn_, 0, "moved", 3, "copy");
  ASSERT_TRUE(AppendString(txn_, 3, "copy", "b").ok());
  EXPECT_EQ(Get("moved"), value);
  PutString(txn_, 0, "moved", value);
  PutString(txn_, 3, "copy", "short");
  Reclaim(txn_);
  EXPECT_EQ(Rows(), value.size() / kWholeRowBytes);
  WritableKey(txn_, 0, "moved").Delete();
  Reclaim(txn_);
  EXPECT_EQ(Rows(), 0u);
  EXPECT_EQ(txn_.Counts(0).spread, 0);
}

TEST_F(StringValueTest, WhatIsLeftOfALongStringIsRemovedUnread) {
  PutString(txn_, 0, "k", std::string(1 << 20, 'a'));
  WritableKey(txn_, 0, "k").Delete();
  txn_.TakeReads();
  Reclaim(txn_);
  EXPECT_LT(txn_.TakeReads(), 40u);
  EXPECT_EQ(Rows(), 0u);
}

// Around the sizes at which a row ends and a string is spread.
TEST_F(StringValueTest, RandomChangesAgreeWithAStringInMemory) {
  Random random(test::Seed());
  const auto place = [&random] {
    static constexpr uint64_t kPlaces[] = {0, kEditedRowBytes, kMaxPackedEdited, kWholeRowBytes,
                                           3 * kWholeRowBytes};
    const uint64_t at = kPlaces[random.Uniform(std::size(kPlaces))] + random.Uniform(9);
    return at - std::min<uint64_t>(at, 4);
  };
  std::string model;
  for (int round = 0; round < 5000; ++round) {
    txn_.NextEntry(txn_.now_ms() + 1);
    std::string bytes(random.OneIn(50) ? place() : random.Uniform(10), '\0');
    for (char& c : bytes) c = static_cast<char>(random.Next());
    switch (random.Uniform(40)) {
      case 0:
        bytes.resize(random.OneIn(2) ? place() : kMaxPackedWhole + random.Uniform(2));
        PutString(txn_, 0, "k", bytes);
        model = bytes;
        break;
      case 1:
        WritableKey(txn_, 0, "k").Delete();
        PutString(txn_, 0, "k", "");
        model.clear();
        break;
      default:
        if (random.OneIn(3)) {
          ASSERT_EQ(*AppendString(txn_, 0, "k", bytes), (model += bytes).size());
        } else if (random.OneIn(2)) {
          const uint64_t bit = 8 * place() + random.Uniform(8);
          model.resize(std::max<size_t>(model.size(), bit / 8 + 1));
          const char mask = static_cast<char>(0x80 >> bit % 8);
          ASSERT_EQ(*SetBit(txn_, 0, "k", bit, true), (model[bit / 8] & mask) != 0);
          model[bit / 8] = static_cast<char>(model[bit / 8] | mask);
        } else {
          const uint64_t at = place();
          if (!bytes.empty()) model.resize(std::max<size_t>(model.size(), at + bytes.size()));
          std::copy(bytes.begin(), bytes.end(), model.begin() + static_cast<ptrdiff_t>(at));
          ASSERT_EQ(*OverwriteString(txn_, 0, "k", at, bytes), model.size());
        }
    }
    Result<String> found = String::Find(txn_, 0, "k");
    if (!found.ok()) {
      ASSERT_TRUE(model.empty());
      continue;
    }
    ASSERT_EQ(found->size(), model.size());
    ASSERT_TRUE(found->Read() == model) << "round " << round;
    const uint64_t from = std::min<uint64_t>(place(), model.size()), count = place();
    ASSERT_TRUE(found->Read(from, count) == std::string_view(model).substr(from, count));
    for (bool bit : {false, true}) {
      const BitRange range = {static_cast<int64_t>(8 * from + 3), -5, BitUnit::kBit};
      PutString(txn_, 0, "packed", model);
      String packed = *String::Find(txn_, 0, "packed");
      ASSERT_EQ(FindBit(&*found, bit, range), FindBit(&packed, bit, range));
      ASSERT_EQ(CountBits(&*found, range), CountBits(&packed, range));
    }
    if (found->record().collection_id() != 0) {
      ASSERT_TRUE(CheckString(txn_, *SpreadString::Parse(found->record().payload())).ok());
    }
  }
}

}  // namespace
}  // namespace metastore::types
