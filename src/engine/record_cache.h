// RecordCache: recently used records of Family::kMeta and rows of Family::kData in memory, above
// RocksDB, so that a hot read costs a hash look-up instead of a search through memtables and table
// files. It is exact: a hit is what RocksDB would have answered for the same View.
//
// A record is kept when it is written. Of rows only those are kept that a View has read: those of
// queues and streams come and go once.
//
// How: commits are numbered. An entry carries the number `since` from which on its value has been
// the current one. A View that was taken at commit `at` uses entries with since <= at, because
// nothing has changed them after; it goes to RocksDB for the others. The apply role renews or
// drops the entry of every key of a commit before that commit becomes visible. What a View has
// read from RocksDB it may leave here (Fill) only if no later commit wrote that key: a table of
// stamps, one for many keys, says so.
//
// The cache can also know that a record does not exist. A filter has a bit set for each key that
// was evicted or did not fit, and for each key that a scan of RocksDB has found. Once that scan has
// ended, a key that is neither in the cache nor in the filter is not in RocksDB either.
//
// Memory is reserved once and touched as it fills. Each shard is a ring of entries with an open-
// addressing index over it, of which as much is in use as the entries need; the oldest entry makes
// room, and stays if it was used meanwhile (FIFO with second chance, as CLOCK).
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "engine/core/view.h"
#include "engine/key_filter.h"

namespace metastore::engine {

class RecordCache {
 public:
  // Uses up to `bytes` of memory; 0 keeps nothing.
  explicit RecordCache(size_t bytes);
  ~RecordCache();
  RecordCache(const RecordCache&) = delete;
  RecordCache& operator=(const RecordCache&) = delete;

  // Empties the cache, unless the size is the same. Any thread, one at a time.
  void Resize(size_t bytes);

  static constexpr uint64_t kNow = UINT64_MAX;

  static constexpr bool Keeps(Family family) {
    return family == Family::kMeta || family == Family::kData;
  }

  enum class Answer : uint8_t { kUnknown, kFound, kAbsent };
  // Any thread, with the number of the View's commit; the apply role also with kNow. kFound: *value
  // is what the key holds.
  Answer Find(Family family, std::string_view key, uint64_t at, std::string* value);
  bool Get(Family family, std::string_view key, uint64_t at, std::string* value) {
    return Find(family, key, at, value) == Answer::kFound;
  }
  // Any thread: leaves those keys of Family::kMeta of which Find knows nothing, and brings into the
  // processor's caches what it will look at for the others.
  void FindMissing(std::vector<std::string_view>* keys);
  // Any thread: what a View of commit `at` found in RocksDB.
  void Fill(Family family, std::string_view key, std::string_view value, uint64_t at);

  // Apply role, before commit `number` becomes visible: what it writes, deletes, or that it removes
  // more than single keys. (Rows of a dead collection may stay until others drive them out: nobody
  // asks for them, as no other collection gets its id.)
  void Put(Family family, std::string_view key, std::string_view value, uint64_t number);
  void Erase(Family family, std::string_view key, uint64_t number);
  void Clear(uint64_t number);

  // A scan reports every key of Family::kMeta in RocksDB, which must hold all commits up to
  // `commit`. Resize and Clear undo it, also while it runs. Any thread, one scan at a time.
  // `keys` is an estimate of their number, which only sizes the filter.
  void BeginScan(uint64_t commit, uint64_t keys = 0);
  void AddStoredKey(std::string_view key);
  void EndScan();
  bool knows_all_keys() const;

  size_t capacity_bytes() const { return memory_bytes_; }
  // Memory in use: touched rings, indexes and filters.
  size_t bytes() const;
  uint64_t hits() const { return Sum(&Shard::hits); }
  uint64_t misses() const { return Sum(&Shard::misses); }

 private:
  enum class State : uint8_t { kDead, kLive, kUsed };
  enum class Scan : uint8_t { kNone, kRunning, kEnded };
  // An entry in a ring: this, the key and the value, up to a multiple of kUnit. What is left at the
  // end of the ring is a dead one, or nothing if it is too short for that.
  struct Entry {
    uint64_t since;
    uint16_t key_size;
    uint16_t value_size;
    State state;
    Family family;
    char* key() { return reinterpret_cast<char*>(this + 1); }
    char* value() { return key() + key_size; }
    std::string_view key_view() { return {key(), key_size}; }
    bool Is(Family sought, std::string_view sought_key) {
      return family == sought && key_view() == sought_key;
    }
  };
  static constexpr size_t kUnit = 8;
  static constexpr size_t kStamps = 256;

  struct alignas(64) Shard {
    mutable Mutex mutex;
    char* ring GUARDED_BY(mutex) = nullptr;
    // Slots: the upper half is the upper half of the key's hash, the lower one the entry's place in
    // the ring in units, plus one. 0: free.
    // All slots after those in use are free.
    uint64_t* index GUARDED_BY(mutex) = nullptr;
    std::atomic<const uint64_t*> index_hint = nullptr;  // for prefetching without the mutex
    size_t ring_bytes GUARDED_BY(mutex) = 0;
    size_t max_slots GUARDED_BY(mutex) = 0;
    std::atomic<size_t> slots = 0;         // in use; they change under the mutex
    uint64_t floor GUARDED_BY(mutex) = 0;  // the last Clear
    Scan scan GUARDED_BY(mutex) = Scan::kNone;
    uint64_t emptied_at GUARDED_BY(mutex) = 0;  // no later commit's keys were forgotten
    KeyFilter filter GUARDED_BY(mutex);         // at most one byte per slot
    // Both only grow; the place in the ring is the rest of the division by its size.
    uint64_t head GUARDED_BY(mutex) = 0;  // where the next entry goes
    uint64_t tail GUARDED_BY(mutex) = 0;  // the oldest entry
    size_t entries GUARDED_BY(mutex) = 0;
    // How many of them are rows of collections like one, by its id. Where nobody reads what is
    // written that is none, and no row need be looked for, which waits for memory.
    std::array<uint32_t, 64> rows GUARDED_BY(mutex) = {};
    uint64_t hits GUARDED_BY(mutex) = 0;
    uint64_t misses GUARDED_BY(mutex) = 0;
    std::string moved GUARDED_BY(mutex);  // an entry on its way from the tail to the head
    // The last commit that wrote a key of this stamp.
    std::array<uint64_t, kStamps> stamps GUARDED_BY(mutex) = {};
  };

  static size_t BytesOf(size_t key_size, size_t value_size) {
    return (sizeof(Entry) + key_size + value_size + kUnit - 1) / kUnit * kUnit;
  }
  static size_t BytesOf(const Entry& entry) { return BytesOf(entry.key_size, entry.value_size); }
  static bool Fits(const Shard& shard, std::string_view key, std::string_view value)
      REQUIRES(shard.mutex);

  Shard& ShardOf(uint64_t hash) { return shards_[(hash & 0xffff) % shards_.size()]; }
  static uint64_t& StampOf(Shard& shard, uint64_t hash) REQUIRES(shard.mutex) {
    return shard.stamps[(hash >> 16) % kStamps];
  }

  // Where the search for a key begins: its place among the slots in use is that of its hash among
  // all.
  static size_t Home(const Shard& shard, uint64_t hash) {
    return static_cast<size_t>((hash >> 32) * SlotsOf(shard) >> 32);
  }
  static size_t SlotsOf(const Shard& shard) { return shard.slots.load(std::memory_order_relaxed); }
  static size_t Next(const Shard& shard, size_t slot) {
    return slot + 1 == SlotsOf(shard) ? 0 : slot + 1;
  }
  Entry* At(Shard& shard, uint64_t position) const REQUIRES(shard.mutex) {
    return reinterpret_cast<Entry*>(shard.ring + position % shard.ring_bytes);
  }
  Entry* EntryAt(Shard& shard, uint64_t slot) const REQUIRES(shard.mutex) {
    return reinterpret_cast<Entry*>(shard.ring + ((slot & UINT32_MAX) - 1) * kUnit);
  }
  // For a key of Family::kMeta that has no entry.
  static bool IsAbsent(Shard& shard, uint64_t hash, uint64_t at) REQUIRES(shard.mutex);
  // Null for a record.
  static uint32_t* RowsLike(Shard& shard, Family family, std::string_view key)
      REQUIRES(shard.mutex);
  static bool HasNone(Shard& shard, Family family, std::string_view key) REQUIRES(shard.mutex);
  // The number of the key's slot, or of the free one where it would go.
  size_t FindSlot(Shard& shard, uint64_t hash, Family family, std::string_view key) const
      REQUIRES(shard.mutex);
  bool Approach(Shard& shard, uint64_t hash) const;
  void RemoveSlot(Shard& shard, size_t slot) const REQUIRES(shard.mutex);
  // Twice as many slots, or as many as there are.
  void Widen(Shard& shard) const REQUIRES(shard.mutex);
  // What stays unused at the end of the ring when an entry of this size is put at the head.
  size_t Gap(const Shard& shard, size_t bytes) const REQUIRES(shard.mutex);
  bool RingHasRoom(const Shard& shard, size_t bytes) const REQUIRES(shard.mutex);
  // Where an entry of this size goes; there must be room.
  Entry* TakeRoom(Shard& shard, size_t bytes) const REQUIRES(shard.mutex);
  void EvictOldest(Shard& shard, bool may_stay) const REQUIRES(shard.mutex);
  void Store(Shard& shard, uint64_t hash, Family family, std::string_view key,
             std::string_view value, uint64_t since) const REQUIRES(shard.mutex);
  uint64_t Sum(uint64_t Shard::*counter) const;

  void* memory_ = nullptr;  // of all shards
  std::atomic<size_t> memory_bytes_ = 0;
  std::vector<Shard> shards_;
};

}  // namespace metastore::engine
