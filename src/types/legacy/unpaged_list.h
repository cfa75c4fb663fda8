// An unpaged list has a row for each element, in the order of their positions: numbers that begin
// in the middle of their range and leave room between neighbours. While it is only pushed, popped
// and trimmed the positions are kListStep apart, so that the row of an index is computed: the list
// is dense. After an insertion or removal in its middle it is counted: its rows have counts
// (ranked.h), which find an index in O(log n).
//
//   rest   := head:be64 [tail:be64]         positions of the ends; the tail's when counted
//   row    := position:be64 → element       Ranked's, in Family::kData
//   traits := bit 1 counted
//
// The classes have the methods of ListTree and WritableListTree, so that list.cc can use either.
#pragma once

#include <span>
#include <vector>

#include "types/legacy/ranked.h"
#include "types/legacy/unpaged.h"

namespace metastore::types {

// Walks start at a row that is there and end with the last one: next to the ends of a queue lie the
// remains of what was popped, and are never walked over.
class UnpagedList {
 public:
  UnpagedList(const engine::View& view, const CollectionHeader& header, const ListEnds& ends)
      : view_(view), header_(header), ends_(ends) {}

  // The index must be within the list.
  Ranked::Cursor At(uint64_t index) const;
  void Get(uint64_t index, std::string* element) const;
  static void Step(Ranked::Cursor* cursor, bool reverse) {
    if (reverse) {
      cursor->Prev();
    } else {
      cursor->Next();
    }
  }
  static Status Check(const engine::View& view, const CollectionHeader& header,
                      std::string_view rest);

 private:
  const engine::View& view_;
  const CollectionHeader& header_;
  const ListEnds& ends_;
};

// Makes one edit, after which the caller updates the count in the header. A large removal makes the
// list packed: the remaining elements are then in `packed`, and their bytes in `owned`.
class WritableUnpagedList : private UnpagedList {
 public:
  WritableUnpagedList(WritableCollection& collection, ListEnds& ends,
                      std::vector<std::string_view>& packed, std::vector<std::string>& owned)
      : UnpagedList(collection.txn(), collection.header(), ends),
        collection_(collection),
        ends_(ends),
        packed_(packed),
        owned_(owned) {}

  // Writes the next element of a list that is being spread.
  void Fill(uint64_t index, std::string_view element);
  void Insert(uint64_t index, std::string_view element);
  void Set(uint64_t index, std::string_view element);
  std::string Pop(bool front);
  void Trim(uint64_t start, uint64_t count);
  uint64_t Remove(std::string_view element, uint64_t limit, bool reverse);

 private:
  engine::Txn& txn() const { return collection_.txn(); }
  CollectionHeader& header() const { return collection_.header(); }
  uint64_t size() const { return header().count; }
  bool counted() const;
  WritableRanked ranked() const;

  void PutRow(uint64_t position, std::string_view element);
  void DeleteRow(uint64_t position);
  // Reads `count` rows from the index `start` on, and leaves out those at the skipped positions.
  std::vector<std::string> Copy(uint64_t start, uint64_t count,
                                std::span<const uint64_t> skipped = {}) const;
  void Push(std::string_view element, bool front);
  // Replaces the contents with these elements. The old rows are removed with the record.
  void Rebuild(std::vector<std::string> elements);
  void Count();
  // Of rows in ascending order, of which not all may go.
  void EraseRows(const std::vector<uint64_t>& positions);
  void RemoveRows(const std::vector<uint64_t>& positions);
  // False: too much would move, or there is no room for it.
  bool InsertByShift(uint64_t index, std::string_view element);
  bool RemoveByShift(const std::vector<uint64_t>& positions);
  void InsertBetween(uint64_t index, std::string_view element);
  void MakeRoom(uint64_t position);

  WritableCollection& collection_;
  ListEnds& ends_;
  std::vector<std::string_view>& packed_;
  std::vector<std::string>& owned_;
};

}  // namespace metastore::types
