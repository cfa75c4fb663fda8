// What a command reads: the state at one moment and the time of that moment. Two kinds exist:
// a RocksDB snapshot (Engine::NewView, any thread) and a Txn (apply role), which also sees the
// writes it has gathered. Commands and types are written against View and cannot tell.
//
// Reads have no error result: a read error or a failed checksum is a broken node, and the
// engine stops the process (design: fail-stop).
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "engine/core/page.h"
#include "engine/core/released_versions.h"

namespace metastore::engine {

// Column families; all are flushed atomically.
enum class Family : uint8_t {
  kMeta,    // key → type, expiry, modification index, string value or collection header
  kData,    // elements of collections, prefixed by the collection's id
  kIndex,   // expiry times, sorted-set scores
  kSystem,  // applied index, sessions, counters, membership, database map
};
inline constexpr int kFamilyCount = 4;

inline constexpr int kDatabases = 16;

class SlotStates;  // slot_states.h

// Which physical key prefix each of the databases 0..15 uses, and how many keys each physical
// prefix holds. SWAPDB exchanges two prefixes and FLUSHDB takes an unused one, so both are O(1).
struct DatabaseMap {
  std::array<uint8_t, kDatabases> prefix{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15};
  // Null without `cluster-strict`. Views and save points share the table.
  std::shared_ptr<const SlotStates> slots;
};
struct KeyCounts {
  int64_t keys = 0;      // expired ones that are not yet deleted included, as in Redis
  int64_t expiring = 0;  // keys that have an expiry
  int64_t spread = 0;    // collections that have elements outside of their record
  int64_t bytes = 0;     // logical size (types/core/logical_size.h); from state machine 9
  friend bool operator==(const KeyCounts&, const KeyCounts&) = default;
};

// The time of a log entry.
struct LogTime {
  int64_t now_ms = 0;            // on the expiry clock
  int64_t expiry_offset_ms = 0;  // the expiry clock minus the wall clock; never negative
};

class Iterator {
 public:
  virtual ~Iterator() = default;
  virtual bool Valid() const = 0;
  // To the first key that is not below `key`.
  virtual void Seek(std::string_view key) = 0;
  // To the last key that is not above `key`.
  virtual void SeekForPrev(std::string_view key) = 0;
  virtual void Next() = 0;
  virtual void Prev() = 0;
  virtual std::string_view key() const = 0;  // good until the next move
  virtual std::string_view value() const = 0;
};

// Shares the ownership of whatever holds the bytes.
using PinnedBytes = std::shared_ptr<const std::string_view>;

class View {
 public:
  virtual ~View() = default;

  // False when there is no such key; *value is then unspecified.
  virtual bool Get(Family family, std::string_view key, std::string* value) const = 0;
  // Get for a large value, which is not copied out of RocksDB's cache. Null if there is no such
  // key.
  virtual PinnedBytes Pin(Family family, std::string_view key) const;

  // Null if there is no such page. Get and the iterators of a Txn do not see its page edits.
  virtual std::shared_ptr<const Page> GetPage(const PageId& id) const;

  // For prefetching. These look only at memory, count as no work and may miss what exists.
  virtual std::shared_ptr<const Page> PeekPage(const PageId& /*id*/) const { return nullptr; }
  // Starts loading what a search of these pages reads first into the processor's cache.
  virtual void PrefetchPages(std::span<const PageId> /*ids*/) const {}

  // Iterates over [lower, upper) in byte order; an empty upper means no bound. Starts invalid:
  // Seek first. Invalid after a step past either end, too. It must not outlive the View; a Txn must
  // not be written while it is in use.
  virtual std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                                std::string_view upper) const = 0;

  // Bytes that were put together, of rows and of the gaps between them: they count as work as those
  // that are read do.
  virtual void CountMade(size_t /*bytes*/) const {}
  // Computation that the rows and bytes read do not reflect, in script steps. It counts from state
  // machine 10 on.
  virtual void CountSteps(uint64_t /*steps*/) const {}
  // Grows with each deleted row that an iterator steps over. A Txn counts only the rows deleted
  // since its innermost save point, because replicas differ in which older ones they still hold.
  virtual uint64_t skipped_rows() const { return 0; }

  virtual const DatabaseMap& databases() const = 0;
  virtual KeyCounts Counts(uint8_t prefix) const = 0;

  // A Txn has its entry's version. A snapshot has the newest, as its results are not replicated.
  uint8_t machine_version() const { return machine_version_; }
  // Whether this is a Txn or reads one, so that apply waits for the reader.
  bool in_apply() const { return in_apply_; }

  // The expiry clock, on which deadlines are stored. It equals the wall clock unless that was
  // stepped back (replica/entry_stamper.h). A Txn has its entry's time; a snapshot has the reader's
  // estimate, which may be ahead of the last entry.
  int64_t now_ms() const { return now_ms_; }
  int64_t wall_ms() const { return ToWallClock(now_ms_); }
  int64_t expiry_offset_ms() const { return expiry_offset_ms_; }
  int64_t ToWallClock(int64_t deadline_ms) const { return deadline_ms - expiry_offset_ms_; }
  int64_t ToExpiryClock(int64_t wall_ms) const {
    return wall_ms > INT64_MAX - expiry_offset_ms_ ? INT64_MAX : wall_ms + expiry_offset_ms_;
  }

  // Only time that is in the log expires a key: no node or later leader can take that back.
  bool Expired(std::optional<int64_t> deadline_ms) const {
    if (!deadline_ms || *deadline_ms > now_ms_) return false;
    if (*deadline_ms <= now_ms_ - unlogged_ms_) return true;
    (wrapped_ != nullptr ? wrapped_ : this)->met_overdue_ = true;
    return false;
  }
  // Whether, since the last call, Expired spared a deadline that has passed by the reader's
  // estimate. The reader should then commit an entry and read again.
  bool TakeMetOverdue() const { return std::exchange(met_overdue_, false); }
  // For a reader that cannot wait for an entry: Expired trusts the estimate from now on.
  void ExpireByEstimate() { unlogged_ms_ = 0; }

 protected:
  void SetTime(LogTime logged, int64_t estimate_ms) {
    now_ms_ = estimate_ms > logged.now_ms ? estimate_ms : logged.now_ms;
    unlogged_ms_ = now_ms_ - logged.now_ms;
    expiry_offset_ms_ = logged.expiry_offset_ms;
  }
  // For a View that forwards to `other`.
  void ShareTimeOf(const View& other) {
    SetTime({other.now_ms_ - other.unlogged_ms_, other.expiry_offset_ms_}, other.now_ms_);
    machine_version_ = other.machine_version_;
    in_apply_ = other.in_apply_;
    wrapped_ = other.wrapped_ != nullptr ? other.wrapped_ : &other;
  }

  int64_t now_ms_ = 0;
  int64_t expiry_offset_ms_ = 0;
  uint8_t machine_version_ = kMachineVersion;
  bool in_apply_ = false;

 private:
  int64_t unlogged_ms_ = 0;
  const View* wrapped_ = nullptr;
  mutable bool met_overdue_ = false;
};

}  // namespace metastore::engine
