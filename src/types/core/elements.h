// Elements by name: the fields of a hash, the members of a set, the members of a sorted set with
// their scores. No order but that of insertion while packed and that of the names' hashes once
// spread.
//
//   packed rest := (name:bytes value:bytes) × count
//   spread row  := hash:be64 name → value       (rows.h)   hash: XXH3_64(name)
//
// A cursor of SCAN's family is a position in the order of hashes, so it is valid on every node and
// across any writes.
//
// Removing a long range from a sorted set only detaches it from the tree of scores. Its members
// stay here until the sweep reaches them. Such a member is *stale*: it has no row among the scores,
// and readers skip it.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "base/status.h"
#include "engine/core/inline_bytes.h"
#include "engine/core/view.h"
#include "types/core/collection.h"

namespace metastore::types {

// A bit of CollectionHeader::traits: the collection may have stale members.
inline constexpr uint8_t kMayHaveStale = 0x20;

struct Element {
  std::string_view name;
  std::string_view value;
};

// False stops the walk. The bytes live as long as the call.
using VisitElement = std::function<bool(std::string_view name, std::string_view value)>;

// Tells a walk which values its visitor needs; an empty function means all. In place of an external
// value that is not needed, the visitor may get only its head (types/tree/tree.h).
using NeedsValue = std::function<bool(std::string_view name)>;
inline bool NoValues(std::string_view /*name*/) { return false; }

class TreeCursor;

// The reading side.
class Elements {
 public:
  // `rest` is what stands behind the header in the record and must outlive this object.
  Elements(const engine::View& view, const CollectionHeader& header, std::string_view rest)
      : view_(view), header_(header), rest_(rest) {}

  uint64_t count() const { return header_.count; }
  const CollectionHeader& header() const { return header_; }

  // `value` may be null.
  bool Get(std::string_view name, std::string* value) const;
  bool Contains(std::string_view name) const;
  void ForEach(const VisitElement& visit, const NeedsValue& needs = {}) const;
  // SCAN's contract (keyspace.h, Scan), with the cursors of clients (scan_cursors.h). A packed
  // collection comes whole. `visit` may lower `limit` to end the page early.
  uint64_t Scan(uint64_t cursor, const uint64_t& limit, const VisitElement& visit,
                const NeedsValue& needs = {}) const;

  // One of them, each as likely as any other. There must be one.
  void Pick(Random& random, const VisitElement& visit, const NeedsValue& needs = {}) const;
  // `limit` different ones, or all if there are fewer; every subset is as likely as any other.
  void PickDistinct(uint64_t limit, Random& random, const VisitElement& visit,
                    const NeedsValue& needs = {}) const;

 private:
  friend class ElementCursor;
  bool HasStale() const;
  std::string_view ValueAt(const TreeCursor& row, const NeedsValue& needs) const;
  // In types/legacy.
  void ForEachUnpaged(const VisitElement& visit) const;
  void PickUnpaged(Random& random, const VisitElement& visit) const;
  void PickDistinctUnpaged(uint64_t limit, Random& random, const VisitElement& visit) const;

  const engine::View& view_;
  const CollectionHeader header_;
  const std::string_view rest_;
};

// A place among elements in an order that all collections share, so that several can be merged: by
// place, then by name. The place of a name is its hash, in whose order the rows of a spread
// collection lie. The record's bytes must outlive the cursor, and a Txn must not be written.
class ElementCursor {
 public:
  using PlaceOf = uint64_t (*)(std::string_view name);
  // Where all the collections are packed, the places may be others.
  explicit ElementCursor(const Elements& elements, PlaceOf place_of = nullptr);

  bool Valid() const { return valid_; }
  std::string_view name() const { return element_.name; }
  std::string_view value() const { return element_.value; }
  void Next();
  // Forward to the first element that does not stand before the other cursor's.
  void SkipTo(const ElementCursor& other);

  friend std::strong_ordering operator<=>(const ElementCursor& a, const ElementCursor& b) {
    if (a.place_ != b.place_) return a.place_ <=> b.place_;
    return a.name() <=> b.name();
  }
  friend bool operator==(const ElementCursor& a, const ElementCursor& b) {
    return a.place_ == b.place_ && a.name() == b.name();
  }

 private:
  struct Packed {
    uint64_t place;
    Element element;
  };
  template <class Function>
  bool Move(const Function& move);
  void Load();

  const engine::View* stale_in_ = nullptr;  // set if members may be stale
  uint64_t id_ = 0;
  std::unique_ptr<engine::Iterator> rows_;  // of a spread collection
  std::vector<Packed> packed_;
  size_t next_packed_ = 0;

  bool valid_ = false;
  uint64_t place_ = 0;
  Element element_;
};

// The writing side. Names and values that are put must live until Save. Walks and draws are made
// with an Elements over the Txn first: what is found there is then erased or put.
class WritableElements {
 public:
  explicit WritableElements(WritableCollection&& collection);

  // Gives the external values that are put from now on a head of the size that `head_bytes`
  // returns.
  using HeadBytes = size_t (*)(const CollectionHeader& header, std::string_view value);
  void KeepHeads(HeadBytes head_bytes) { head_bytes_ = head_bytes; }

  WritableCollection& collection() { return collection_; }
  const WritableCollection& collection() const { return collection_; }
  uint64_t count() const { return collection_.header().count; }

  bool Get(std::string_view name, std::string* value) const;
  bool Contains(std::string_view name) const;

  // True when the name is new. An old one keeps its place.
  bool Put(std::string_view name, std::string_view value);
  // The same for a new name, in front of a packed element; at the end when spread.
  void Insert(size_t position, std::string_view name, std::string_view value);
  bool Erase(std::string_view name);
  // How many elements this object has erased while the collection was spread.
  uint64_t erased() const { return erased_; }

  // While packed.
  const std::vector<Element>& packed() const { return packed_; }
  // Whether Put would spread a packed collection.
  bool WouldSpread(std::string_view name, std::string_view value) const;

  // Forgets all elements, not the header's traits and peaks. The rows of a spread collection stay
  // under its old id, which Save gives up.
  void Clear();

  // `spread_rest` is what the type keeps in the record of a spread collection.
  void Save(std::optional<int64_t> field_deadline_ms = std::nullopt,
            std::string_view spread_rest = {});

 private:
  size_t FindPacked(std::string_view name) const;
  void SpreadIfLarge();
  // For a paged collection. True if the name is new.
  bool PutInTree(std::string_view name, std::string_view value);
  void PutNewRow(std::string_view name, std::string_view value);

  WritableCollection collection_;
  std::vector<Element> packed_;
  uint64_t packed_bytes_ = 0;
  uint64_t erased_ = 0;
  HeadBytes head_bytes_ = nullptr;
};

// For the offline check: whether the elements are what their header says, each in its place and
// only once; `check` looks at each of them. Stops at the first thing that is wrong, with
// kCorruption.
Status CheckElements(
    const engine::View& view, const CollectionHeader& header, std::string_view rest,
    const std::function<Status(std::string_view name, std::string_view value)>& check);

// The key of an element in the Rows of a spread set, hash or sorted set, and the reverse.
engine::InlineBytes ElementKey(std::string_view name);
std::string_view ElementName(std::string_view key);

// For a detached row of a sorted set's scores. The member stays if it has been added again.
void EraseIfStale(engine::Txn& txn, uint64_t collection_id, std::string_view place);

}  // namespace metastore::types
