#include "features/bloom/bit_pages.h"

#include <algorithm>
#include <array>
#include <bitset>

#include "base/check.h"
#include "base/coding.h"
#include "base/dry_run.h"
#include "engine/core/page_patch.h"

namespace metastore::bloom {

using engine::Page;
using engine::PageEdit;
using engine::PageId;
using engine::PageRef;

namespace {

using RowBuffer = std::array<char, kRowBytes>;
constexpr uint64_t kRowBits = 8 * kRowBytes;
constexpr uint64_t kStoredRowWeight = Page::kRowWeight + sizeof(uint32_t) + kRowBytes;
constexpr int kLevelShift = 32;
// Enough for all rows that a key can name.
constexpr uint64_t kMaxLevel = 4;
// What the root records as allocated.
constexpr uint64_t kLastSerial = kMaxLevel << kLevelShift;

PageId RootId(uint64_t collection) { return types::RootOf(collection, types::TreeKind::kElements); }

PageId PageAt(uint64_t collection, uint64_t level, uint64_t index) {
  return {collection, level << kLevelShift | (index + 1)};
}

uint64_t LeavesBelow(uint64_t level) {
  return level == 0 ? 1 : kChildrenPerBranch * LeavesBelow(level - 1);
}

class RowKey {
 public:
  explicit RowKey(uint64_t row) : big_endian_(__builtin_bswap32(static_cast<uint32_t>(row))) {}
  std::string_view bytes() const {
    return {reinterpret_cast<const char*>(&big_endian_), sizeof big_endian_};
  }

 private:
  uint32_t big_endian_;
};

uint64_t RowNumber(std::string_view key) { return ReadBig32(key.data()); }

engine::InlineBytes EncodeEntry(uint64_t row, std::string_view value) {
  return Page::Entry{RowKey(row).bytes(), value}.Encode();
}

// The entry of a branch for the page `index` of `level`.
engine::InlineBytes EncodeBranchEntry(uint64_t level, uint64_t index, uint64_t rows) {
  return EncodeEntry(
      index * LeavesBelow(level) * kRowsPerLeaf,
      types::EncodeChild(PageAt(0, level, index).number, rows, rows * kStoredRowWeight));
}

struct RowPlace {
  size_t index = 0;        // where the row is or belongs
  std::string_view value;  // empty if it is absent

  bool Has(uint64_t bit) const { return !value.empty() && TestBit(value, bit % kRowBits); }
};

// The leaf may be null.
RowPlace FindRow(const Page* leaf, uint64_t row) {
  if (leaf == nullptr) return {};
  if (leaf->size() == kRowsPerLeaf) return {row % kRowsPerLeaf, (*leaf)[row % kRowsPerLeaf].value};
  const RowKey key(row);
  const size_t index = leaf->LowerBound(key.bytes());
  return {index, leaf->HasKey(index, key.bytes()) ? (*leaf)[index].value : std::string_view()};
}

// The kRowBytes that a stored value stands for. Those of a list, which may be empty, are in
// *buffer.
std::string_view Expand(std::string_view value, RowBuffer* buffer) {
  if (value.size() == kRowBytes) return value;
  buffer->fill('\0');
  for (size_t at = 0; at + 1 < value.size(); at += 2) {
    const uint64_t high = static_cast<uint8_t>(value[at]);
    SetBit(*buffer, (high << 8 | static_cast<uint8_t>(value[at + 1])) % kRowBits);
  }
  return {buffer->data(), kRowBytes};
}

// The reverse, for a listed array.
std::string Compact(std::string_view row) {
  std::string list;
  for (uint64_t at = 0; at < kRowBytes; ++at) {
    for (unsigned bits = static_cast<uint8_t>(row[at]); bits != 0; bits &= bits - 1) {
      if (list.size() == 2 * kMaxListedBits) return std::string(row);
      const uint64_t position = 8 * at + static_cast<unsigned>(__builtin_ctz(bits));
      list += {static_cast<char>(position >> 8), static_cast<char>(position)};
    }
  }
  return list;
}

Status CheckRow(std::string_view key, std::string_view value, bool may_list, uint64_t size) {
  RowBuffer buffer;
  const std::string_view row = Expand(value, &buffer);
  const bool is_list = may_list && !value.empty() && Compact(row) == value;
  if (key.size() != sizeof(uint32_t) || (value.size() != kRowBytes && !is_list)) {
    return Status::Corruption("a malformed or misplaced row of bits");
  }
  const uint64_t offset = RowNumber(key) * kRowBytes;
  return AllZero(row.substr(std::clamp(size, offset, offset + kRowBytes) - offset))
             ? Status::Ok()
             : Status::Corruption("bits beyond the last layer");
}

Status CheckLeaf(const Page& leaf, uint64_t index, uint64_t size) {
  for (size_t i = 0; i < leaf.size(); ++i) {
    const Page::Entry row = leaf[i];
    RETURN_IF_ERROR(CheckRow(row.key, row.value, /*may_list=*/false, size));
    if (row.external || RowNumber(row.key) / kRowsPerLeaf != index) {
      return Status::Corruption("a malformed or misplaced row of bits");
    }
  }
  return Status::Ok();
}

Status CheckPage(const engine::View& view, const PageId& id, uint64_t index, uint64_t size) {
  const PageRef page = view.GetPage(id);
  if (page->leaf()) return CheckLeaf(*page, index, size);
  const uint64_t level = page->level() - 1u;
  const uint64_t rows_per_child = LeavesBelow(level) * kRowsPerLeaf;
  for (size_t i = 0; i < page->size(); ++i) {
    const std::string_view key = (*page)[i].key;
    if (key.size() != sizeof(uint32_t)) return Status::Corruption("a malformed branch of bits");
    const uint64_t child = RowNumber(key) / rows_per_child;
    const PageId child_id = PageAt(id.collection, level, child);
    if (RowNumber(key) % rows_per_child != 0 || child / kChildrenPerBranch != index ||
        page->ChildNumber(i) != child_id.number) {
      return Status::Corruption("a misplaced page of bits");
    }
    RETURN_IF_ERROR(CheckPage(view, child_id, child, size));
  }
  return Status::Ok();
}

}  // namespace

PageId LeafOfBit(uint64_t collection, uint64_t bit) {
  return PageAt(collection, 0, bit / 8 / kLeafBytes);
}

bool BitPages::Test(uint64_t bit) const {
  if (listed_) {
    Page::Entry row;
    RowBuffer buffer;
    const PageRef leaf = tree().FindEntry(RowKey(bit / kRowBits).bytes(), &row);
    return TestBit(Expand(row.value, &buffer), bit % kRowBits);
  }
  const PageRef leaf = UnlessMissed([&] { return view_.GetPage(LeafOfBit(collection_, bit)); });
  return FindRow(leaf.get(), bit / kRowBits).Has(bit);
}

void BitPages::Peek(std::span<const uint64_t> bits, bool* values) const {
  CHECK_LE(bits.size(), kMaxPeekedBits);
  std::array<PageId, kMaxPeekedBits> ids;
  for (size_t i = 0; i < bits.size(); ++i) ids[i] = LeafOfBit(collection_, bits[i]);
  view_.PrefetchPages(std::span(ids).first(bits.size()));
  std::array<PageRef, kMaxPeekedBits> leaves;
  for (size_t i = 0; i < bits.size(); ++i) leaves[i] = view_.PeekPage(ids[i]);
  // Each loop misses the cache once per bit and takes no lock, so the processor overlaps the
  // misses.
  std::array<RowPlace, kMaxPeekedBits> rows;
  for (size_t i = 0; i < bits.size(); ++i) rows[i] = FindRow(leaves[i].get(), bits[i] / kRowBits);
  for (size_t i = 0; i < bits.size(); ++i) values[i] = rows[i].Has(bits[i]);
}

std::string BitPages::Read(uint64_t offset, uint64_t size) const {
  view_.CountMade(size);
  std::string bytes(size, '\0');
  ForEachRow(offset, offset + size, [&](uint64_t row_offset, std::string_view row) {
    const uint64_t first = std::max(offset, row_offset);
    row.copy(&bytes[first - offset], offset + size - first, first - row_offset);
  });
  return bytes;
}

void BitPages::ForEachRow(uint64_t first, uint64_t end, const VisitRow& visit) const {
  RowBuffer buffer;
  for (types::TreeCursor row = tree().LowerBound(RowKey(first / kRowBytes).bytes());
       row.Valid() && RowNumber(row.key()) * kRowBytes < end; row.Next()) {
    if (listed_) view_.CountMade(kRowBytes - row.value().size());
    visit(RowNumber(row.key()) * kRowBytes, Expand(row.value(), &buffer));
  }
}

Status BitPages::Check(uint64_t size) const {
  if (listed_) {
    for (types::TreeCursor row = tree().At(0); row.Valid(); row.Next()) {
      RETURN_IF_ERROR(CheckRow(row.key(), row.value(), /*may_list=*/true, size));
    }
    return Status::Ok();
  }
  const PageRef root = view_.GetPage(RootId(collection_));
  if (root == nullptr) return Status::Ok();
  if (root->leaf() || root->level() > kMaxLevel) return Status::Corruption("a malformed root");
  return CheckPage(view_, RootId(collection_), 0, size);
}

bool WritableBitPages::Set(uint64_t bit) {
  if (listed_) return SetListed(bit / kRowBits, bit % kRowBits);
  const PageId id = LeafOfBit(collection_, bit);
  PageRef leaf;
  if (!UnlessMissed([&] { return leaf = txn_.GetPage(id), true; })) return false;
  const uint64_t row = bit / kRowBits, bit_in_row = bit % kRowBits;
  const RowPlace place = FindRow(leaf.get(), row);
  if (place.Has(bit)) return false;
  if (!place.value.empty()) {  // Has has checked its size
    char byte = place.value[bit_in_row / 8];
    SetBit({&byte, 1}, bit % 8);
    txn_.EditPage(id, engine::PatchValue(place.index, bit_in_row / 8, {&byte, 1}));
    return true;
  }
  RowBuffer value{};
  SetBit(value, bit_in_row);
  const engine::InlineBytes entry = EncodeEntry(row, {value.data(), value.size()});
  txn_.EditPage(id, leaf == nullptr ? PageEdit{PageEdit::kCreate, 0, 0, entry}
                                    : PageEdit{PageEdit::kSplice, place.index, 0, entry});
  UnlessMissed([&] { CountRows(row / kRowsPerLeaf, 1); });
  return true;
}

void WritableBitPages::Write(uint64_t offset, std::string_view bytes) {
  const uint64_t unit = listed_ ? kRowBytes : kLeafBytes;
  while (!bytes.empty()) {
    const std::string_view part = bytes.substr(0, unit - offset % unit);
    if (listed_) {
      RewriteRow(offset, part);
    } else {
      RewriteLeaf(offset, part);
    }
    offset += part.size();
    bytes.remove_prefix(part.size());
  }
}

bool WritableBitPages::SetListed(uint64_t row, uint64_t bit) {
  Page::Entry old;
  RowBuffer buffer;
  const PageRef leaf = tree().FindEntry(RowKey(row).bytes(), &old);
  const std::string_view bytes = Expand(old.value, &buffer);
  if (TestBit(bytes, bit)) return false;
  char& byte = buffer[bit / 8] = bytes[bit / 8];
  SetBit({&byte, 1}, bit % 8);
  if (old.value.size() == kRowBytes) {
    writable_tree().Patch(RowKey(row).bytes(), bit / 8, {&byte, 1});
  } else {
    writable_tree().Put(RowKey(row).bytes(), Compact(bytes));
  }
  return true;
}

void WritableBitPages::RewriteRow(uint64_t offset, std::string_view bytes) {
  const RowKey key(offset / kRowBytes);
  std::string row;
  RowBuffer buffer;
  const bool exists = tree().Get(key.bytes(), &row);
  row = Compact(std::string(Expand(row, &buffer)).replace(offset % kRowBytes, bytes.size(), bytes));
  if (!row.empty()) writable_tree().Put(key.bytes(), row);
  if (row.empty() && exists) writable_tree().Erase(key.bytes());
}

void WritableBitPages::RewriteLeaf(uint64_t offset, std::string_view bytes) {
  const uint64_t index = offset / kLeafBytes;
  const PageId id = PageAt(collection_, 0, index);
  std::array<char, kLeafBytes> image{};
  std::bitset<kRowsPerLeaf> stored;
  const PageRef old = txn_.GetPage(id);
  const size_t old_rows = old == nullptr ? 0 : old->size();
  for (size_t i = 0; i < old_rows; ++i) {
    const uint64_t row = RowNumber((*old)[i].key) % kRowsPerLeaf;
    stored.set(row);
    (*old)[i].value.copy(&image[row * kRowBytes], kRowBytes);
  }
  const uint64_t first = offset % kLeafBytes;
  bytes.copy(&image[first], bytes.size());
  const auto value = [&](uint64_t row) {
    return std::string_view(&image[row * kRowBytes], kRowBytes);
  };
  for (uint64_t row = first / kRowBytes; row * kRowBytes < first + bytes.size(); ++row) {
    if (!AllZero(value(row))) stored.set(row);
  }
  if (stored.none()) return;

  std::string entries;
  entries.reserve(stored.count() * (kStoredRowWeight + 1));
  for (uint64_t row = 0; row < kRowsPerLeaf; ++row) {
    if (!stored.test(row)) continue;
    Page::Entry{RowKey(index * kRowsPerLeaf + row).bytes(), value(row)}.AppendTo(&entries);
  }
  txn_.EditPage(id, {PageEdit::kCreate, 0, 0, entries});
  if (stored.count() > old_rows) CountRows(index, stored.count() - old_rows);
}

// The branches form a radix tree over the numbers of the leaves: page i of a level covers the
// LeavesBelow(level) leaves from i * LeavesBelow(level) on, and exists only if one of them has a
// row. The walk from the root therefore computes each child, and either adds to its count or links
// it in. A new branch starts empty, and gets its first entry one level further down.
void WritableBitPages::CountRows(uint64_t leaf, uint64_t rows) {
  std::string weight;
  PutVarint(&weight, rows * kStoredRowWeight);
  PageId id = RootId(collection_);
  for (uint64_t level = RaiseRoot(leaf); level-- > 0;) {
    const uint64_t child = leaf / LeavesBelow(level);
    const PageId child_id = PageAt(collection_, level, child);
    const RowKey key(child * LeavesBelow(level) * kRowsPerLeaf);
    const PageRef branch = txn_.GetPage(id);
    CHECK(branch != nullptr);
    const size_t index = branch->LowerBound(key.bytes());
    if (branch->HasKey(index, key.bytes())) {
      txn_.EditPage(id, {PageEdit::kAddRows, index, rows, weight});
    } else {
      txn_.EditPage(id, {PageEdit::kSplice, index, 0, EncodeBranchEntry(level, child, rows)});
      if (level > 0) txn_.EditPage(child_id, {PageEdit::kCreate, level});
    }
    id = child_id;
  }
}

uint64_t WritableBitPages::RaiseRoot(uint64_t leaf) {
  const PageId id = RootId(collection_);
  PageRef root = txn_.GetPage(id);
  uint64_t level = root == nullptr ? 1 : root->level();
  if (root == nullptr) {
    while (leaf >= LeavesBelow(level)) ++level;
    txn_.EditPage(id, {PageEdit::kCreate, level, kLastSerial});
  }
  for (; leaf >= LeavesBelow(level); ++level) {
    const uint64_t rows = root->rows();
    txn_.EditPage(PageAt(collection_, level, 0),
                  {PageEdit::kCreate, level, 0, root->Slice(0, root->size())});
    txn_.EditPage(id,
                  {PageEdit::kCreate, level + 1, kLastSerial, EncodeBranchEntry(level, 0, rows)});
    root = txn_.GetPage(id);
  }
  return level;
}

}  // namespace metastore::bloom
