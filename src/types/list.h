// Lists. A paged list is a ListTree, and its record has no rest. For an unpaged one, see
// types/legacy/unpaged_list.h.
//
//   packed rest := element:bytes × count
//   traits      := bit 2 may have filters
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "types/core/collection.h"
#include "types/core/encoding.h"
#include "types/legacy/unpaged.h"

namespace metastore::types {

// False stops the walk. The bytes live as long as the call.
using VisitListElement = std::function<bool(std::string_view element)>;

// False stops the search.
using VisitListIndex = std::function<bool(uint64_t index)>;

// The reading side.
class List : public FoundCollection {
 public:
  // kNotFound, kWrongType.
  static Result<List> Find(const engine::View& view, int db, std::string_view key);

  // False behind the end.
  bool At(uint64_t index, std::string* element) const;
  // From index `start` on at most `limit` elements, towards the tail or, reversed, the head.
  void ForEach(uint64_t start, uint64_t limit, bool reverse, const VisitListElement& visit) const;
  // Visits those among the same elements that equal `element`. It reads none of another size.
  void Search(std::string_view element, uint64_t start, uint64_t limit, bool reverse,
              const VisitListIndex& visit) const;

 private:
  using FoundCollection::FoundCollection;
};

// "listpack" or "quicklist", about as Redis would hold it under these limits. There a list that
// shrinks becomes compact again, from its half on. A spread one is taken to be as long as if all
// elements were as long as the longest.
std::string_view ListEncoding(const CollectionHeader& header, const EncodingLimits& limits);

// The writing side. Elements that are put must live until Save.
class WritableList {
 public:
  // kWrongType. An absent key is an empty list.
  static Result<WritableList> Open(engine::Txn& txn, int db, std::string_view key);

  bool existed() const { return collection_.existed(); }
  uint64_t size() const { return collection_.header().count; }
  bool At(uint64_t index, std::string* element) const;
  void ForEach(uint64_t start, uint64_t limit, bool reverse, const VisitListElement& visit) const;
  // Of the first equal element, found as by List::Search.
  std::optional<uint64_t> IndexOf(std::string_view element) const;

  void PushFront(std::string_view element) { Insert(0, element); }
  void PushBack(std::string_view element) { Insert(size(), element); }
  // Removes and returns the first or the last element; there must be one.
  std::string PopFront() { return Pop(true); }
  std::string PopBack() { return Pop(false); }
  // Keeps `count` elements from index `start` on, all of which must be there.
  void Trim(uint64_t start, uint64_t count);
  // Replaces the element with that index, which must be there.
  void Set(uint64_t index, std::string_view element);
  // Before the element with that index, or behind the last one.
  void Insert(uint64_t index, std::string_view element);
  // Removes the first `limit` elements that are equal to this one or, reversed, the last ones.
  // Returns how many there were.
  uint64_t Remove(std::string_view element, uint64_t limit, bool reverse);

  // A list without elements has no key.
  void Save();

 private:
  explicit WritableList(WritableCollection&& collection);

  CollectionHeader& header() { return collection_.header(); }
  const CollectionHeader& header() const { return collection_.header(); }
  bool spread() const { return header().spread(); }
  engine::Txn& txn() const { return collection_.txn(); }
  // Calls `edit` with the rows of a spread list, in the layout that they have.
  template <class Edit>
  auto EditRows(Edit edit);
  std::string Pop(bool front);
  std::span<const std::string_view> packed() const { return std::span(slots_).subspan(first_); }

  WritableCollection collection_;
  // The elements of a packed list, from `first_` on. The slots before that make a push at the front
  // as cheap as one at the back. Save sees whether the list must be spread now.
  std::vector<std::string_view> slots_;
  size_t first_ = 0;
  // Of an unpaged list, which a large removal turns into a packed one with its own elements.
  ListEnds ends_;
  std::vector<std::string> owned_;
};

// For the offline check: what a list has that it must not have. `rest`: behind the header.
Status CheckList(const engine::View& view, const CollectionHeader& header, std::string_view rest);

}  // namespace metastore::types
