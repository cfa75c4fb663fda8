// The rows of the lock trees, as lock.h describes them, for the code that walks over all locks.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/crc16.h"
#include "base/check.h"
#include "base/coding.h"
#include "features/coordination/state/lock.h"
#include "types/tree/tree.h"

namespace metastore::coordination {

inline constexpr char kHolderRow = 'h';
inline constexpr char kQueueRow = 'q';
inline constexpr char kTicketRow = 'w';

inline types::Tree Claims(const engine::View& view) {
  return {view, kLockTreesId, types::TreeKind::kElements};
}
inline types::Tree Deadlines(const engine::View& view) {
  return {view, kLockTreesId, types::TreeKind::kDeadlines};
}

inline std::optional<Claim> ParseClaim(std::string_view value) {
  uint64_t number = 0, deadline_ms = 0;
  if (!TakeVarint(&value, &number) || !TakeVarint(&value, &deadline_ms)) return std::nullopt;
  return Claim{number, static_cast<int64_t>(deadline_ms), std::string(value)};
}

inline Claim DecodeClaim(std::string_view value) {
  std::optional<Claim> claim = ParseClaim(value);
  CHECK_MSG(claim.has_value(), "a stored lock is damaged");
  return *claim;
}

// The parts of a key of Claims. They point into it.
struct RowKey {
  static RowKey Of(std::string_view key) {
    RowKey row;
    CHECK_MSG(row.Parse(key), "a stored lock is damaged");
    return row;
  }
  bool Parse(std::string_view key) {
    rest = key;
    return TakeByte(&rest, &db) && db < engine::kDatabases && TakeBytes(&rest, &name) &&
           TakeByte(&rest, &tag);
  }
  int slot() const { return KeySlot(name); }

  uint8_t db = 0;
  std::string_view name;
  uint8_t tag = 0;
  std::string_view rest;
};

}  // namespace metastore::coordination
