// Page: a node of a counted B+tree (types/tree/tree.h), and the edits that change it.
//
// RocksDB stores a page as a value followed by merge operands that hold edits, so changing one
// element writes about as many bytes as the element has.
//
//   key   := Family::kData  collection:be64 number:be64
//   page  := level:u8 allocated:varint entry*                    level 0: a leaf
//   entry := key_size:varint (value_size * 2 + external):varint key value
//   value := in a branch: child:be64 rows:be64 [weight:be64]
//   edit  := kind:u8 index:varint amount:varint data:bytes
//
// The weight of a subtree is the logical size of its rows. Every release writes it. A branch
// entry lacks it only in data that development builds wrote and commit 1ced316 then upgraded.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "engine/core/inline_bytes.h"

namespace metastore::engine {

struct PageId {
  uint64_t collection = 0;  // never 0 for a stored page
  uint64_t number = 0;

  std::string Key() const { return std::string(InlineKey()); }
  InlineBytes InlineKey() const {
    InlineBytes key;
    key.AppendBig64(collection);
    key.AppendBig64(number);
    return key;
  }
  // The server assigns both numbers, so clients cannot choose collisions. Part of the digest.
  uint64_t Hash() const {
    uint64_t hash = collection * 0x9e3779b97f4a7c15 + number;
    hash = (hash ^ hash >> 32) * 0xbf58476d1ce4e5b9;
    return hash ^ hash >> 29;
  }
  friend bool operator==(const PageId&, const PageId&) = default;
};

struct PageEdit {
  // Stored: never renumber.
  enum Kind : uint8_t {
    kCreate = 0,    // Replaces the page: level `index`, `amount` allocated, entries `data`.
    kSplice = 1,    // Replaces `amount` entries at `index` with the entries `data`.
    kSetValue = 2,  // Sets the value at `index` to `data`; `amount` is 1 if it is external.
    kAddRows =
        3,  // Adds `amount` to the rows of child `index`, and the varint `data` to its weight.
    kSubtractRows = 4,
    kAllocate = 5,  // Increments `allocated`.
    kDelete = 6,    // Never stored as an edit.
  };
  Kind kind;
  uint64_t index = 0;
  uint64_t amount = 0;
  std::string_view data = {};  // must not point into the edited page

  void AppendTo(std::string* out) const;
  // Returns false for bytes that break the grammar.
  [[nodiscard]] bool TakeFrom(std::string_view* edits);
};

// In memory the entries lie in any order in a heap, and a sorted array of slots refers to them. A
// search or an edit then touches a few cache lines instead of the whole page.
class Page {
 public:
  struct Entry {
    std::string_view key;
    std::string_view value;
    bool external = false;  // the value refers to a row of its own

    uint64_t weight() const;  // in a leaf
    void AppendTo(std::string* out) const;
    InlineBytes Encode() const;
    // False for bytes that break the grammar.
    [[nodiscard, gnu::always_inline]] bool TakeFrom(std::string_view* entries) {
      uint64_t key_size = 0, tagged = 0;
      if (!TakeVarint(entries, &key_size) || !TakeVarint(entries, &tagged) ||
          key_size > entries->size() || tagged / 2 > entries->size() - key_size) {
        return false;
      }
      key = {entries->data(), key_size};
      value = {entries->data() + key_size, tagged / 2};
      external = tagged % 2 != 0;
      entries->remove_prefix(key_size + tagged / 2);
      return true;
    }
  };
  static constexpr size_t kChildBytes = 16;
  static constexpr size_t kWeighedChildBytes = 24;
  // What a row weighs apart from its key and value.
  static constexpr uint64_t kRowWeight = 2;

  Page() = default;
  // The copy keeps the spare capacity.
  Page(const Page& other);
  Page& operator=(const Page&) = delete;

  // These return false for bytes that break the grammar; the page is then unusable.
  [[nodiscard]] bool Decode(std::string_view encoded);
  [[nodiscard]] bool Apply(const PageEdit& edit);
  [[nodiscard]] bool ApplyAll(std::string_view edits);
  void AppendTo(std::string* out) const;

  uint8_t level() const { return level_; }
  bool leaf() const { return level_ == 0; }
  // In a root: how many page numbers its tree has used.
  uint64_t allocated() const { return allocated_; }
  size_t size() const { return slots_.size(); }
  // Of the encoded entries.
  size_t bytes() const { return bytes_; }
  size_t memory_bytes() const {
    return sizeof(Page) + heap_.capacity() + slots_.capacity() * sizeof(Slot) +
           children_.capacity() * sizeof(Child);
  }
  // What a search reads first, for prefetching.
  const void* search_address() const { return slots_.data(); }

  // In a branch, use ChildNumber and ChildRows instead of the value.
  Entry operator[](size_t index) const { return Parse(heap_.data() + slots_[index].offset); }
  size_t EntryBytes(size_t index) const { return Encoded(index).size(); }
  // The encoded entries [first, end).
  std::string Slice(size_t first, size_t end) const;
  // In a leaf: the first entry whose key is not below `key`.
  size_t LowerBound(std::string_view key) const { return Search(key, 0, false); }
  // `index` may be size().
  bool HasKey(size_t index, std::string_view key) const;

  // Leaf entries in the whole subtree, and before the entry `index`.
  uint64_t rows() const { return leaf() ? size() : rows_; }
  uint64_t RowsBefore(size_t index) const;
  // Of the whole subtree. It omits the children that have no weight.
  uint64_t weight() const { return weight_; }
  // Of the entries [first, end); none if one of them has no weight.
  std::optional<uint64_t> WeightOf(size_t first, size_t end) const;

  // The rest is for branches. An entry's key is its child's lower bound; the first is ignored.
  uint64_t ChildNumber(size_t index) const { return children_[index].number; }
  uint64_t ChildRows(size_t index) const { return children_[index].rows; }
  size_t ChildFor(std::string_view key) const { return Search(key, 1, true) - 1; }
  // Makes *rank relative to the child. A rank of rows() belongs to the last child.
  size_t ChildAt(uint64_t* rank) const;

 private:
  struct Slot {
    uint32_t head;  // the key's first bytes after the prefix, padded with zeros
    uint32_t offset;
  };
  struct Child {
    uint64_t number, rows, weight;
  };
  static constexpr uint64_t kUnweighed = UINT64_MAX;

  // A varint that Splice has validated.
  static size_t ReadSize(const char** at) {
    size_t size = 0;
    for (int shift = 0;; shift += 7) {
      const size_t byte = static_cast<uint8_t>(*(*at)++);
      size |= (byte & 0x7f) << shift;
      if (byte < 0x80) [[likely]] {
        return size;
      }
    }
  }
  static Entry Parse(const char* at) {
    const size_t key_size = ReadSize(&at);
    const size_t tagged = ReadSize(&at);
    return {{at, key_size}, {at + key_size, tagged >> 1}, (tagged & 1) != 0};
  }
  std::string_view Encoded(size_t index) const {
    const std::string_view value = (*this)[index].value;
    return {heap_.data() + slots_[index].offset, value.data() + value.size()};
  }
  void AppendEntries(size_t first, size_t end, std::string* out) const;
  std::string_view prefix() const { return {prefix_.data(), prefix_size_}; }
  uint32_t HeadOf(std::string_view key) const;
  void SetPrefix(std::string_view prefix);
  // Finds the longest prefix again. Unless `always`, it leaves the heads if that is the same.
  void RenewHeads(bool always);
  // The first entry from `first` on whose head is not below `head`. `first` is below size().
  size_t SearchHeads(uint64_t head, size_t first) const;
  // The first entry from `first` on that is not below the key, or above it if `skip_equal`.
  size_t Search(std::string_view key, size_t first, bool skip_equal) const;
  // Drops the bytes of removed entries, and leaves capacity for at least so many more.
  void CompactHeap(size_t more_bytes);
  bool Splice(uint64_t index, uint64_t removed, std::string_view entries);
  bool SetValue(uint64_t index, std::string_view value, bool external);
  bool AddRows(const PageEdit& edit, int sign);
  uint64_t WeightAt(size_t index) const {
    return leaf() ? (*this)[index].weight() : children_[index].weight;
  }
  void CountWeight(size_t index, int sign);

  uint8_t level_ = 0;
  // All keys begin with it, except an empty first key of a branch. Without it, timestamps and
  // numbered names would have equal heads.
  uint8_t prefix_size_ = 0;
  std::array<char, 26> prefix_ = {};
  uint32_t bytes_ = 0;
  std::vector<Slot> slots_;
  std::vector<char> heap_;
  std::vector<Child> children_;  // of a branch
  uint64_t rows_ = 0;
  uint64_t weight_ = 0;
  uint64_t allocated_ = 0;
};

// Shared by the cache and the readers on any thread, which may outlast an eviction.
using PageRef = std::shared_ptr<const Page>;

}  // namespace metastore::engine
