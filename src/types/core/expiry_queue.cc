#include "types/core/expiry_queue.h"

#include <algorithm>
#include <utility>

#include "types/core/keyspace_rows.h"

namespace metastore::types {
namespace {

// The tag and the physical prefix precede the expiry time in a row's key.
constexpr size_t kDeadlineOffset = 2;
constexpr size_t kHashOffset = kDeadlineOffset + sizeof(uint64_t);

int64_t DeadlineOf(const engine::Iterator& row) {
  return static_cast<int64_t>(ReadBig64(row.key().data() + kDeadlineOffset));
}

int64_t After(int64_t ms) { return std::clamp<int64_t>(ms, 0, INT64_MAX - 1) + 1; }

ExpiredKey KeyOf(const engine::Iterator& row, uint8_t prefix) {
  return {PrefixBytes(prefix).append(row.key().substr(kHashOffset)), DeadlineOf(row)};
}

// The last rows of [from, to), oldest first.
std::vector<ExpiredKey> Newest(const engine::View& view, uint8_t prefix, const std::string& from,
                               const std::string& to, size_t limit) {
  std::vector<ExpiredKey> keys;
  if (from >= to) return keys;
  const auto rows = NewWritableDeadlines(view, from, to);
  rows->SeekForPrev(to);
  for (size_t bytes = 0; rows->Valid() && keys.size() < limit && bytes < ExpiryQueue::kMaxKeyBytes;
       rows->Prev()) {
    keys.push_back(KeyOf(*rows, prefix));
    bytes += rows->key().size();
  }
  std::ranges::reverse(keys);
  return keys;
}

void Take(engine::Iterator& rows, uint8_t prefix, size_t limit, std::vector<ExpiredKey>* out) {
  for (size_t bytes = 0; rows.Valid() && limit > 0 && bytes < ExpiryQueue::kMaxKeyBytes;
       rows.Next(), --limit) {
    out->push_back(KeyOf(rows, prefix));
    bytes += rows.key().size();
  }
}

}  // namespace

std::string ExpiryQueue::KeyAt(uint8_t prefix, Position position) const {
  std::string key = ExpiryPrefix(of_ == Of::kKeys ? kExpiryTag : kFieldExpiryTag, prefix);
  PutBig64(&key, static_cast<uint64_t>(position.deadline_ms));
  PutBig64(&key, position.hash);
  return key;
}

std::vector<ExpiryQueue::Due> ExpiryQueue::FindDue(const engine::View& view, int64_t logged_ms) {
  FollowSlots(view);
  const Position end = {After(view.now_ms())};
  const Position settled = std::min(end, Position{After(logged_ms)});
  std::vector<Due> due;
  for (int db = 0; db < engine::kDatabases; ++db) {
    const uint8_t prefix = PrefixOf(view, db);
    const auto [place, is_new] = databases_.try_emplace(prefix);
    Database& database = place->second;
    if (is_new) database.floor = {first_floor_ms_};
    if (database.floor >= end) continue;
    const engine::KeyCounts counts = view.Counts(prefix);
    const std::string from = KeyAt(prefix, database.floor);
    std::unique_ptr<engine::Iterator> rows;
    if ((of_ == Of::kKeys ? counts.expiring : counts.keys) > 0) {
      rows = NewWritableDeadlines(view, from, KeyAt(prefix, end));
      rows->Seek(from);
    }
    const bool has_due = rows != nullptr && rows->Valid();
    const Position first =
        has_due ? Position{DeadlineOf(*rows), ReadBig64(rows->key().data() + kHashOffset)} : end;
    const Position floor = std::max(database.floor, std::min(first, settled));
    if (std::exchange(database.had_due, has_due) && floor != database.floor) ++advances_;
    database.floor = floor;
    if (has_due) {
      due.push_back({prefix, &database, std::move(rows)});
    } else {
      database.length = {};
    }
  }
  return due;
}

std::vector<ExpiredKey> ExpiryQueue::Oldest(const engine::View& view, int64_t logged_ms,
                                            size_t limit) {
  std::vector<ExpiredKey> keys;
  for (const Due& due : FindDue(view, logged_ms)) {
    Take(*due.rows, due.prefix, limit - keys.size(), &keys);
  }
  return keys;
}

std::vector<ExpiredKey> ExpiryQueue::Fairest(const engine::View& view, int64_t logged_ms,
                                             size_t limit) {
  const std::vector<Due> all = FindDue(view, logged_ms);
  std::vector<ExpiredKey> keys;
  for (const Due& due : all) {
    const size_t half = std::max<size_t>(1, limit / all.size() / 2);
    const size_t full = keys.size() + 2 * half;
    Take(*due.rows, due.prefix, half, &keys);
    if (!due.rows->Valid()) continue;
    // The front continues with the rest of this millisecond at least.
    const Position next = {DeadlineOf(*due.rows), ReadBig64(due.rows->key().data() + kHashOffset)};
    int64_t& recent_ms = due.database->recent_ms;
    recent_ms = std::max(recent_ms, After(next.deadline_ms));
    const std::string recent = KeyAt(due.prefix, {recent_ms});
    // The newest rows are taken and the rest is left to the front, so no storm blocks this search.
    std::vector<ExpiredKey> later =
        Newest(view, due.prefix, recent, KeyAt(due.prefix, {After(view.now_ms())}), half);
    recent_ms = After(std::min(view.now_ms(), logged_ms));
    const std::string from = KeyAt(due.prefix, next);
    const auto front = NewWritableDeadlines(view, from, recent);
    front->Seek(from);
    Take(*front, due.prefix, full - keys.size() - later.size(), &keys);
    std::ranges::move(later, std::back_inserter(keys));
  }
  return keys;
}

uint64_t ExpiryQueue::Count(const engine::View& view, int64_t logged_ms) {
  uint64_t rows = 0;
  for (const Due& due : FindDue(view, logged_ms)) rows += due.database->length.Count(*due.rows);
  return rows;
}

void ExpiryQueue::Rewind(int64_t deadline_ms) {
  first_floor_ms_ = std::min(first_floor_ms_, deadline_ms);
  for (auto& [prefix, database] : databases_) {
    if (database.floor <= Position{deadline_ms}) continue;
    database.floor = {deadline_ms};
    database.had_due = false;
  }
}

int64_t ExpiryQueue::FloorMs(const engine::View& view) const {
  int64_t floor_ms = INT64_MAX;
  for (const uint8_t prefix : view.databases().prefix) {
    const auto found = databases_.find(prefix);
    floor_ms = std::min(floor_ms, found == databases_.end() ? 0 : found->second.floor.deadline_ms);
  }
  return floor_ms;
}

}  // namespace metastore::types
