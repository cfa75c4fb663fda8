// SeekCache: rows that the apply role seeks and writes again and again, in memory. The counts of a
// large sorted set are such rows: each ZADD looks for several of them, and a search through RocksDB
// costs ten times what all else of the command does.
//
// It saves searches and changes nothing: what it finds is what an iterator would. Beside a row it
// keeps a key before it from which on no other row comes. A search that begins between the two ends
// at that row. Whoever owns the cache tells it of each write, be the row in it or not: a row that
// comes between the two is kept as well, and when one goes the next takes over what was before it.
// So it remembers where nothing is left among the remains of many rows, which an iterator would
// have to step over.
//
// The golden logs of versions 2 and 3 record its hits outside scripts as Txn::work(), so they
// change if it is removed. No stored byte or reply depends on it.
#pragma once

#include <array>
#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "engine/core/view.h"

namespace metastore::engine {

class SeekCache {
 public:
  struct Row {
    std::string from;  // no row has a key from here on and below this one's
    std::string value;
  };
  using Rows = std::map<std::string, Row, std::less<>>;

  // The row with its key that a search from `from` on ends at; null says nothing. Good until the
  // next change.
  const Rows::value_type* Find(Family family, std::string_view from) const;
  // That such a search ended there. All is thrown away when it comes to more than kMaxBytes.
  void Found(Family family, std::string_view from, std::string_view key, std::string_view value);

  // The last row whose key is below `key`; null says nothing.
  const Rows::value_type* FindLast(Family family, std::string_view key) const;
  // From where on there is no row before `key`; `key` itself where that is not known.
  std::string_view EmptyBefore(Family family, std::string_view key) const;
  // That this is the last row before `behind`.
  void FoundLast(Family family, std::string_view behind, std::string_view key,
                 std::string_view value);

  void Put(Family family, std::string_view key, std::string_view value);
  void Delete(Family family, std::string_view key);
  void DeleteRange(Family family, std::string_view from, std::string_view to);
  // After anything else that changes rows.
  void Clear();

  static constexpr size_t kMaxBytes = 16 << 20;
  size_t bytes() const { return bytes_; }

 private:
  static size_t BytesOf(const Rows::value_type& row);
  Rows& rows(Family family) { return rows_[static_cast<size_t>(family)]; }
  const Rows& rows(Family family) const { return rows_[static_cast<size_t>(family)]; }
  void Erase(Rows* rows, Rows::iterator row);
  void SetFrom(Rows::value_type* row, std::string_view from);

  std::array<Rows, kFamilyCount> rows_;
  size_t bytes_ = 0;
};

}  // namespace metastore::engine
