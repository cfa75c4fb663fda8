#include "features/key_index/balance.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/log.h"
#include "types/core/name_index.h"
#include "types/core/stored_keys.h"

namespace metastore::key_index {
namespace {

// Constants of the state machine. A walk counts as at least this many records.
constexpr uint64_t kMinWalk = 1 << 16;
constexpr uint64_t kWalksPerBuild = 10;
constexpr uint64_t kWalksPerStart = 16;
constexpr uint64_t kMaxFailures = 6;
constexpr uint64_t kMsPerDay = 86'400'000;
// Each member reports once a second while a start is due.
constexpr uint64_t kObjectionMs = 1900;

// Edits and compactions store the names twice for a while.
uint64_t DiskBytesOfIndex(const engine::View& view) {
  constexpr uint64_t kRowBytes = 8;
  uint64_t bytes = 0;
  for (const uint8_t prefix : view.databases().prefix) {
    const uint64_t name =
        std::min(types::SampleKeys(view, prefix).name_bytes, uint64_t{types::kMaxIndexedNameBytes});
    bytes += static_cast<uint64_t>(view.Counts(prefix).keys) * (kRowBytes + name);
  }
  return 2 * bytes;
}

void Store(engine::Txn& txn, const Balance& b) {
  std::string value;
  for (const uint64_t field : {b.credit, b.day, b.failures, b.wanted_ms, b.disk_bytes}) {
    PutVarint(&value, field);
  }
  txn.Put(engine::Family::kSystem, kBalanceKey, std::move(value));
}

}  // namespace

std::optional<Balance> Balance::Decode(std::string_view value) {
  Balance b;
  for (uint64_t* field : {&b.credit, &b.day, &b.failures, &b.wanted_ms, &b.disk_bytes}) {
    if (!TakeVarint(&value, field)) return std::nullopt;
  }
  if (!value.empty() || b.failures > kMaxFailures || b.credit > kMaxGain) return std::nullopt;
  return b;
}

std::optional<Balance> Balance::Load(const engine::View& view) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, kBalanceKey, &value)) return std::nullopt;
  const std::optional<Balance> balance = Decode(value);
  CHECK_MSG(balance.has_value(), "the balance of the key index is damaged");
  return balance;
}

void Settle(engine::Txn& txn, int64_t gain, bool has_room) {
  const bool exists = types::NameIndex::Load(txn).has_value();
  const uint64_t keys = types::StoredKeysFrom(txn, "");
  const uint64_t walk = std::max(keys, kMinWalk);
  const auto now_ms = static_cast<uint64_t>(txn.now_ms());
  const uint64_t day = now_ms / kMsPerDay;
  // An index that `yes` or an older release has built begins with full credit.
  Balance b = Balance::Load(txn).value_or(Balance{exists ? kWalksPerStart * walk : 0, day});
  b.credit >>= std::min<uint64_t>(day - std::exchange(b.day, day), 63);
  const auto threshold = [&] { return kWalksPerStart * walk << b.failures; };
  b.credit = static_cast<uint64_t>(std::max<int64_t>(0, static_cast<int64_t>(b.credit) + gain));
  if (exists && b.credit >= threshold()) b.failures = 0;
  b.credit = has_room ? std::min(b.credit, threshold()) : 0;

  if (exists && b.credit == 0) {
    log::info("dropping the key index, because {}", has_room
                                                        ? "its upkeep has cost more than it saved"
                                                        : "a member's disk is filling up");
    types::DropNameIndex(txn);
  } else if (exists || keys < kMinKeys || b.credit <= kWalksPerBuild * walk) {
    if (std::exchange(b.wanted_ms, 0) != 0 && !has_room) {
      log::info(
          "not starting the key index, because a member's disk lacks room for {} bytes "
          "beside twice its disk-reserve",
          b.disk_bytes);
    }
  } else if (b.wanted_ms == 0 && b.credit == threshold()) {
    b.wanted_ms = now_ms;
    b.disk_bytes = DiskBytesOfIndex(txn);
  } else if (b.wanted_ms != 0 && now_ms - b.wanted_ms >= kObjectionMs) {
    log::info("starting the key index, because it would have saved queries {} walks over all keys",
              b.credit / walk);
    b = {b.credit - kWalksPerBuild * walk, day, std::min(b.failures + 1, kMaxFailures)};
    types::BeginNameIndex(txn);
  }
  Store(txn, b);
}

}  // namespace metastore::key_index
