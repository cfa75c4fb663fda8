#include "features/eviction/victims.h"

#include <algorithm>
#include <functional>

#include "engine/core/system_keys.h"
#include "features/eviction/limit.h"
#include "features/eviction/shared_values.h"
#include "types/core/keyspace_rows.h"
#include "types/core/slot_walks.h"

namespace metastore::eviction {

using engine::Family;

namespace {

constexpr int64_t kMaxPoolAgeMs = 2000;
// With long keys or values a window ends early, at this many bytes for each key that it wants.
constexpr int64_t kMaxScannedBytesPerKey = 2048;
constexpr int64_t kMinScannedBytes = 1 << 20;
constexpr size_t kMaxItemBytes = 1 << 20;
constexpr size_t kMaxMedians = 63;
// If fewer than one in so many keys are volatile, they are found through the expiry index.
constexpr int64_t kSparseRatio = 8;
// A view that is one part in so many below the limit is too old to be sampled.
constexpr int64_t kUnseenRatio = 10;

constexpr uint64_t kExpired = UINT64_MAX;
constexpr uint64_t kUnused = kExpired - 1;
constexpr int kIdleBits = 40;
constexpr int64_t kMaxPeriodsAtZero = 1 << 20;

int64_t EligibleKeys(const engine::View& view, int db, engine::EvictionPolicy policy) {
  const engine::KeyCounts counts = types::DatabaseCounts(view, db);
  return policy.only_volatile ? counts.expiring : counts.keys;
}

}  // namespace

std::vector<std::string> VictimPool::Choose(const engine::View& view, int64_t used_bytes,
                                            bool insist, int64_t now_ms, int db) {
  TurnTo(db);
  settings_ = engine::ReadClusterSettings(view);
  const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings_.maxmemory_policy);
  if (std::exchange(policy_, policy) != policy) {
    medians_.clear();
    Clear();
  }
  const int64_t limit = LimitBytes(settings_, db);
  if (!policy.evicts() || limit == 0 || used_bytes <= limit) return {};
  int64_t excess_bytes = used_bytes - TargetBytes(limit);
  const bool fresh = insist || candidates_.empty() || now_ms - filled_ms_ > kMaxPoolAgeMs;
  // `used_bytes` can include an entry that the view lacks. If that entry brought much of the data,
  // a sample without it may hold only hot keys, so the choice is left to the next round.
  if (fresh && UsedBytes(view, settings_, db) < limit - limit / kUnseenRatio) return {};
  if (fresh)
    Refill(view, static_cast<double>(excess_bytes) / static_cast<double>(used_bytes), now_ms);
  std::vector<std::string> args;
  for (size_t item_bytes = 0; !candidates_.empty() && excess_bytes > 0 &&
                              args.size() < 2 * kMaxVictimsPerItem && item_bytes < kMaxItemBytes;
       candidates_.pop_back()) {
    const Candidate& candidate = candidates_.back();
    if (!fresh && WasUsedSinceRefill(candidate, now_ms)) continue;
    args.emplace_back(KeyOf(candidate));
    PutBig64(&args.emplace_back(), insist ? 0 : ~candidate.coldness.second);
    excess_bytes -= candidate.bytes;
    item_bytes += candidate.key_size;
  }
  return args.empty() && !fresh ? Choose(view, used_bytes, insist, now_ms, db) : args;
}

void VictimPool::TurnTo(int db) {
  if (db == db_) return;
  for (const int each : {std::exchange(db_, db), db}) {
    Parked& parked = parked_[each];
    candidates_.swap(parked.candidates);
    keys_.swap(parked.keys);
    std::swap(filled_ms_, parked.filled_ms);
    medians_.swap(parked.medians);
  }
}

void VictimPool::Clear() {
  parked_.clear();
  directory_.Clear();
  std::vector<Candidate>().swap(candidates_);
  std::string().swap(keys_);
}

void VictimPool::Refill(const engine::View& view, double share, int64_t now_ms) {
  candidates_.clear();
  keys_.clear();
  filled_ms_ = now_ms;
  int64_t total = 0, of_others = 0;
  for (int db = 0; db < engine::kDatabases; ++db)
    (Covers(db) ? total : of_others) += EligibleKeys(view, db, policy_);
  const bool listed = of_others / kSparseRatio <= total + window_keys_ && directory_.Load(view);
  if (listed) SampleDirectory(view);
  for (int db = 0; db < engine::kDatabases && !listed; ++db) {
    const int64_t keys = EligibleKeys(view, db, policy_);
    if (keys > 0 && Covers(db)) Scan(view, db, std::min(keys, keys * window_keys_ / total + 1));
  }
  if (candidates_.empty()) return;
  if (policy_.needs_usage()) RateByUsage(now_ms);
  const size_t scanned = candidates_.size();
  const auto samples =
      static_cast<size_t>(std::max<int64_t>(1, settings_.Shared<SharedValues>().samples));
  const size_t kept =
      std::max(scanned / samples, static_cast<size_t>(share * static_cast<double>(scanned))) + 1;
  if (!listed && policy_.order != engine::EvictionPolicy::kRandom &&
      policy_.order != engine::EvictionPolicy::kTtl && kept < scanned / 2) {
    DropWarmerThanUsual(static_cast<size_t>(total) / scanned);
  }
  KeepColdest(kept);
  std::ranges::sort(candidates_, {}, &Candidate::coldness);
}

void VictimPool::SampleDirectory(const engine::View& view) {
  for (size_t i = 0; i < kDirectoryShards && std::ssize(candidates_) < window_keys_; ++i) {
    directory_.VisitShard(
        [&](std::string_view key, const KeyFacts& facts) { return Add(view, key, facts); });
  }
}

void VictimPool::Scan(const engine::View& view, int db, int64_t wanted) {
  const uint8_t prefix = types::PrefixOf(view, db);
  const engine::KeyCounts counts = types::DatabaseCounts(view, db);
  const bool by_index = policy_.order == engine::EvictionPolicy::kTtl ||
                        (policy_.only_volatile && counts.expiring < counts.keys / kSparseRatio);
  const std::string begin =
      by_index ? types::ExpiryPrefix(types::kExpiryTag, prefix) : types::PrefixBytes(prefix);
  std::string& position = positions_[static_cast<size_t>(db)];
  if (policy_.order == engine::EvictionPolicy::kTtl || !position.starts_with(begin))
    position = begin;
  const auto it = by_index ? types::NewWritableDeadlines(view, begin, engine::PrefixEnd(begin))
                           : types::NewVisibleKeys(view, db);
  const size_t full = candidates_.size() + static_cast<size_t>(wanted);
  int64_t budget = std::max(kMinScannedBytes, wanted * kMaxScannedBytesPerKey);
  int64_t rows = by_index ? counts.expiring : counts.keys;  // one lap at most
  std::string meta_key, record;
  for (it->Seek(position); rows > 0 && budget > 0 && candidates_.size() < full;
       it->Next(), --rows) {
    if (!it->Valid()) it->Seek(begin);
    if (!it->Valid()) break;
    const std::string_view key = it->key(), value = it->value();
    if (by_index) {
      meta_key = types::PrefixBytes(prefix).append(key.substr(begin.size() + sizeof(uint64_t)));
      if (view.Get(Family::kMeta, meta_key, &record))
        Add(view, meta_key, KeyFacts::Of(meta_key, record));
    } else {
      Add(view, key, KeyFacts::Of(key, value));
    }
    budget -= std::ssize(key) + std::ssize(value) + std::ssize(record);
  }
  position = it->Valid() ? it->key() : begin;
}

bool VictimPool::Add(const engine::View& view, std::string_view meta_key, const KeyFacts& facts) {
  if (policy_.only_volatile && facts.deadline_ms == 0) return false;
  if (db_ != kAllDatabases && static_cast<uint8_t>(meta_key[0]) != types::PrefixOf(view, db_))
    return true;
  if (!types::IsWritableMetaKey(view, meta_key)) return true;
  if (IsExempt(settings_, 0, types::UserKeyOf(meta_key)) &&
      static_cast<uint8_t>(meta_key[0]) == types::PrefixOf(view, 0)) {
    return true;
  }
  uint64_t rank = 0;
  if (policy_.order == engine::EvictionPolicy::kRandom) rank = random_.Uniform(kUnused);
  if (policy_.order == engine::EvictionPolicy::kTtl)
    rank = static_cast<uint64_t>(INT64_MAX - facts.deadline_ms);
  if (facts.deadline_ms != 0 && view.Expired(facts.deadline_ms)) rank = kExpired;
  candidates_.push_back({{rank, ~facts.version}, facts.bytes, keys_.size(), meta_key.size()});
  keys_.append(meta_key);
  return true;
}

// One number orders the candidates. Expired keys rank highest, and then keys without a recorded
// use. The others rank by idle time, which under LFU only breaks ties between equal frequencies.
void VictimPool::RateByUsage(int64_t now_ms) {
  std::vector<uint64_t> ids;
  ids.reserve(candidates_.size());
  for (const Candidate& candidate : candidates_) ids.push_back(types::UsageId(KeyOf(candidate)));
  const std::vector<types::Usage> usages = usage_->Find(ids, now_ms);
  for (size_t i = 0; i < usages.size(); ++i) {
    const types::Usage& usage = usages[i];
    // Counting below zero keeps the order of keys through a long pause or downtime.
    const int64_t below_zero = std::min(usage.periods_at_zero, kMaxPeriodsAtZero);
    const auto rarity = static_cast<uint64_t>(policy_.order == engine::EvictionPolicy::kLfu
                                                  ? UINT8_MAX - usage.frequency + below_zero
                                                  : 0);
    uint64_t& rank = candidates_[i].coldness.first;
    rank = std::max(
        rank, usage.known ? rarity << kIdleBits | static_cast<uint64_t>(usage.idle_ms) : kUnused);
  }
}

// Leaves the warmest of them last.
void VictimPool::KeepColdest(size_t count) {
  if (count > candidates_.size()) return;
  const auto last = candidates_.begin() + static_cast<ptrdiff_t>(count) - 1;
  std::ranges::nth_element(candidates_, last, std::greater(), &Candidate::coldness);
  candidates_.resize(count);
}

// Keys that share a hash tag are neighbours, so a window can consist of hot keys alone. The median
// of the latest windows' medians estimates that of all keys, and no key that is warmer stays a
// candidate. `windows` is the number that cover all keys once.
void VictimPool::DropWarmerThanUsual(size_t windows) {
  KeepColdest(candidates_.size() / 2);
  medians_.push_back(candidates_.back().coldness);
  while (medians_.size() > std::min(windows, kMaxMedians)) medians_.pop_front();
  std::vector<Coldness> sorted(medians_.begin(), medians_.end());
  std::ranges::sort(sorted);
  const Coldness usual = sorted[sorted.size() / 2];
  std::erase_if(candidates_,
                [&](const Candidate& candidate) { return candidate.coldness < usual; });
}

bool VictimPool::WasUsedSinceRefill(const Candidate& candidate, int64_t now_ms) const {
  if (!policy_.needs_usage()) return false;
  const uint64_t id = types::UsageId(KeyOf(candidate));
  const types::Usage usage = usage_->Find({&id, 1}, now_ms)[0];
  return usage.known && usage.idle_ms < now_ms - filled_ms_ + kUsageTickMs;
}

}  // namespace metastore::eviction
