// BitPages: a large, sparse array of bits in a collection's kElements tree. Bits that no row holds
// are zeros, and bit 0 is the lowest bit of the first byte.
//
// The tree is a valid types::Tree, so cursors, COPY, reclaiming and `check` work on it. But its
// pages never split: each covers a fixed range and has a number that follows from that range. A
// probe therefore reads its leaf directly, and only a new row involves the branches. WritableTree
// must not be used on it. A `listed` array is an ordinary tree instead, whose rows list their bits
// while these are few. README.md has both formats.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "base/check.h"
#include "base/status.h"
#include "types/tree/writable_tree.h"

namespace metastore::bloom {

// Constants of the state machine. Setting a bit patches one byte of its row, so rows can be long,
// which saves memory and cache misses. Leaves are small because apply copies those that readers
// use. Branches stay below the 8 KB from which RocksDB would move them to blob files.
inline constexpr uint64_t kRowBytes = 256;
inline constexpr uint64_t kRowsPerLeaf = 8;
inline constexpr uint64_t kLeafBytes = kRowBytes * kRowsPerLeaf;
inline constexpr uint64_t kChildrenPerBranch = 256;
inline constexpr uint64_t kMaxListedBits = 32;

inline bool AllZero(std::string_view bytes) {
  return bytes.find_first_not_of('\0') == std::string_view::npos;
}
inline bool TestBit(std::string_view bytes, uint64_t bit) {
  CHECK(bit / 8 < bytes.size());
  return (static_cast<uint8_t>(bytes[bit / 8]) >> bit % 8 & 1) != 0;
}
inline void SetBit(std::span<char> bytes, uint64_t bit) {
  CHECK(bit / 8 < bytes.size());
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] | 1 << bit % 8);
}

// The page that holds the bit, if any does.
engine::PageId LeafOfBit(uint64_t collection, uint64_t bit);

class BitPages {
 public:
  static constexpr size_t kMaxPeekedBits = 32;
  using VisitRow = std::function<void(uint64_t offset, std::string_view bytes)>;

  BitPages(const engine::View& view, uint64_t collection, bool listed = false)
      : view_(view), collection_(collection), listed_(listed) {}

  bool Test(uint64_t bit) const;
  // Tests several bits so that their waits for memory overlap, and leaves them in the processor's
  // cache. A bit whose page is not in memory appears to be 0. Not for a listed array.
  void Peek(std::span<const uint64_t> bits, bool* values) const;

  std::string Read(uint64_t offset, uint64_t size) const;
  // Visits the stored rows that overlap the bytes [first, end).
  void ForEachRow(uint64_t first, uint64_t end, const VisitRow& visit) const;

  // The tree itself must be valid. No bit may be set after the first `size` bytes.
  Status Check(uint64_t size) const;

 protected:
  types::Tree tree() const { return {view_, collection_, types::TreeKind::kElements}; }

  const engine::View& view_;
  const uint64_t collection_;
  const bool listed_;
};

class WritableBitPages : public BitPages {
 public:
  WritableBitPages(engine::Txn& txn, uint64_t collection, bool listed = false)
      : BitPages(txn, collection, listed), txn_(txn) {}

  // False if it was set already.
  bool Set(uint64_t bit);
  void Write(uint64_t offset, std::string_view bytes);

 private:
  types::WritableTree writable_tree() const {
    return {txn_, collection_, types::TreeKind::kElements};
  }
  bool SetListed(uint64_t row, uint64_t bit);
  // The bytes must lie within one row or leaf.
  void RewriteRow(uint64_t offset, std::string_view bytes);
  void RewriteLeaf(uint64_t offset, std::string_view bytes);
  // Records new rows of a leaf in the branches above it, which it creates as needed.
  void CountRows(uint64_t leaf, uint64_t rows);
  // Adds levels until the root covers the leaf, and returns the root's level.
  uint64_t RaiseRoot(uint64_t leaf);

  engine::Txn& txn_;
};

}  // namespace metastore::bloom
