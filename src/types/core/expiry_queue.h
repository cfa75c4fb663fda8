// ExpiryQueue: reads one of the two expiry indexes as a queue of what is due.
//
// Deleted rows leave tombstones that a search would step over one by one, so each database has a
// floor below which no row is left. The floor includes the key's hash, because any number of keys
// can share an expiry time. Floors only save work as long as the owner reports, with Rewind, any
// row that is written at or before the `logged_ms` of an earlier call. One thread.
//
// Rows of slots that are not writable are left out, and the floors pass them.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "engine/core/view.h"
#include "types/core/keyspace.h"
#include "types/core/queue_length.h"
#include "types/core/slot_walks.h"

namespace metastore::types {

class ExpiryQueue {
 public:
  enum class Of : uint8_t { kKeys, kFields };
  // A result ends early at this many bytes of keys for each database.
  static constexpr size_t kMaxKeyBytes = 1 << 20;

  // No row expires before `floor_ms`.
  explicit ExpiryQueue(Of of, int64_t floor_ms = 0) : of_(of), first_floor_ms_(floor_ms) {}

  // In all of these, a row is due by the view's time. `logged_ms` is at most the time of the last
  // entry in the view; later entries write later expiry times.

  // Up to `limit` rows, by database and then oldest first. The result depends on the view alone.
  std::vector<ExpiredKey> Oldest(const engine::View& view, int64_t logged_ms, size_t limit);
  // About `limit` rows, chosen so that a large backlog delays no other key for long: databases get
  // equal parts, and half of each part goes to rows that became due most recently.
  std::vector<ExpiredKey> Fairest(const engine::View& view, int64_t logged_ms, size_t limit);
  // See QueueLength for the precision.
  uint64_t Count(const engine::View& view, int64_t logged_ms);

  // Rows from this expiry time on may have been written below the floors.
  void Rewind(int64_t deadline_ms);
  // Rewinds if a slot has become writable. Each search does that. An owner that needs exact floors
  // also calls it for each entry, because a slot can leave and return between two searches.
  void FollowSlots(const engine::View& view) {
    if (slots_.Gained(view)) Rewind(0);
  }
  // No row has an earlier expiry time.
  int64_t FloorMs(const engine::View& view) const;
  // Changes when a search finds that the row that was due longest is gone.
  uint64_t advances() const { return advances_; }

 private:
  struct Position {
    int64_t deadline_ms = 0;
    uint64_t hash = 0;
    friend auto operator<=>(const Position&, const Position&) = default;
  };
  struct Database {
    Position floor;
    bool had_due = false;
    int64_t recent_ms = 0;  // where Fairest continues among the later rows
    QueueLength length;
  };
  struct Due {
    uint8_t prefix;
    Database* database;
    std::unique_ptr<engine::Iterator> rows;  // at the first
  };

  // The databases that have due rows. Raises the floors.
  std::vector<Due> FindDue(const engine::View& view, int64_t logged_ms);
  std::string KeyAt(uint8_t prefix, Position position) const;

  Of of_;
  int64_t first_floor_ms_;
  std::map<uint8_t, Database> databases_;  // by physical prefix
  uint64_t advances_ = 0;
  WritableSlotsWatch slots_;
};

}  // namespace metastore::types
