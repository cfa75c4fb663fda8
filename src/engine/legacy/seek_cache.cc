#include "engine/legacy/seek_cache.h"

#include <iterator>

namespace metastore::engine {
namespace {

// A row's node in the map, with what the allocator takes for it and its strings.
constexpr size_t kBytesPerRow = 192;

// An assignment would keep the memory of what was longer, which is not counted.
void Replace(std::string* old, std::string_view now) { std::string(now).swap(*old); }

// The lowest key above this one.
std::string Behind(std::string_view key) { return std::string(key).append(1, '\0'); }

}  // namespace

size_t SeekCache::BytesOf(const Rows::value_type& row) {
  return kBytesPerRow + row.first.size() + row.second.from.size() + row.second.value.size();
}

const SeekCache::Rows::value_type* SeekCache::Find(Family family, std::string_view from) const {
  const auto row = rows(family).lower_bound(from);
  return row != rows(family).end() && row->second.from <= from ? &*row : nullptr;
}

void SeekCache::Found(Family family, std::string_view from, std::string_view key,
                      std::string_view value) {
  const auto [row, is_new] = rows(family).try_emplace(std::string(key));
  if (!is_new) bytes_ -= BytesOf(*row);
  Replace(&row->second.from, from);
  Replace(&row->second.value, value);
  bytes_ += BytesOf(*row);
  if (bytes_ > kMaxBytes) Clear();
}

std::string_view SeekCache::EmptyBefore(Family family, std::string_view key) const {
  const Rows::value_type* row = Find(family, key);
  return row == nullptr ? key : std::string_view(row->second.from);
}

const SeekCache::Rows::value_type* SeekCache::FindLast(Family family, std::string_view key) const {
  const auto next = rows(family).lower_bound(key);
  if (next == rows(family).end() || next == rows(family).begin()) return nullptr;
  const auto last = std::prev(next);
  return next->second.from <= Behind(last->first) ? &*last : nullptr;
}

void SeekCache::FoundLast(Family family, std::string_view behind, std::string_view key,
                          std::string_view value) {
  const auto next = rows(family).lower_bound(behind);
  if (next == rows(family).end() || next->second.from > behind) return;
  SetFrom(&*next, Behind(key));
  if (rows(family).find(key) == rows(family).end()) Found(family, key, key, value);
}

void SeekCache::Put(Family family, std::string_view key, std::string_view value) {
  const auto next = rows(family).lower_bound(key);
  if (next == rows(family).end()) return;
  if (next->first == key) {
    bytes_ += value.size() - next->second.value.size();
    Replace(&next->second.value, value);
  } else if (next->second.from <= key) {
    const std::string from = next->second.from;
    SetFrom(&*next, Behind(key));
    Found(family, from, key, value);
  }
  if (bytes_ > kMaxBytes) Clear();
}

void SeekCache::Delete(Family family, std::string_view key) {
  const auto row = rows(family).find(key);
  if (row == rows(family).end()) return;
  const auto next = std::next(row);
  if (next != rows(family).end() && next->second.from <= Behind(key)) {
    SetFrom(&*next, row->second.from);
  }
  Erase(&rows(family), row);
}

void SeekCache::SetFrom(Rows::value_type* row, std::string_view from) {
  bytes_ += from.size() - row->second.from.size();
  Replace(&row->second.from, from);
}

void SeekCache::DeleteRange(Family family, std::string_view from, std::string_view to) {
  for (auto row = rows(family).lower_bound(from); row != rows(family).end() && row->first < to;) {
    Erase(&rows(family), row++);
  }
}

void SeekCache::Erase(Rows* rows, Rows::iterator row) {
  bytes_ -= BytesOf(*row);
  rows->erase(row);
}

void SeekCache::Clear() {
  for (Rows& rows : rows_) rows.clear();
  bytes_ = 0;
}

}  // namespace metastore::engine
