#include "features/eviction/expired_first.h"

#include <algorithm>
#include <array>
#include <vector>

#include "engine/core/cluster_settings.h"
#include "features/eviction/limit.h"
#include "types/hash.h"

namespace metastore::eviction {
namespace {

using types::ExpiredKey;
using types::ExpiryQueue;

// A constant of the state machine: keys, or fields of one hash, between two checks of the size.
constexpr size_t kExpiredPerRound = 64;

}  // namespace

void ExpiredFirst::BeginEntry(engine::Txn& txn) {
  removed_ = key_bytes_ = 0;
  work_ = {};
  if (!has_floors_) return;
  txn.observers().Add(this);
  keys_.FollowSlots(txn);
  fields_.FollowSlots(txn);
}

void ExpiredFirst::OnPut(int /*db*/, std::string_view /*key*/, const types::Header& header,
                         std::string_view /*payload*/) {
  earliest_key_ms_ = std::min(earliest_key_ms_, header.deadline_ms.value_or(INT64_MAX));
  earliest_field_ms_ = std::min(earliest_field_ms_, header.field_deadline_ms.value_or(INT64_MAX));
}

void ExpiredFirst::FollowWrites() {
  has_floors_ = true;
  if (earliest_key_ms_ != INT64_MAX) keys_.Rewind(earliest_key_ms_);
  if (earliest_field_ms_ != INT64_MAX) fields_.Rewind(earliest_field_ms_);
  earliest_key_ms_ = earliest_field_ms_ = INT64_MAX;
}

ExpiredFirst::Outcome ExpiredFirst::MakeSpace(engine::Txn& txn) {
  Outcome outcome;
  if (txn.machine_version() < engine::kBoundedWork || !IsOverLimit(txn)) return outcome;
  txn.observers().Add(this);
  do {
    FollowWrites();
    const bool exhausted = removed_ >= kMaxExpiredPerEntry ||
                           key_bytes_ >= kMaxExpiredKeyBytesPerEntry || work_.spent();
    const std::vector<ExpiredKey> keys =
        keys_.Oldest(txn, txn.now_ms(), exhausted ? 1 : kExpiredPerRound);
    const std::vector<ExpiredKey> hashes =
        keys.empty() ? fields_.Oldest(txn, txn.now_ms(), 1) : std::vector<ExpiredKey>();
    if (keys.empty() && hashes.empty()) break;
    if (exhausted) {
      outcome.incomplete = true;
      break;
    }
    for (const ExpiredKey& key : keys) {
      if (work_.spent()) break;
      const replica::DeletionWork::Scope counted(&work_, txn);
      if (types::DeleteIfExpired(txn, key.meta_key, key.deadline_ms)) ++outcome.keys;
      ++removed_;
      key_bytes_ += key.meta_key.size();
    }
    for (const ExpiredKey& hash : hashes) {
      const replica::DeletionWork::Scope counted(&work_, txn);
      const size_t fields =
          types::DeleteExpiredFields(txn, hash.meta_key, hash.deadline_ms, kExpiredPerRound);
      outcome.fields += fields;
      removed_ += std::max<size_t>(fields, 1);
      key_bytes_ += hash.meta_key.size();
    }
  } while (IsOverTarget(txn));
  return outcome;
}

int64_t ExpiredFirst::FloorMs(engine::Txn& txn) {
  if (txn.machine_version() < engine::kBoundedWork) return INT64_MAX;
  FollowWrites();
  keys_.Oldest(txn, txn.now_ms(), 0);
  fields_.Oldest(txn, txn.now_ms(), 0);
  return std::min(keys_.FloorMs(txn), fields_.FloorMs(txn));
}

bool HasExpiredData(const engine::View& view, int64_t floor_ms) {
  return std::ranges::any_of(
      std::array{ExpiryQueue::Of::kKeys, ExpiryQueue::Of::kFields},
      [&](ExpiryQueue::Of of) { return !ExpiryQueue(of, floor_ms).Oldest(view, 0, 1).empty(); });
}

}  // namespace metastore::eviction
