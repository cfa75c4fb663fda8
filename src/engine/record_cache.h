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
// Each shard appends its entries to segments of memory, and finds them with an open-addressing
// index. The segments form two queues, as in S3-FIFO (Yang et al., SOSP 2023). A new entry is on
// probation, and moves to the main queue only if it is used again or its key has missed before. So
// a scan or a bulk load displaces little but itself. To make room, the shard frees the oldest
// segment of a queue, after it has moved the entries that have lives left.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "engine/core/view.h"
#include "engine/key_filter.h"
#include "engine/miss_history.h"

namespace metastore::engine {

class RecordCache {
 public:
  // Uses up to `bytes` of memory; 0 keeps nothing.
  explicit RecordCache(size_t bytes);
  RecordCache(const RecordCache&) = delete;
  RecordCache& operator=(const RecordCache&) = delete;

  // Both evict the coldest entries. The first sets the size and resets the filter, and
  // the second a lower limit for the time being. Any thread, one at a time.
  void Resize(size_t bytes);
  void Limit(size_t bytes);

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

  size_t capacity_bytes() const { return size_bytes_; }
  // Memory in use: segments, indexes and filters.
  size_t bytes() const;
  uint64_t hits() const { return Sum(&Shard::hits); }
  uint64_t misses() const { return Sum(&Shard::misses); }
  uint64_t repeated_misses() const;

 private:
  enum class Scan : uint8_t { kNone, kRunning, kEnded };
  static constexpr size_t kUnit = 8;
  // An entry in a segment: this, the key and the value, up to a multiple of kUnit.
  struct Entry {
    static constexpr int8_t kDead = -1;
    uint64_t since;
    uint16_t key_size;
    uint16_t value_size;
    uint16_t bytes;  // a value may have shrunk in place
    int8_t lives;    // a use adds one, and each move takes one
    Family family;
    char* key() { return reinterpret_cast<char*>(this + 1); }
    char* value() { return key() + key_size; }
    std::string_view key_view() { return {key(), key_size}; }
    bool Is(Family sought, std::string_view sought_key) {
      return family == sought && key_view() == sought_key;
    }
  };
  static constexpr size_t kStamps = 256;
  // The place of an entry is its segment's number, followed by this many bits that count units.
  static constexpr int kOffsetBits = 13;

  struct Queue {
    std::deque<uint32_t> segments;  // oldest first
    size_t bytes = 0;
    size_t dead_bytes = 0;
  };
  struct Segment {
    std::unique_ptr<char[]> data;
    Queue* queue = nullptr;
    uint32_t bytes = 0;
    uint32_t used_bytes = 0;
  };

  struct alignas(64) Shard {
    mutable Mutex mutex;
    // Slots: the upper half is the upper half of the key's hash, the lower one the entry's place.
    // 0: free.
    std::vector<uint64_t> index GUARDED_BY(mutex);
    std::vector<Segment> segments GUARDED_BY(mutex);  // by number; 0 is not used
    size_t slots = 0;                                 // the size of the index
    uint64_t hits GUARDED_BY(mutex) = 0;
    uint64_t misses GUARDED_BY(mutex) = 0;
    size_t limit_bytes GUARDED_BY(mutex) = 0;
    uint64_t floor GUARDED_BY(mutex) = 0;  // the last Clear
    Scan scan GUARDED_BY(mutex) = Scan::kNone;
    uint64_t emptied_at GUARDED_BY(mutex) = 0;  // no later commit's keys were forgotten
    KeyFilter filter GUARDED_BY(mutex);
    MissHistory history GUARDED_BY(mutex);
    Queue probation GUARDED_BY(mutex);
    Queue main GUARDED_BY(mutex);
    std::vector<uint32_t> free_numbers GUARDED_BY(mutex);
    Segment spare GUARDED_BY(mutex);  // the last one freed, so that moving entries allocates little
    size_t entries GUARDED_BY(mutex) = 0;
    // How many of them are rows of collections like one, by its id. Where nobody reads what is
    // written that is none, and no row need be looked for, which waits for memory.
    std::array<uint32_t, 64> rows GUARDED_BY(mutex) = {};
    // The last commit that wrote a key of this stamp.
    std::array<uint64_t, kStamps> stamps GUARDED_BY(mutex) = {};
  };

  static size_t BytesOf(size_t key_size, size_t value_size) {
    return (sizeof(Entry) + key_size + value_size + kUnit - 1) / kUnit * kUnit;
  }
  static size_t BytesOf(const Shard& shard) REQUIRES(shard.mutex);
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
  static size_t SlotsOf(const Shard& shard) { return shard.slots; }
  static size_t Next(const Shard& shard, size_t slot) {
    return slot + 1 == SlotsOf(shard) ? 0 : slot + 1;
  }
  static Segment& SegmentAt(Shard& shard, uint64_t slot) REQUIRES(shard.mutex) {
    return shard.segments[(slot & UINT32_MAX) >> kOffsetBits];
  }
  static Entry* EntryAt(Shard& shard, uint64_t slot) REQUIRES(shard.mutex) {
    const size_t offset = slot % (1 << kOffsetBits) * kUnit;
    return reinterpret_cast<Entry*>(SegmentAt(shard, slot).data.get() + offset);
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
  void RemoveSlot(Shard& shard, size_t slot) const REQUIRES(shard.mutex);
  static void Rehash(Shard& shard, size_t slots) REQUIRES(shard.mutex);
  static void Empty(Shard& shard) REQUIRES(shard.mutex);
  // The size of the segment that the queue needs for such an entry; 0 if its last one has space.
  static size_t NewSegmentBytes(const Shard& shard, const Queue& queue, size_t bytes)
      REQUIRES(shard.mutex);
  // Returns the place of a new entry at the end of the queue.
  static uint32_t Append(Shard& shard, Queue& queue, size_t bytes) REQUIRES(shard.mutex);
  // What happens to the entries of a segment that is freed.
  enum class Keep : uint8_t { kAll, kUsed, kHot, kNone };
  // Returns the bytes that were moved.
  size_t FreeOldest(Shard& shard, Queue& queue, Keep keep) const REQUIRES(shard.mutex);
  size_t Evict(Shard& shard, Keep keep) const REQUIRES(shard.mutex);
  // False if that would take long, because the oldest entries are all in use.
  bool MakeRoom(Shard& shard, const Queue& queue, size_t bytes) const REQUIRES(shard.mutex);
  // Returns null if the entry is not kept.
  Entry* Store(Shard& shard, Queue& queue, uint64_t hash, Family family, std::string_view key,
               std::string_view value, uint64_t since) const REQUIRES(shard.mutex);
  uint64_t Sum(uint64_t Shard::*counter) const;

  std::atomic<size_t> size_bytes_ = SIZE_MAX;
  size_t limit_bytes_ = SIZE_MAX;
  std::vector<Shard> shards_;
};

}  // namespace metastore::engine
