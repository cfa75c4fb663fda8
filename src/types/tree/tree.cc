#include "types/tree/tree.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/memory_budget.h"
#include "base/unwind.h"

namespace metastore::types {

using engine::Page;
using engine::PageRef;

ExternalValue ExternalValue::Decode(std::string_view value) {
  CHECK_GE(value.size(), kMinEncodedBytes);
  return {ReadBig64(value.data()), ReadBig32(&value[value.size() - sizeof(uint32_t)]),
          value.substr(sizeof(uint64_t), value.size() - kMinEncodedBytes)};
}

std::string ExternalValue::Encode() const {
  std::string value;
  PutBig64(&value, number);
  value.append(head);
  PutBig32(&value, static_cast<uint32_t>(size));
  return value;
}

std::string EncodeChild(uint64_t number, uint64_t rows, std::optional<uint64_t> weight) {
  std::string value;
  value.reserve(Page::kWeighedChildBytes);
  PutBig64(&value, number);
  PutBig64(&value, rows);
  if (weight) PutBig64(&value, *weight);
  return value;
}

PageRef Tree::Read(uint64_t number) const {
  PageRef page = view_->GetPage(IdOf(number));
  CHECK_MSG(page != nullptr, "a page of a collection is missing");
  return page;
}

PageRef Tree::ReadChild(uint64_t number, const Page& parent, size_t child) const {
  try {
    return Read(parent.ChildNumber(child));
  } catch (const unwind::DataMissing&) {
    NoteNeighbours(number, parent, child);
    throw;
  }
}

// Work that misses a child of one parent in pass after pass, such as a loop of pops, is moving
// through the children. It asks for four times as many each time, on the side that it has not seen.
void Tree::NoteNeighbours(uint64_t number, const Page& parent, size_t child) const {
  const int earlier = DryRun::CountMiss(IdOf(number).Hash());
  if (earlier == 0) return;
  const auto is_loaded = [&](size_t i) {
    return i >= parent.size() || UnlessMissed([&] { return Read(parent.ChildNumber(i)); });
  };
  const bool has_left = is_loaded(child - 1);
  const bool has_right = is_loaded(child + 1);
  for (size_t i = 2; i < size_t{1} << (2 * std::min(earlier, 4)); ++i) {
    if (!has_left || has_right) is_loaded(child - i);
    if (!has_right || has_left) is_loaded(child + i);
  }
}

void Tree::ReadTail(const ExternalValue& external, std::string* tail) const {
  const engine::InlineBytes key = IdOf(external.number).InlineKey();
  CHECK_MSG(view_->Get(engine::Family::kData, key, tail), "a value of a collection is missing");
}

void Tree::ReadExternal(std::string_view reference, std::string* value) const {
  const ExternalValue external = ExternalValue::Decode(reference);
  // Dozens of threads load what dry runs have missed, and no budget covers them.
  constexpr uint64_t kMaxPrefetchedBytes = 256 << 10;
  if (external.size > kMaxPrefetchedBytes && DryRun::active()) throw unwind::DataMissing();
  MemoryBudget::Expect(external.size);
  if (!external.head.empty()) value->reserve(external.size);
  ReadTail(external, value);
  value->insert(0, external.head);
}

PageRef Tree::FindLeaf(std::string_view key, uint64_t* rows_before) const {
  PageRef page = view_->GetPage(root_);
  for (uint64_t number = root_.number; page != nullptr && !page->leaf();) {
    const size_t child = page->ChildFor(key);
    if (rows_before != nullptr) *rows_before += page->RowsBefore(child);
    // A point lookup has no use for the neighbours of its leaf.
    if (rows_before == nullptr && page->level() == 1) return Read(page->ChildNumber(child));
    page = ReadChild(std::exchange(number, page->ChildNumber(child)), *page, child);
  }
  return page;
}

uint64_t Tree::size() const {
  const PageRef root = view_->GetPage(root_);
  return root == nullptr ? 0 : root->rows();
}

PageRef Tree::FindEntry(std::string_view key, Page::Entry* entry) const {
  PageRef leaf = UnlessMissed([&] { return FindLeaf(key, nullptr); });
  if (leaf == nullptr) return nullptr;
  const size_t index = leaf->LowerBound(key);
  if (!leaf->HasKey(index, key)) return nullptr;
  *entry = (*leaf)[index];
  return leaf;
}

bool Tree::Get(std::string_view key, std::string* value) const {
  Page::Entry entry;
  const PageRef leaf = FindEntry(key, &entry);
  if (leaf == nullptr) return false;
  if (value == nullptr) return true;
  if (entry.external) return UnlessMissed([&] { return ReadExternal(entry.value, value), true; });
  value->assign(entry.value);
  return true;
}

uint64_t Tree::Rank(std::string_view key) const {
  uint64_t before = 0;
  const PageRef leaf = FindLeaf(key, &before);
  return leaf == nullptr ? 0 : before + leaf->LowerBound(key);
}

uint64_t Tree::RowsBeyondWeight(uint64_t max_weight) const {
  PageRef page = view_->GetPage(root_);
  if (page == nullptr || page->weight() <= max_weight) return 0;
  uint64_t excess = page->weight() - max_weight;
  for (uint64_t rows = 0;;) {
    size_t index = 0;
    for (; index + 1 < page->size(); ++index) {
      const uint64_t weight = page->WeightOf(index, index + 1).value_or(0);
      if (weight >= excess) break;
      excess -= weight;
    }
    if (page->leaf()) return rows + index + 1;
    rows += page->RowsBefore(index);
    page = Read(page->ChildNumber(index));
  }
}

TreeCursor Tree::At(uint64_t rank) const {
  TreeCursor cursor(*this);
  cursor.MoveTo(rank);
  return cursor;
}

TreeCursor Tree::LowerBound(std::string_view key) const {
  TreeCursor cursor(*this);
  cursor.Seek(key);
  return cursor;
}

void TreeCursor::Seek(std::string_view key) {
  rank_ = leaf_rank_ = 0;
  leaf_ = tree_.FindLeaf(key, &leaf_rank_);
  if (leaf_ != nullptr) MoveTo(leaf_rank_ + leaf_->LowerBound(key));
}

bool TreeCursor::LoadLeaf() {
  // Scripts are charged for a scan by the leaf.
  if (leaf_ != nullptr) {
    tree_.view_->CountMade(leaf_->bytes());
    tree_.view_->CountSteps(uncharged_moves_);
    if (rank_ == leaf_rank_ + leaf_->size() || rank_ + 1 == leaf_rank_) ++scanned_leaves_;
  }
  uncharged_moves_ = 0;
  uint64_t index = rank_;
  size_t child = 0;
  try {
    leaf_ = nullptr;
    leaf_ = tree_.view_->GetPage(tree_.root_);
    if (leaf_ != nullptr && rank_ >= leaf_->rows()) leaf_ = nullptr;
    if (leaf_ == nullptr) return false;
    for (uint64_t number = tree_.root_.number; !leaf_->leaf();) {
      child = leaf_->ChildAt(&index);
      leaf_ = tree_.ReadChild(std::exchange(number, leaf_->ChildNumber(child)), *leaf_, child);
    }
  } catch (const unwind::DataMissing&) {
    if (const PageRef parent = std::exchange(leaf_, nullptr)) NoteLeavesAhead(*parent, child);
    throw;
  }
  CHECK_LT(index, leaf_->size());
  leaf_rank_ = rank_ - index;
  return true;
}

void TreeCursor::NoteLeavesAhead(const Page& parent, size_t child) const {
  for (uint64_t i = 0; i < scanned_leaves_; ++i) {
    if ((rank_ < leaf_rank_ ? --child : ++child) >= parent.size()) return;
    UnlessMissed([&] { return tree_.Read(parent.ChildNumber(child)); });
  }
}

void TreeCursor::NoteValuesAhead() const {
  size_t index = rank_ - leaf_rank_;
  for (uint64_t i = 0; i < scanned_values_; ++i) {
    if ((rank_ < external_rank_ ? --index : ++index) >= leaf_->size()) return;
    const Page::Entry entry = (*leaf_)[index];
    if (entry.external) UnlessMissed([&] { tree_.ReadExternal(entry.value, &external_); });
  }
}

std::string_view TreeCursor::External() const {
  if (external_rank_ == rank_) return external_;
  try {
    tree_.ReadExternal(entry_.value, &external_);
  } catch (const unwind::DataMissing&) {
    NoteValuesAhead();
    external_rank_ = UINT64_MAX;
    throw;
  }
  ++scanned_values_;
  external_rank_ = rank_;
  return external_;
}

}  // namespace metastore::types
