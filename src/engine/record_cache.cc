#include "engine/record_cache.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "engine/core/table_hash.h"

namespace metastore::engine {
namespace {

// Many shards, so that threads seldom meet, and none so large that to widen its index is a pause.
constexpr size_t kShards = 256;
constexpr size_t kMinShardBytes = 4 << 20;
constexpr size_t kMaxShardBytes = 16 << 20;
constexpr size_t kBytesPerFilterByte = 72;
constexpr size_t kFirstSlots = 64;
constexpr size_t kMaxEntryBytes = 16 << 10;  // a dense HyperLogLog fits
constexpr size_t kMinSegmentBytes = 512;
constexpr size_t kMaxUnpaddedBytes = 8 << 10;
constexpr size_t kMaxSegmentBytes = 64 << 10;
constexpr int8_t kMaxLives = 3;
// One command may look at its key twice, so it takes more to leave probation.
constexpr int8_t kHotLives = 2;
constexpr size_t kProbationDivisor = 8;
// To make room for one entry.
constexpr int kMaxFreedSegments = 4;

uint64_t HashOf(Family family, std::string_view key) {
  return TableHash(key, static_cast<uint64_t>(family));
}

size_t ShardsOf(size_t bytes) {
  return std::max(std::clamp<size_t>(bytes / kMinShardBytes, 1, kShards), bytes / kMaxShardBytes);
}

}  // namespace

RecordCache::RecordCache(size_t bytes) : shards_(ShardsOf(bytes)) {
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    Empty(shard);
  }
  Resize(bytes);
}

void RecordCache::Resize(size_t bytes) {
  bytes = std::min(bytes, shards_.size() * size_t{UINT32_MAX});
  if (size_bytes_.exchange(bytes) == bytes) return;
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    shard.filter = KeyFilter(bytes / shards_.size() / kBytesPerFilterByte);
    shard.scan = Scan::kNone;
    shard.emptied_at = std::max(shard.floor, std::ranges::max(shard.stamps));
  }
  Limit(limit_bytes_);
}

void RecordCache::Limit(size_t bytes) {
  limit_bytes_ = bytes;
  const size_t shard_bytes = std::min<size_t>(bytes, size_bytes_) / shards_.size();
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    shard.limit_bytes = shard_bytes;
    // Allocations wait for this, so it soon moves only hot entries. Once those that were moved
    // would fill the shard, no more can stay.
    size_t moved = 0;
    while (shard.probation.bytes + shard.main.bytes > 0 && BytesOf(shard) > shard_bytes) {
      const Keep keep = moved < kMaxSegmentBytes ? Keep::kUsed : Keep::kHot;
      moved += Evict(shard, moved < shard_bytes ? keep : Keep::kNone);
    }
    shard.spare = {};
  }
}

bool RecordCache::Fits(const Shard& shard, std::string_view key, std::string_view value) {
  return BytesOf(key.size(), value.size()) <= std::min(kMaxEntryBytes, shard.limit_bytes / 16);
}

RecordCache::Answer RecordCache::Find(Family family, std::string_view key, uint64_t at,
                                      std::string* value) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  if (HasNone(shard, family, key)) {
    ++shard.misses;
    return Answer::kUnknown;
  }
  uint64_t slot = shard.index[FindSlot(shard, hash, family, key)];
  Entry* entry = slot == 0 ? nullptr : EntryAt(shard, slot);
  if (entry == nullptr && family == Family::kMeta && IsAbsent(shard, hash, at)) {
    ++shard.hits;
    return Answer::kAbsent;
  }
  if (entry == nullptr || entry->since > at) {
    ++shard.misses;
    return Answer::kUnknown;
  }
  ++shard.hits;
  if (entry->lives < kMaxLives) ++entry->lives;
  value->assign(entry->value(), entry->value_size);
  return Answer::kFound;
}

bool RecordCache::IsAbsent(Shard& shard, uint64_t hash, uint64_t at) {
  if (shard.scan != Scan::kEnded) return false;
  // A later commit may have deleted the key.
  if (at != kNow && (shard.floor > at || StampOf(shard, hash) > at)) return false;
  return !shard.filter.MayContain(hash);
}

void RecordCache::BeginScan(uint64_t commit, uint64_t keys) {
  // A quarter more, because the shards do not get equal shares.
  const uint64_t keys_per_shard = (keys + keys / 4) / shards_.size();
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    // The scan could miss the keys of a commit that were forgotten on their way to RocksDB.
    if (shard.scan == Scan::kNone && shard.emptied_at <= commit && size_bytes_ > 0) {
      shard.scan = Scan::kRunning;
      shard.filter.Reserve(keys_per_shard);
    }
  }
}

void RecordCache::AddStoredKey(std::string_view key) {
  const uint64_t hash = HashOf(Family::kMeta, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  if (shard.index[FindSlot(shard, hash, Family::kMeta, key)] == 0) shard.filter.Add(hash);
}

void RecordCache::EndScan() {
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    if (shard.scan == Scan::kRunning) shard.scan = Scan::kEnded;
  }
}

bool RecordCache::knows_all_keys() const {
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    if (shard.scan != Scan::kEnded) return false;
  }
  return true;
}

void RecordCache::Fill(Family family, std::string_view key, std::string_view value, uint64_t at) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  if (!Fits(shard, key, value) || shard.floor > at || StampOf(shard, hash) > at) return;
  // Another View was faster: what it left is the same value, good for more Views.
  if (shard.index[FindSlot(shard, hash, family, key)] != 0) return;
  Store(shard, shard.history.Add(hash) ? shard.main : shard.probation, hash, family, key, value,
        at);
}

void RecordCache::Put(Family family, std::string_view key, std::string_view value,
                      uint64_t number) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  StampOf(shard, hash) = number;
  if (HasNone(shard, family, key)) return;
  const size_t found = FindSlot(shard, hash, family, key);
  const size_t bytes = BytesOf(key.size(), value.size());
  Queue* queue = &shard.probation;
  int8_t lives = 0;
  if (const uint64_t slot = shard.index[found]; slot != 0) {
    Entry* entry = EntryAt(shard, slot);
    if (bytes <= entry->bytes && bytes + bytes / 4 >= entry->bytes) {
      entry->since = number;
      entry->value_size = static_cast<uint16_t>(value.size());
      std::memcpy(entry->value(), value.data(), value.size());
      return;
    }
    queue = SegmentAt(shard, slot).queue;
    lives = entry->lives;
    RemoveSlot(shard, found);
  } else if (family != Family::kMeta) {
    return;
  } else if (Fits(shard, key, value) && shard.history.Add(~hash)) {
    // The complement keeps a load and then one read of its keys from counting as repeats.
    queue = &shard.main;
  }
  if (Entry* entry = Store(shard, *queue, hash, family, key, value, number)) {
    entry->lives = lives;
  } else if (family == Family::kMeta) {
    shard.filter.Add(hash);
  }
}

void RecordCache::Erase(Family family, std::string_view key, uint64_t number) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  StampOf(shard, hash) = number;
  if (HasNone(shard, family, key)) return;
  size_t found = FindSlot(shard, hash, family, key);
  if (shard.index[found] == 0) return;
  shard.history.Forget(~hash);
  RemoveSlot(shard, found);
}

void RecordCache::Clear(uint64_t number) {
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    shard.floor = shard.emptied_at = number;
    shard.scan = Scan::kNone;
    shard.filter.Clear();
    Empty(shard);
  }
}

void RecordCache::Empty(Shard& shard) {
  shard.probation = shard.main = {};
  shard.segments = std::vector<Segment>(1);
  shard.free_numbers.clear();
  shard.entries = 0;
  shard.rows = {};
  shard.history.Fit(0);
  shard.index.clear();
  Rehash(shard, kFirstSlots);
}

size_t RecordCache::BytesOf(const Shard& shard) {
  return shard.probation.bytes + shard.main.bytes + SlotsOf(shard) * sizeof(uint64_t) +
         shard.filter.bytes() + shard.history.bytes();
}

size_t RecordCache::bytes() const {
  if (size_bytes_ == 0) return 0;
  size_t sum = 0;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    sum += BytesOf(shard);
  }
  return sum;
}

uint64_t RecordCache::repeated_misses() const {
  uint64_t sum = 0;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    sum += shard.history.repeats();
  }
  return sum;
}

uint64_t RecordCache::Sum(uint64_t Shard::*counter) const {
  uint64_t sum = 0;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    sum += shard.*counter;
  }
  return sum;
}

// The keys of a collection's rows begin with its id.
uint32_t* RecordCache::RowsLike(Shard& shard, Family family, std::string_view key) {
  if (family != Family::kData) return nullptr;
  return &shard.rows[HashOf(family, key.substr(0, sizeof(uint64_t))) % shard.rows.size()];
}

bool RecordCache::HasNone(Shard& shard, Family family, std::string_view key) {
  const uint32_t* rows = RowsLike(shard, family, key);
  return rows != nullptr && *rows == 0;
}

// Linear probing. Store keeps the index at most 3/4 full, so a free slot ends every search.
size_t RecordCache::FindSlot(Shard& shard, uint64_t hash, Family family,
                             std::string_view key) const {
  for (size_t i = Home(shard, hash);; i = Next(shard, i)) {
    uint64_t slot = shard.index[i];
    if (slot == 0) return i;
    if ((slot ^ hash) >> 32 == 0 && EntryAt(shard, slot)->Is(family, key)) return i;
  }
}

// Moves later ones of the run up, so that no search ends too early (Knuth, vol. 3, 6.4, R).
void RecordCache::RemoveSlot(Shard& shard, size_t slot) const {
  CHECK_NE(shard.index[slot], 0u);
  --shard.entries;
  Entry* entry = EntryAt(shard, shard.index[slot]);
  entry->lives = Entry::kDead;
  SegmentAt(shard, shard.index[slot]).queue->dead_bytes += entry->bytes;
  if (uint32_t* rows = RowsLike(shard, entry->family, entry->key_view())) --*rows;
  size_t hole = slot;
  for (size_t i = slot;;) {
    i = Next(shard, i);
    uint64_t moved = shard.index[i];
    if (moved == 0) break;
    // It may move to the hole unless its home lies behind the hole, seen from where it is.
    const size_t home = Home(shard, moved);
    size_t from_home = i >= home ? i - home : i + SlotsOf(shard) - home;
    size_t from_hole = i >= hole ? i - hole : i + SlotsOf(shard) - hole;
    if (from_home < from_hole) continue;
    shard.index[hole] = moved;
    hole = i;
  }
  shard.index[hole] = 0;
}

// What a slot holds of the hash says where it belongs, so that no entry is looked at.
void RecordCache::Rehash(Shard& shard, size_t slots) {
  const std::vector<uint64_t> old = std::exchange(shard.index, std::vector<uint64_t>(slots));
  shard.slots = slots;
  for (uint64_t slot : old) {
    if (slot == 0) continue;
    size_t i = Home(shard, slot);
    while (shard.index[i] != 0) i = Next(shard, i);
    shard.index[i] = slot;
  }
}

size_t RecordCache::NewSegmentBytes(const Shard& shard, const Queue& queue, size_t bytes) {
  if (!queue.segments.empty()) {
    const Segment& last = shard.segments[queue.segments.back()];
    if (last.used_bytes + bytes <= last.bytes) return 0;
  }
  const size_t held = std::min(shard.limit_bytes, shard.probation.bytes + shard.main.bytes);
  const size_t size =
      std::clamp(std::max(4 * bytes, held / 64), kMinSegmentBytes, kMaxSegmentBytes);
  // jemalloc adds a page to larger allocations, which only the largest segments can afford.
  const bool is_large = size > kMaxUnpaddedBytes && shard.limit_bytes >= 8 * kMaxSegmentBytes;
  return is_large ? kMaxSegmentBytes : std::bit_ceil(size);
}

uint32_t RecordCache::Append(Shard& shard, Queue& queue, size_t bytes) {
  static_assert(kMaxSegmentBytes == kUnit << kOffsetBits);
  if (const size_t size = NewSegmentBytes(shard, queue, bytes); size > 0) {
    if (shard.free_numbers.empty()) {
      CHECK_LT(shard.segments.size(), size_t{1} << (32 - kOffsetBits));
      shard.free_numbers.push_back(static_cast<uint32_t>(shard.segments.size()));
      shard.segments.emplace_back();
    }
    queue.segments.push_back(shard.free_numbers.back());
    shard.free_numbers.pop_back();
    Segment spare = std::exchange(shard.spare, {});
    if (spare.bytes != size) spare.data = std::make_unique_for_overwrite<char[]>(size);
    shard.segments[queue.segments.back()] = {std::move(spare.data), &queue,
                                             static_cast<uint32_t>(size)};
    queue.bytes += size;
  }
  Segment& last = shard.segments[queue.segments.back()];
  const uint32_t offset = std::exchange(last.used_bytes, last.used_bytes + bytes);
  return queue.segments.back() << kOffsetBits | offset / kUnit;
}

size_t RecordCache::FreeOldest(Shard& shard, Queue& queue, Keep keep) const {
  const uint32_t number = queue.segments.front();
  queue.segments.pop_front();
  // An entry of the main queue has proved itself already.
  const int8_t least_lives = keep == Keep::kHot && &queue == &shard.probation ? kHotLives : 1;
  size_t moved = 0;
  for (size_t offset = 0; offset < shard.segments[number].used_bytes;) {
    auto* entry = reinterpret_cast<Entry*>(shard.segments[number].data.get() + offset);
    offset += entry->bytes;
    if (entry->lives != Entry::kDead) {
      const uint64_t hash = HashOf(entry->family, entry->key_view());
      const size_t slot = FindSlot(shard, hash, entry->family, entry->key_view());
      if (keep == Keep::kAll || (keep != Keep::kNone && entry->lives >= least_lives)) {
        Queue& to = entry->lives >= kHotLives ? shard.main : queue;
        if (keep != Keep::kAll) --entry->lives;
        shard.index[slot] = hash >> 32 << 32 | Append(shard, to, entry->bytes);
        std::memcpy(static_cast<void*>(EntryAt(shard, shard.index[slot])), entry, entry->bytes);
        moved += entry->bytes;
        continue;
      }
      if (entry->family == Family::kMeta) shard.filter.Add(hash);
      RemoveSlot(shard, slot);
    }
    queue.dead_bytes -= entry->bytes;
  }
  queue.bytes -= shard.segments[number].bytes;
  shard.spare = std::exchange(shard.segments[number], {});
  shard.free_numbers.push_back(number);
  if (SlotsOf(shard) > kFirstSlots + 8 * shard.entries) Rehash(shard, SlotsOf(shard) / 2);
  return moved;
}

size_t RecordCache::Evict(Shard& shard, Keep keep) const {
  shard.history.Fit(shard.entries);
  const bool takes_main = shard.main.bytes > (kProbationDivisor - 1) * shard.probation.bytes;
  return FreeOldest(shard, takes_main ? shard.main : shard.probation, keep);
}

bool RecordCache::MakeRoom(Shard& shard, const Queue& queue, size_t bytes) const {
  for (int freed = 0;; ++freed) {
    const size_t needed = BytesOf(shard) + NewSegmentBytes(shard, queue, bytes);
    const size_t index_bytes = SlotsOf(shard) * sizeof(uint64_t);
    if (shard.entries >= SlotsOf(shard) / 2 && needed + index_bytes <= shard.limit_bytes) {
      Rehash(shard, 2 * SlotsOf(shard));
    }
    const bool is_full = needed > shard.limit_bytes || shard.entries >= SlotsOf(shard) / 4 * 3;
    if (freed == kMaxFreedSegments || shard.probation.bytes + shard.main.bytes == 0)
      return !is_full;
    // The space of deleted and replaced entries is reused before the cache grows or evicts.
    Queue& wasteful =
        shard.main.dead_bytes > shard.probation.dead_bytes ? shard.main : shard.probation;
    if (wasteful.dead_bytes > wasteful.bytes / (is_full ? 4 : 2) && wasteful.segments.size() > 1) {
      FreeOldest(shard, wasteful, Keep::kAll);
    } else if (is_full) {
      Evict(shard, Keep::kUsed);
    } else {
      return true;
    }
  }
}

RecordCache::Entry* RecordCache::Store(Shard& shard, Queue& queue, uint64_t hash, Family family,
                                       std::string_view key, std::string_view value,
                                       uint64_t since) const {
  const size_t bytes = BytesOf(key.size(), value.size());
  if (!Fits(shard, key, value)) return nullptr;
  const bool needs_room =
      shard.entries >= SlotsOf(shard) / 2 || NewSegmentBytes(shard, queue, bytes) > 0;
  if (needs_room && !MakeRoom(shard, queue, bytes)) return nullptr;
  const uint64_t slot = hash >> 32 << 32 | Append(shard, queue, bytes);
  Entry* entry = EntryAt(shard, slot);
  *entry = {since,
            static_cast<uint16_t>(key.size()),
            static_cast<uint16_t>(value.size()),
            static_cast<uint16_t>(bytes),
            /*lives=*/0,
            family};
  std::memcpy(entry->key(), key.data(), key.size());
  std::memcpy(entry->value(), value.data(), value.size());
  shard.index[FindSlot(shard, hash, family, key)] = slot;
  ++shard.entries;
  if (uint32_t* rows = RowsLike(shard, family, key)) ++*rows;
  return entry;
}

}  // namespace metastore::engine
