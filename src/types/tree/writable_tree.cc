// An edit may or may not change a page that was read before it, so nothing here uses a PageRef
// after an edit of that page.
#include "types/tree/writable_tree.h"

#include <algorithm>

#include "base/check.h"
#include "base/dry_run.h"
#include "base/memory_budget.h"
#include "engine/core/page_patch.h"

namespace metastore::types {

using engine::Family;
using engine::Page;
using engine::PageEdit;
using engine::PageRef;

namespace {

// A constant of the state machine. A leaf holds at most two longer keys.
constexpr size_t kLongKeyBytes = kMaxLeafBytes / 3;

size_t MaxBytes(const Page& page) { return page.leaf() ? kMaxLeafBytes : kMaxBranchBytes; }
size_t MinEntries(const Page& page) { return page.leaf() ? 1 : 2; }

// Long keys make a page exceed its size until it has enough entries to split.
bool IsOverfull(const Page& page) {
  return page.bytes() > MaxBytes(page) && page.size() >= 2 * MinEntries(page);
}

size_t Middle(const Page& page) {
  size_t at = 0;
  for (size_t bytes = page.EntryBytes(0); bytes <= page.bytes() / 2;)
    bytes += page.EntryBytes(++at);
  return std::clamp(at, MinEntries(page), page.size() - MinEntries(page));
}

// The shortest key above `left` that is not above `right`.
std::string_view Separator(std::string_view left, std::string_view right) {
  const auto differs = std::ranges::mismatch(left, right).in2;
  return right.substr(0, static_cast<size_t>(differs - right.begin()) + 1);
}

std::string Encode(const Page::Entry& entry) {
  std::string encoded;
  entry.AppendTo(&encoded);
  return encoded;
}

}  // namespace

template <class Choose>
void WritableTree::Descend(Choose choose_child, Path* path) {
  uint64_t number = root_.number;
  PageRef page = txn_->GetPage(root_);
  if (page == nullptr) {
    Edit(number, {PageEdit::kCreate});
    page = Read(number);
  }
  for (;;) {
    // A page with very long keys may be copied for the edit.
    if (page->bytes() > kMaxBranchBytes) MemoryBudget::Require(2 * page->bytes());
    if (page->leaf()) break;
    const size_t child = choose_child(*page);
    CHECK_LT(path->depth, path->branches.size());
    path->branches[path->depth++] = {number, child};
    path->leftmost &= child == 0;
    path->rightmost &= child + 1 == page->size();
    page = ReadChild(std::exchange(number, page->ChildNumber(child)), *page, child);
  }
  path->row.number = number;
  path->leaf = std::move(page);
}

bool WritableTree::Find(std::string_view key, Path* path) {
  const auto choose_child = [this, key](const Page& page) {
    const size_t child = page.ChildFor(key);
    // A miss in ReadChild would also load the neighbours, which other keys are unlikely to need.
    if (DryRun::active()) Read(page.ChildNumber(child));
    return child;
  };
  UnlessMissed([&] { Descend(choose_child, path); });
  if (path->leaf != nullptr) path->row.index = path->leaf->LowerBound(key);
  return path->leaf != nullptr;
}

void WritableTree::Find(uint64_t rank, Path* path) {
  Descend([&rank](const Page& page) { return page.ChildAt(&rank); }, path);
  path->row.index = rank;
}

bool WritableTree::Put(std::string_view key, std::string_view value, size_t head_bytes) {
  Path path;
  if (!Find(key, &path)) return false;
  if (!path.Holds(key)) {
    Insert(&path, key, value, head_bytes);
    return true;
  }
  Replace(path, value, head_bytes);
  return false;
}

void WritableTree::SetHead(std::string_view key, std::string_view head) {
  Path path;
  if (!Find(key, &path)) return;
  CHECK(path.Holds(key));
  const Page::Entry entry = (*path.leaf)[path.row.index];
  CHECK(entry.external);
  const ExternalValue old = ExternalValue::Decode(entry.value);
  const ExternalValue changed{old.number, old.size - old.head.size() + head.size(), head};
  Reweigh(path, old.size, changed.size);
  const size_t bytes =
      Edit(path.row.number, {PageEdit::kSetValue, path.row.index, 1, changed.Encode()});
  if (bytes > kMaxLeafBytes) SplitUpwards(path, End::kNone);
}

void WritableTree::Patch(std::string_view key, uint64_t offset, std::string_view bytes) {
  Path path;
  if (!Find(key, &path)) return;
  CHECK(path.Holds(key));
  Edit(path.row.number, engine::PatchValue(path.row.index, offset, bytes));
}

void WritableTree::Append(std::span<const Page::Entry> rows) {
  while (!rows.empty()) {
    Path path;
    if (!Find(rows[0].key, &path)) return;
    CHECK(path.rightmost);
    CHECK_EQ(path.row.index, path.leaf->size());
    rows = rows.subspan(FillLeaf(path, rows));
  }
}

void WritableTree::InsertAfter(uint64_t rank, std::span<const Page::Entry> rows) {
  while (!rows.empty()) {
    Path path;
    Find(rank, &path);
    CHECK_LT(path.row.index, path.leaf->size());
    ++path.row.index;
    const size_t count = FillLeaf(path, rows);
    rows = rows.subspan(count);
    rank += count;
  }
}

size_t WritableTree::FillLeaf(const Path& path, std::span<const Page::Entry> rows) {
  const End end = path.rightmost && path.row.index == path.leaf->size() ? End::kBack : End::kNone;
  const size_t leaf_bytes = path.leaf->bytes();
  std::string run;
  uint64_t count = 0, weight = 0;
  // The row that overfills the leaf starts the next one.
  do {
    const Page::Entry& row = rows[count++];
    const std::string reference = StoreIfLarge(row.value);
    (reference.empty() ? row : Page::Entry{row.key, reference, true}).AppendTo(&run);
    weight += row.weight();
  } while (count < rows.size() && leaf_bytes + run.size() <= kMaxLeafBytes);
  const size_t bytes = Edit(path.row.number, {PageEdit::kSplice, path.row.index, 0, run});
  CountAlong(path, PageEdit::kAddRows, count, weight);
  if (bytes > kMaxLeafBytes) SplitUpwards(path, end);
  return count;
}

bool WritableTree::Erase(std::string_view key) {
  Path path;
  if (!Find(key, &path)) return true;  // many callers know that the row exists, and check it
  if (!path.Holds(key)) return false;
  Remove(path);
  return true;
}

void WritableTree::InsertAt(uint64_t rank, std::string_view value) {
  Path path;
  Find(rank, &path);
  Insert(&path, {}, value);
}

void WritableTree::SetAt(uint64_t rank, std::string_view value) {
  Path path;
  Find(rank, &path);
  CHECK_LT(path.row.index, path.leaf->size());
  Replace(path, value);
}

void WritableTree::TakeAt(uint64_t rank, std::string* key, std::string* value) {
  Path path;
  Find(rank, &path);
  CHECK_LT(path.row.index, path.leaf->size());
  const Page::Entry entry = (*path.leaf)[path.row.index];
  if (key != nullptr) key->assign(entry.key);
  // A dry run goes on without the value, or each of many pops would wait for the one before it.
  if (value != nullptr && entry.external) UnlessMissed([&] { ReadExternal(entry.value, value); });
  if (value != nullptr && !entry.external) value->assign(entry.value);
  Remove(path);
}

std::string WritableTree::ChildValue(uint64_t number, const Page& page, size_t first,
                                     size_t end) const {
  return EncodeChild(number, page.RowsBefore(end) - page.RowsBefore(first),
                     page.WeightOf(first, end));
}

void WritableTree::Recount(uint64_t parent, size_t index) {
  const uint64_t number = Read(parent)->ChildNumber(index);
  const PageRef child = Read(number);
  Edit(parent, {PageEdit::kSetValue, index, 0, ChildValue(number, *child, 0, child->size())});
}

void WritableTree::CountAlong(const Path& path, PageEdit::Kind kind, uint64_t rows,
                              uint64_t weight) {
  std::array<char, kMaxVarintBytes> bytes;
  const std::string_view data(bytes.data(), WriteVarint(bytes.data(), weight));
  for (size_t i = 0; i < path.depth; ++i) {
    Edit(path.branches[i].number, {kind, path.branches[i].index, rows, data});
  }
}

uint64_t WritableTree::Allocate() {
  Edit(root_.number, {PageEdit::kAllocate});
  return root_.number + Read(root_.number)->allocated();
}

// `page` may be the root: an allocation leaves its entries alone.
uint64_t WritableTree::CopyToNewPage(const Page& page, size_t first, size_t end) {
  const uint64_t number = Allocate();
  const std::string entries = page.Slice(first, end);
  // All pages of a new collection are stored whole, so the entries' old place costs nothing then.
  if (engine::EntryOf(root_.collection) == txn_->entry_index())
    MemoryBudget::Unstore(entries.size());
  Edit(number, {PageEdit::kCreate, page.level(), 0, entries});
  return number;
}

std::string WritableTree::StoreIfLarge(std::string_view value, size_t head_bytes) {
  if (value.size() <= kMaxInlineValueBytes) return {};
  return StoreExternal(Allocate(), value, head_bytes);
}

std::string WritableTree::StoreExternal(uint64_t number, std::string_view value,
                                        size_t head_bytes) {
  txn_->Put(Family::kData, IdOf(number).InlineKey(), std::string(value.substr(head_bytes)));
  return ExternalValue{number, value.size(), value.substr(0, head_bytes)}.Encode();
}

void WritableTree::DeleteExternals(const Page& leaf, size_t first, size_t end) {
  for (size_t i = first; i < end; ++i) {
    const Page::Entry entry = leaf[i];
    if (!entry.external) continue;
    txn_->Delete(Family::kData, IdOf(ExternalValue::Decode(entry.value).number).InlineKey());
  }
}

void WritableTree::Insert(Path* path, std::string_view key, std::string_view value,
                          size_t head_bytes) {
  End end = End::kNone;
  if (path->leftmost && path->row.index == 0) end = End::kFront;
  if (path->rightmost && path->row.index == path->leaf->size()) end = End::kBack;
  const std::string reference = StoreIfLarge(value, head_bytes);
  const engine::InlineBytes entry =
      Page::Entry{key, reference.empty() ? value : reference, !reference.empty()}.Encode();
  const uint64_t weight = Page::Entry{key, value}.weight();
  if (NeedsNewLeaf(*path, key)) return InsertLeaf(path, key, entry, weight);
  const size_t bytes = Edit(path->row.number, {PageEdit::kSplice, path->row.index, 0, entry});
  CountAlong(*path, PageEdit::kAddRows, 1, weight);
  if (bytes > kMaxLeafBytes) SplitUpwards(*path, end);
}

// In the middle of a leaf, a split moves only the short neighbours of a long key.
bool WritableTree::NeedsNewLeaf(const Path& path, std::string_view key) const {
  const Page& leaf = *path.leaf;
  return key.size() > kLongKeyBytes && path.depth > 0 &&
         leaf.bytes() + key.size() > kMaxLeafBytes &&
         (path.row.index == 0 || path.row.index == leaf.size()) &&
         txn_->machine_version() >= engine::kBoundedWork;
}

void WritableTree::InsertLeaf(Path* path, std::string_view key, std::string_view entry,
                              uint64_t weight) {
  const Page& leaf = *path->leaf;
  const Path::Step parent = path->branches[--path->depth];
  const uint64_t number = Allocate();
  Edit(number, {PageEdit::kCreate, 0, 0, entry});
  const std::string added = EncodeChild(number, 1, weight);
  std::string right;
  if (path->row.index == 0) {
    right =
        Encode({Separator(key, leaf[0].key), ChildValue(path->row.number, leaf, 0, leaf.size())});
    Edit(parent.number, {PageEdit::kSetValue, parent.index, 0, added});
  } else {
    right = Encode({Separator(leaf[leaf.size() - 1].key, key), added});
  }
  const size_t bytes = Edit(parent.number, {PageEdit::kSplice, parent.index + 1, 0, right});
  CountAlong(*path, PageEdit::kAddRows, 1, weight);
  if (bytes > kMaxBranchBytes) SplitUpwards(*path, End::kNone);
}

void WritableTree::Reweigh(const Path& path, uint64_t before, uint64_t after) {
  if (after > before) CountAlong(path, PageEdit::kAddRows, 0, after - before);
  if (after < before) CountAlong(path, PageEdit::kSubtractRows, 0, before - after);
}

void WritableTree::Replace(const Path& path, std::string_view value, size_t head_bytes) {
  const Page::Entry old = (*path.leaf)[path.row.index];
  Reweigh(path, old.weight(), Page::Entry{old.key, value}.weight());
  const bool external = value.size() > kMaxInlineValueBytes;
  std::string reference;
  if (old.external && external) {
    reference = StoreExternal(ExternalValue::Decode(old.value).number, value, head_bytes);
  } else {
    DeleteExternals(*path.leaf, path.row.index, path.row.index + 1);
    reference = StoreIfLarge(value, head_bytes);
  }
  if (external) value = reference;
  if (old.external == external && old.value == value) return;
  const size_t bytes =
      Edit(path.row.number, {PageEdit::kSetValue, path.row.index, external, value});
  if (bytes > kMaxLeafBytes) SplitUpwards(path, End::kNone);
}

// Splits the pages of the path from the leaf upwards, and stops at the first that fits. A split
// moves rows only between children of one parent, so the counts above that parent stay right. The
// tree is found by its root's number, so an overfull root moves its entries to a new only child,
// which is then split.
void WritableTree::SplitUpwards(const Path& path, End end) {
  for (size_t i = path.depth; i-- > 0; end = End::kNone) {
    if (!SplitChild(path.branches[i].number, path.branches[i].index, end)) return;
  }
  const PageRef root = Read(root_.number);
  if (!IsOverfull(*root)) return;
  const uint64_t child = CopyToNewPage(*root, 0, root->size());
  Edit(root_.number, {PageEdit::kCreate, root->level() + 1u, child - root_.number,
                      Encode({{}, ChildValue(child, *root, 0, root->size())})});
  SplitChild(root_.number, 0, end);
}

bool WritableTree::SplitChild(uint64_t parent, size_t index, End end) {
  const uint64_t number = Read(parent)->ChildNumber(index);
  const PageRef child = Read(number);
  if (!IsOverfull(*child)) return false;
  const Page& page = *child;
  const size_t at = end == End::kFront ? 1 : end == End::kBack ? page.size() - 1 : Middle(page);
  // The smaller part moves.
  size_t left_bytes = 0;
  for (size_t i = 0; i < at; ++i) left_bytes += page.EntryBytes(i);
  const bool moves_left = left_bytes < page.bytes() / 2;
  const size_t first = moves_left ? 0 : at;
  const size_t count = moves_left ? at : page.size() - at;
  const uint64_t added = CopyToNewPage(page, first, first + count);
  const std::string left = ChildValue(moves_left ? added : number, page, 0, at);
  const std::string right =
      Encode({page.leaf() ? Separator(page[at - 1].key, page[at].key) : page[at].key,
              ChildValue(moves_left ? number : added, page, at, page.size())});
  Edit(number, {PageEdit::kSplice, first, count});
  Edit(parent, {PageEdit::kSetValue, index, 0, left});
  Edit(parent, {PageEdit::kSplice, index + 1, 0, right});
  // A long key can leave either part overfull.
  SplitChild(parent, index + 1, End::kNone);
  SplitChild(parent, index, End::kNone);
  return true;
}

void WritableTree::Remove(const Path& path) {
  const Page& leaf = *path.leaf;
  const size_t index = path.row.index;
  const bool small = leaf.bytes() - leaf.EntryBytes(index) < kMaxLeafBytes / 4;
  if (leaf.size() == 1 || (small && !path.leftmost && !path.rightmost)) {
    uint64_t rank = index;
    for (size_t i = 0; i < path.depth; ++i) {
      rank += Read(path.branches[i].number)->RowsBefore(path.branches[i].index);
    }
    return Cut(rank, rank + 1, false);
  }
  const uint64_t weight = leaf[index].weight();
  DeleteExternals(leaf, index, index + 1);
  Edit(path.row.number, {PageEdit::kSplice, index, 1});
  CountAlong(path, PageEdit::kSubtractRows, 1, weight);
}

void WritableTree::Cut(uint64_t first, uint64_t end, bool detach) {
  if (first == end) return;
  CutBelow(root_.number, first, end, detach);
  ShrinkRoot();
}

// Removes the ranks [first, end) of a subtree. Children that lie wholly within the range are
// unlinked in one edit, and with `detach` they are not even read. The recursion enters only
// children that keep some rows, which are at most two on each level. The caller corrects its own
// count for this page, and merges the page if it has become small.
void WritableTree::CutBelow(uint64_t number, uint64_t first, uint64_t end, bool detach) {
  const PageRef page = Read(number);
  CHECK_LT(first, end);
  CHECK_LE(end, page->rows());
  if (page->leaf()) {
    if (detach) {
      Detach(CopyToNewPage(*page, first, end));
    } else {
      DeleteExternals(*page, first, end);
    }
    Edit(number, {PageEdit::kSplice, first, end - first});
    return;
  }
  // Only the first and the last child of the range can keep rows.
  std::array<PageEdit, 2> shrunk;
  std::array<std::string, 2> weights;
  size_t kept = 0;
  PageEdit removal{PageEdit::kSplice};
  uint64_t offset = first;
  const size_t first_child = page->ChildAt(&offset);
  for (uint64_t i = first_child, left = end - first; left > 0; ++i, offset = 0) {
    const uint64_t child = page->ChildNumber(i);
    const uint64_t count = std::min(left, page->ChildRows(i) - offset);
    left -= count;
    if (count == page->ChildRows(i)) {
      if (detach) {
        Detach(child);
      } else {
        DeleteSubtree(child);
      }
      if (removal.amount++ == 0) removal.index = i;
    } else {
      CutBelow(child, offset, offset + count, detach);
      if (const std::optional<uint64_t> before = page->WeightOf(i, i + 1)) {
        PutVarint(&weights[kept], *before - Read(child)->weight());
      }
      shrunk[kept] = {PageEdit::kSubtractRows, i, count, weights[kept]};
      ++kept;
    }
  }
  for (size_t i = 0; i < kept; ++i) Edit(number, shrunk[i]);
  if (removal.amount > 0) Edit(number, removal);
  while (kept-- > 0) MergeIfSmall(number, first_child + kept);
}

void WritableTree::DeleteSubtree(uint64_t number) {
  const PageRef page = Read(number);
  if (page->leaf()) {
    DeleteExternals(*page, 0, page->size());
  } else {
    for (size_t i = 0; i < page->size(); ++i) {
      UnlessMissed([&] { DeleteSubtree(page->ChildNumber(i)); });
    }
  }
  Edit(number, {PageEdit::kDelete});
}

void WritableTree::Detach(uint64_t number) {
  WritableTree(*txn_, kDetachedId, TreeKind::kElements).Put(IdOf(number).Key(), {});
}

void WritableTree::MergeIfSmall(uint64_t parent, size_t index) {
  const PageRef page = Read(parent);
  const PageRef child = Read(page->ChildNumber(index));
  if (child->bytes() >= MaxBytes(*child) / 4) return;
  if (index + 1 < page->size() && MergeWithNext(parent, index)) return;
  if (index > 0) MergeWithNext(parent, index - 1);
}

// Moves the entries of the child after `index` into the child at `index`, if they fit. A branch's
// first key is ignored and may be stale, so the first entry that moves takes the parent's separator
// as its key.
bool WritableTree::MergeWithNext(uint64_t parent, size_t index) {
  const PageRef page = Read(parent);
  const uint64_t left_number = page->ChildNumber(index);
  const uint64_t right_number = page->ChildNumber(index + 1);
  const PageRef left = UnlessMissed([&] { return Read(left_number); });
  const PageRef right = UnlessMissed([&] { return Read(right_number); });
  if (left == nullptr || right == nullptr) return false;
  const bool leaves = left->leaf();
  const std::string child = leaves ? "" : ChildValue(right->ChildNumber(0), *right, 0, 1);
  const Page::Entry joint = leaves ? (*right)[0] : Page::Entry{(*page)[index + 1].key, child};
  if (left->bytes() + joint.key.size() + right->bytes() > MaxBytes(*left) * 3 / 4) return false;
  const size_t left_size = left->size();
  Edit(left_number,
       {PageEdit::kSplice, left_size, 0, Encode(joint).append(right->Slice(1, right->size()))});
  Recount(parent, index);
  Edit(parent, {PageEdit::kSplice, index + 1, 1});
  Edit(right_number, {PageEdit::kDelete});
  // The children at the joint have become neighbours.
  if (!leaves) MergeWithNext(left_number, left_size - 1);
  return true;
}

void WritableTree::ShrinkRoot() {
  for (PageRef root = Read(root_.number); !root->leaf() && root->size() <= 1;
       root = Read(root_.number)) {
    if (root->size() == 0) {
      Edit(root_.number, {PageEdit::kCreate, 0, root->allocated()});
      return;
    }
    const uint64_t number = root->ChildNumber(0);
    const PageRef child = Read(number);
    // The next insertion would split a full leaf again.
    if (child->leaf() && child->bytes() > kMaxLeafBytes * 3 / 4) return;
    Edit(root_.number,
         {PageEdit::kCreate, child->level(), root->allocated(), child->Slice(0, child->size())});
    Edit(number, {PageEdit::kDelete});
  }
}

}  // namespace metastore::types
