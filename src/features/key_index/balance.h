// The replicated balance by which `key-index auto` starts and drops the index. Every node reports
// what its queries saved or would save, less what the upkeep cost or would cost, in the units of
// types/core/index_ledger.h. The index spends only what queries have spent before, which keeps the
// total within about twice the work without it.
//
//   Family::kSystem "+name-balance:" := credit day failures wanted_ms disk_bytes      varints
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"

namespace metastore::key_index {

inline constexpr std::string_view kBalanceKey = "+name-balance:";
// A constant of the state machine. Walking over fewer keys is about as fast as seeking.
inline constexpr uint64_t kMinKeys = 4096;
// A report of this size fills any balance.
inline constexpr int64_t kMaxGain = int64_t{1} << 56;

struct Balance {
  uint64_t credit = 0;
  uint64_t day = 0;         // of the last report; the credit is halved each day
  uint64_t failures = 0;    // starts since an index last paid; each doubles the next threshold
  uint64_t wanted_ms = 0;   // unless 0, the start is due, and members may object until it happens
  uint64_t disk_bytes = 0;  // what that start would need

  static std::optional<Balance> Decode(std::string_view value);
  static std::optional<Balance> Load(const engine::View& view);
};

// Applies the report of one node, and starts or drops the index.
void Settle(engine::Txn& txn, int64_t gain, bool has_room);

}  // namespace metastore::key_index
