#include "engine/record_cache.h"

#include <sys/mman.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "engine/core/table_hash.h"

namespace metastore::engine {
namespace {

// Many shards, so that threads seldom meet, and none so large that to widen its index is a pause.
constexpr size_t kShards = 256;
constexpr size_t kMinShardBytes = 64 << 10;
constexpr size_t kMaxShardBytes = 16 << 20;
// One slot for so many bytes of ring. Where most entries have less the index is full first.
constexpr size_t kBytesPerSlot = 64;
constexpr size_t kFirstSlots = 256;
constexpr size_t kMaxEntryBytes = 16 << 10;  // a dense HyperLogLog fits
constexpr size_t kCacheLine = 64;
// Entries that are moved instead of dropped to make room for one.
constexpr int kSecondChances = 8;

uint64_t HashOf(Family family, std::string_view key) {
  return TableHash(key, static_cast<uint64_t>(family));
}

size_t ShardsOf(size_t bytes) {
  return std::max(std::clamp<size_t>(bytes / kMinShardBytes, 1, kShards), bytes / kMaxShardBytes);
}

// Not by the allocator, which would count as used what nobody has touched.
void* Map(size_t size) {
  void* memory = ::mmap(nullptr, size, PROT_READ | PROT_WRITE,
                        MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  CHECK_MSG(memory != MAP_FAILED, "cannot allocate the record cache: lower record-cache");
  // Where the system gives huge pages to all, a few entries in each shard would take gigabytes.
  (void)::madvise(memory, size, MADV_NOHUGEPAGE);
  return memory;
}

}  // namespace

RecordCache::RecordCache(size_t bytes) : shards_(ShardsOf(bytes)) { Resize(bytes); }

void RecordCache::Resize(size_t bytes) {
  size_t shard_bytes = std::min(bytes / shards_.size(), size_t{UINT32_MAX} * kUnit);
  shard_bytes -= std::min(shard_bytes, kStamps * sizeof(uint64_t));
  // With one slot nothing fits, and every search ends at once.
  const size_t max_slots =
      std::max<size_t>(1, shard_bytes / (kBytesPerSlot + sizeof(uint64_t) + 1));
  const size_t ring_bytes = max_slots * kBytesPerSlot;
  const size_t index_bytes = max_slots * sizeof(uint64_t);
  const size_t filter_bytes = (max_slots + kUnit - 1) / kUnit * kUnit;
  const size_t old_bytes =
      memory_bytes_.exchange((ring_bytes + index_bytes + filter_bytes) * shards_.size());
  if (memory_bytes_ == old_bytes) return;
  void* const old = std::exchange(memory_, Map(memory_bytes_));
  char* next = static_cast<char*>(memory_);
  const auto take = [&next](size_t count) { return std::exchange(next, next + count); };
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    shard.ring_bytes = ring_bytes;
    shard.max_slots = max_slots;
    shard.ring = take(ring_bytes);
    shard.index_hint = shard.index = reinterpret_cast<uint64_t*>(take(index_bytes));
    shard.filter = KeyFilter(reinterpret_cast<uint8_t*>(take(filter_bytes)), max_slots);
    shard.scan = Scan::kNone;
    shard.emptied_at = std::max(shard.floor, std::ranges::max(shard.stamps));
    shard.slots = std::min(max_slots, kFirstSlots);
    shard.head = shard.tail = shard.entries = 0;
    shard.rows = {};
  }
  if (old != nullptr) CHECK_EQ(::munmap(old, old_bytes), 0);
}

bool RecordCache::Fits(const Shard& shard, std::string_view key, std::string_view value) {
  return BytesOf(key.size(), value.size()) <= std::min(kMaxEntryBytes, shard.ring_bytes / 8);
}

RecordCache::~RecordCache() {
  if (memory_ != nullptr) CHECK_EQ(::munmap(memory_, memory_bytes_), 0);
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
  entry->state = State::kUsed;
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
    if (shard.scan == Scan::kNone && shard.emptied_at <= commit && shard.max_slots > 1) {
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

void RecordCache::FindMissing(std::vector<std::string_view>* keys) {
  std::vector<uint64_t> hashes;
  hashes.reserve(keys->size());
  for (std::string_view key : *keys) {
    const uint64_t hash = HashOf(Family::kMeta, key);
    hashes.push_back(hash);
    const Shard& shard = ShardOf(hash);
    __builtin_prefetch(shard.index_hint.load(std::memory_order_relaxed) + Home(shard, hash));
  }
  size_t missing = 0;
  for (size_t i = 0; i < keys->size(); ++i) {
    if (!Approach(ShardOf(hashes[i]), hashes[i])) (*keys)[missing++] = (*keys)[i];
  }
  keys->resize(missing);
}

// The hash alone decides, as looking at the key would wait for it: another key's entry is taken for
// this one's once in billions, and Get then finds nothing.
bool RecordCache::Approach(Shard& shard, uint64_t hash) const {
  MutexLock lock(shard.mutex);
  for (size_t i = Home(shard, hash); shard.index[i] != 0; i = Next(shard, i)) {
    if ((shard.index[i] ^ hash) >> 32 != 0) continue;
    const char* entry = reinterpret_cast<const char*>(EntryAt(shard, shard.index[i]));
    __builtin_prefetch(entry);
    __builtin_prefetch(entry + kCacheLine);
    return true;
  }
  if (IsAbsent(shard, hash, kNow)) return true;
  ++shard.misses;
  return false;
}

void RecordCache::Fill(Family family, std::string_view key, std::string_view value, uint64_t at) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  if (!Fits(shard, key, value) || shard.floor > at || StampOf(shard, hash) > at) return;
  // Another View was faster: what it left is the same value, good for more Views.
  if (shard.index[FindSlot(shard, hash, family, key)] != 0) return;
  Store(shard, hash, family, key, value, at);
}

void RecordCache::Put(Family family, std::string_view key, std::string_view value,
                      uint64_t number) {
  const uint64_t hash = HashOf(family, key);
  Shard& shard = ShardOf(hash);
  MutexLock lock(shard.mutex);
  StampOf(shard, hash) = number;
  if (HasNone(shard, family, key)) return;
  size_t found = FindSlot(shard, hash, family, key);
  if (shard.index[found] != 0) {
    Entry* entry = EntryAt(shard, shard.index[found]);
    if (BytesOf(*entry) == BytesOf(key.size(), value.size())) {
      entry->since = number;
      entry->value_size = static_cast<uint16_t>(value.size());
      std::memcpy(entry->value(), value.data(), value.size());
      return;
    }
    entry->state = State::kDead;
    RemoveSlot(shard, found);
  } else if (family != Family::kMeta) {
    return;
  }
  if (Fits(shard, key, value)) {
    Store(shard, hash, family, key, value, number);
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
  EntryAt(shard, shard.index[found])->state = State::kDead;
  RemoveSlot(shard, found);
}

void RecordCache::Clear(uint64_t number) {
  for (Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    shard.floor = shard.emptied_at = number;
    shard.scan = Scan::kNone;
    shard.filter.Clear();
    shard.tail = shard.head;
    shard.entries = 0;
    shard.rows = {};
    std::memset(shard.index, 0, SlotsOf(shard) * sizeof(uint64_t));
    shard.slots = std::min(shard.max_slots, kFirstSlots);
  }
}

size_t RecordCache::bytes() const {
  size_t sum = 0;
  for (const Shard& shard : shards_) {
    MutexLock lock(shard.mutex);
    if (shard.max_slots == 1) continue;
    sum += std::min<size_t>(shard.head, shard.ring_bytes) +
           (SlotsOf(shard) + kStamps) * sizeof(uint64_t) + shard.filter.bytes();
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

// Linear probing. Room keeps the index at most 7/8 full, so a free slot ends every search.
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
void RecordCache::Widen(Shard& shard) const {
  const std::vector<uint64_t> old(shard.index, shard.index + SlotsOf(shard));
  std::memset(shard.index, 0, old.size() * sizeof(uint64_t));
  shard.slots = std::min(shard.max_slots, old.size() * 2);
  for (uint64_t slot : old) {
    if (slot == 0) continue;
    size_t i = Home(shard, slot);
    while (shard.index[i] != 0) i = Next(shard, i);
    shard.index[i] = slot;
  }
}

size_t RecordCache::Gap(const Shard& shard, size_t bytes) const {
  size_t left = shard.ring_bytes - shard.head % shard.ring_bytes;
  return left < bytes ? left : 0;
}

bool RecordCache::RingHasRoom(const Shard& shard, size_t bytes) const {
  return shard.head + Gap(shard, bytes) + bytes - shard.tail <= shard.ring_bytes;
}

RecordCache::Entry* RecordCache::TakeRoom(Shard& shard, size_t bytes) const {
  if (size_t gap = Gap(shard, bytes); gap > 0) {
    if (gap >= sizeof(Entry)) {
      Entry* filler = At(shard, shard.head);
      filler->state = State::kDead;
      filler->key_size = 0;
      filler->value_size = static_cast<uint16_t>(gap - sizeof(Entry));
    }
    shard.head += gap;
  }
  Entry* entry = At(shard, shard.head);
  shard.head += bytes;
  return entry;
}

void RecordCache::EvictOldest(Shard& shard, bool may_stay) const {
  CHECK_LT(shard.tail, shard.head);
  size_t left = shard.ring_bytes - shard.tail % shard.ring_bytes;
  if (left < sizeof(Entry)) {
    shard.tail += left;
    return;
  }
  Entry* entry = At(shard, shard.tail);
  const size_t bytes = BytesOf(*entry);
  shard.tail += bytes;
  if (entry->state == State::kDead) return;
  const uint64_t hash = HashOf(entry->family, entry->key_view());
  const size_t slot = FindSlot(shard, hash, entry->family, entry->key_view());
  if (entry->state == State::kUsed && may_stay && RingHasRoom(shard, bytes)) {
    entry->state = State::kLive;
    shard.moved.assign(reinterpret_cast<const char*>(entry), bytes);
    Entry* place = TakeRoom(shard, bytes);
    std::memcpy(static_cast<void*>(place), shard.moved.data(), bytes);
    size_t unit = (reinterpret_cast<char*>(place) - shard.ring) / kUnit;
    shard.index[slot] = hash >> 32 << 32 | (unit + 1);
    return;
  }
  if (entry->family == Family::kMeta) shard.filter.Add(hash);
  RemoveSlot(shard, slot);
}

void RecordCache::Store(Shard& shard, uint64_t hash, Family family, std::string_view key,
                        std::string_view value, uint64_t since) const {
  const size_t bytes = BytesOf(key.size(), value.size());
  if (shard.entries >= SlotsOf(shard) / 2 && SlotsOf(shard) < shard.max_slots) Widen(shard);
  for (int evicted = 0; shard.entries >= shard.max_slots * 7 / 8 || !RingHasRoom(shard, bytes);
       ++evicted) {
    EvictOldest(shard, /*may_stay=*/evicted < kSecondChances);
  }
  Entry* entry = TakeRoom(shard, bytes);
  entry->since = since;
  entry->key_size = static_cast<uint16_t>(key.size());
  entry->value_size = static_cast<uint16_t>(value.size());
  entry->state = State::kLive;
  entry->family = family;
  std::memcpy(entry->key(), key.data(), key.size());
  std::memcpy(entry->value(), value.data(), value.size());
  size_t unit = (reinterpret_cast<char*>(entry) - shard.ring) / kUnit;
  shard.index[FindSlot(shard, hash, family, key)] = hash >> 32 << 32 | (unit + 1);
  ++shard.entries;
  if (uint32_t* rows = RowsLike(shard, family, key)) ++*rows;
}

}  // namespace metastore::engine
