#include "machine/evict/expired_first.h"

#include <algorithm>
#include <array>
#include <vector>

#include "machine/evict/limit.h"
#include "types/hash.h"

namespace metastore::evict {
namespace {

using types::ExpiredKey;
using types::ExpiryQueue;

// A constant of the state machine: keys, or fields of one hash, between two checks of the size.
constexpr size_t kExpiredPerRound = 64;

}  // namespace

void ExpiredFirst::FollowWrites(engine::Txn& txn) {
  const int64_t earliest_ms = txn.TakeEarliestDeadline();
  if (earliest_ms == INT64_MAX) return;
  keys_.Rewind(earliest_ms);
  fields_.Rewind(earliest_ms);
}

ExpiredFirst::Outcome ExpiredFirst::MakeSpace(engine::Txn& txn) {
  Outcome outcome;
  if (txn.machine_version() < engine::kBoundedWork || !IsOverLimit(txn)) return outcome;
  const engine::ClusterSettings& settings = txn.cluster_settings();
  do {
    FollowWrites(txn);
    const bool exhausted =
        removed_ >= kMaxExpiredPerEntry || key_bytes_ >= kMaxExpiredKeyBytesPerEntry;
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
      if (types::DeleteIfExpired(txn, key.meta_key, key.deadline_ms)) ++outcome.keys;
      ++removed_;
      key_bytes_ += key.meta_key.size();
    }
    for (const ExpiredKey& hash : hashes) {
      const size_t fields =
          types::DeleteExpiredFields(txn, hash.meta_key, hash.deadline_ms, kExpiredPerRound);
      outcome.fields += fields;
      removed_ += std::max<size_t>(fields, 1);
      key_bytes_ += hash.meta_key.size();
    }
  } while (UsedBytes(txn, settings) > TargetBytes(settings.maxmemory_bytes));
  return outcome;
}

int64_t ExpiredFirst::FloorMs(engine::Txn& txn) {
  if (txn.machine_version() < engine::kBoundedWork) return INT64_MAX;
  FollowWrites(txn);
  keys_.Oldest(txn, txn.now_ms(), 0);
  fields_.Oldest(txn, txn.now_ms(), 0);
  return std::min(keys_.FloorMs(txn), fields_.FloorMs(txn));
}

bool HasExpiredData(const engine::View& view, int64_t floor_ms) {
  return std::ranges::any_of(
      std::array{ExpiryQueue::Of::kKeys, ExpiryQueue::Of::kFields},
      [&](ExpiryQueue::Of of) { return !ExpiryQueue(of, floor_ms).Oldest(view, 0, 1).empty(); });
}

}  // namespace metastore::evict
