#include "types/tree/whole_trees.h"

#include <optional>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/dry_run.h"
#include "engine/core/system_keys.h"
#include "types/tree/list_tree.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {

using engine::Family;
using engine::Page;
using engine::PageEdit;
using engine::PageId;
using engine::PageRef;

namespace {

// Constants of the state machine. A sweep counts its work in rows, and takes a few milliseconds.
constexpr uint64_t kSweepRows = 4096;
constexpr uint64_t kSweepBytesPerRow = 512;
// A larger tree is deleted with a range tombstone.
constexpr size_t kMaxLeavesDeletedSingly = 16;

PageId DecodeId(std::string_view key) {
  CHECK_EQ(key.size(), sizeof(PageId));
  return {ReadBig64(key.data()), ReadBig64(key.data() + sizeof(uint64_t))};
}

TreeKind KindOf(const PageId& id) { return static_cast<TreeKind>(id.number >> kSerialBits); }

std::string PrefixOf(uint64_t collection) {
  std::string prefix;
  PutBig64(&prefix, collection);
  return prefix;
}

std::vector<PageId> DetachedOf(const engine::View& view, uint64_t collection) {
  std::vector<PageId> pages;
  const std::string prefix = PrefixOf(collection);
  for (TreeCursor it = Tree(view, kDetachedId, TreeKind::kElements).LowerBound(prefix);
       it.Valid() && it.key().starts_with(prefix); it.Next()) {
    pages.push_back(DecodeId(it.key()));
  }
  return pages;
}

Status WalkSubtree(const engine::View& view, const PageId& id, const TreeVisitor& visitor) {
  const PageRef page = view.GetPage(id);
  CHECK_MSG(page != nullptr, "a page of a collection is missing");
  RETURN_IF_ERROR(visitor.on_page(id.number, *page));
  for (size_t i = 0; i < page->size(); ++i) {
    if (!page->leaf()) {
      RETURN_IF_ERROR(WalkSubtree(view, {id.collection, page->ChildNumber(i)}, visitor));
    }
    if (!(*page)[i].external) continue;
    const uint64_t number = ExternalValue::Decode((*page)[i].value).number;
    std::string value;
    CHECK(view.Get(Family::kData, PageId{id.collection, number}.Key(), &value));
    RETURN_IF_ERROR(visitor.on_external_value(number, value));
  }
  return Status::Ok();
}

void CopySubtree(engine::Txn& txn, const PageId& id, uint64_t to) {
  const PageRef page = txn.GetPage(id);
  CHECK_MSG(page != nullptr, "a page of a collection is missing");
  txn.EditPage({to, id.number},
               {PageEdit::kCreate, page->level(), page->allocated(), page->Slice(0, page->size())});
  for (size_t i = 0; i < page->size(); ++i) {
    if (!page->leaf()) {
      UnlessMissed([&] { CopySubtree(txn, {id.collection, page->ChildNumber(i)}, to); });
    }
    if (!(*page)[i].external) continue;
    const uint64_t number = ExternalValue::Decode((*page)[i].value).number;
    std::string value;
    CHECK(txn.Get(Family::kData, PageId{id.collection, number}.Key(), &value) || DryRun::active());
    txn.Put(Family::kData, PageId{to, number}.Key(), std::move(value));
  }
}

void DetachChildren(engine::Txn& txn, const PageId& id, const Page& branch) {
  WritableTree tree(txn, id.collection, KindOf(id));
  for (size_t i = 0; i < branch.size(); ++i) tree.Detach(branch.ChildNumber(i));
  txn.EditPage(id, {PageEdit::kDelete});
}

class TreeCheck {
 public:
  TreeCheck(const engine::View& view, bool ordered) : view_(view), ordered_(ordered) {}

  // Equal sums mean equal sets of pages.
  uint64_t sum() const { return sum_; }

  Status Run(const PageId& top) {
    const PageId root_id = RootOf(top.collection, KindOf(top));
    const PageRef root = view_.GetPage(root_id), page = view_.GetPage(top);
    if (root == nullptr || page == nullptr) return Bad(top, "is missing or does not decode");
    last_number_ = root_id.number + root->allocated();
    return Subtree(top, *page, {}, std::nullopt);
  }

 private:
  static Status Bad(const PageId& id, const std::string& what) {
    return Status::Corruption("a page (" + std::to_string(id.number) + ") that " + what);
  }

  Status Subtree(const PageId& id, const Page& page, std::string_view low,
                 std::optional<std::string_view> end) {
    sum_ += id.Hash();
    if (id.number > last_number_) return Bad(id, "was never allocated");
    if (!page.leaf() && page.size() == 0) return Bad(id, "has no children");
    for (size_t i = 0; i < page.size(); ++i) {
      const std::string_view key = i == 0 && !page.leaf() ? low : page[i].key;
      const std::optional<std::string_view> next = i + 1 < page.size() ? page[i + 1].key : end;
      if (ordered_ && (key < low || (next && key >= *next))) return Bad(id, "is out of order");
      if (page.leaf()) {
        if (!HasValue(id, page[i])) return Bad(id, "refers to a missing value");
        continue;
      }
      const PageId child_id{id.collection, page.ChildNumber(i)};
      const PageRef child = view_.GetPage(child_id);
      if (child == nullptr) return Bad(child_id, "is missing or does not decode");
      if (child->level() + 1 != page.level() || child->rows() != page.ChildRows(i) ||
          child->rows() == 0) {
        return Bad(child_id, "does not match its parent's level or count");
      }
      const std::optional<uint64_t> weight = page.WeightOf(i, i + 1);
      if (weight && weight != child->WeightOf(0, child->size())) {
        return Bad(child_id, "does not have the weight that its parent records");
      }
      RETURN_IF_ERROR(Subtree(child_id, *child, key, next));
    }
    return Status::Ok();
  }

  bool HasValue(const PageId& leaf, const Page::Entry& entry) {
    if (!entry.external) return true;
    if (entry.value.size() < ExternalValue::kMinEncodedBytes) return false;
    const ExternalValue external = ExternalValue::Decode(entry.value);
    const PageId id{leaf.collection, external.number};
    sum_ += id.Hash();
    std::string value;
    return id.number <= last_number_ && view_.Get(Family::kData, id.Key(), &value) &&
           external.head.size() + value.size() == external.size;
  }

  const engine::View& view_;
  const bool ordered_;
  uint64_t last_number_ = 0;
  uint64_t sum_ = 0;
};

}  // namespace

void CopyTrees(engine::Txn& txn, uint64_t from, uint64_t to, TreeKinds kinds) {
  for (const TreeKind kind : kinds) {
    if (txn.GetPage(RootOf(from, kind)) != nullptr) CopySubtree(txn, RootOf(from, kind), to);
  }
  // The copy has the same stale members or hidden rows, which only the sweep removes.
  for (const PageId& id : DetachedOf(txn, from)) {
    if (KindOf(id) != TreeKind::kScores && KindOf(id) != TreeKind::kFilters) continue;
    if (KindOf(id) == TreeKind::kScores) CopySubtree(txn, id, to);
    WritableTree(txn, to, KindOf(id)).Detach(id.number);
  }
}

Result<std::vector<uint64_t>> WalkTrees(const engine::View& view, uint64_t collection,
                                        TreeKinds kinds, const TreeVisitor& visitor) {
  for (const TreeKind kind : kinds) {
    const PageId root = RootOf(collection, kind);
    if (view.GetPage(root) != nullptr) RETURN_IF_ERROR(WalkSubtree(view, root, visitor));
  }
  std::vector<uint64_t> detached;
  for (const PageId& id : DetachedOf(view, collection)) {
    if (KindOf(id) != TreeKind::kScores && KindOf(id) != TreeKind::kFilters) continue;
    if (KindOf(id) == TreeKind::kScores) RETURN_IF_ERROR(WalkSubtree(view, id, visitor));
    detached.push_back(id.number);
  }
  return detached;
}

void DeleteTrees(engine::Txn& txn, uint64_t collection, TreeKinds kinds) {
  const std::string prefix = PrefixOf(collection), end = engine::PrefixEnd(prefix);
  WritableTree detached(txn, kDetachedId, TreeKind::kElements);
  const uint64_t first_rank = detached.Rank(prefix), end_rank = detached.Rank(end);
  for (uint64_t i = first_rank; i < end_rank; ++i) detached.TakeAt(first_rank, nullptr, nullptr);
  bool large = first_rank != end_rank;
  std::vector<TreeKind> present;
  for (const TreeKind kind : kinds) {
    const PageRef root = txn.GetPage(RootOf(collection, kind));
    if (root == nullptr) continue;
    present.push_back(kind);
    large |= root->level() > 1 || (!root->leaf() && root->size() > kMaxLeavesDeletedSingly);
  }
  if (large) return txn.DeleteDeadRange(Family::kData, prefix, end);
  for (const TreeKind kind : present) {
    WritableTree(txn, collection, kind).DeleteSubtree(RootOf(collection, kind).number);
  }
}

uint64_t CountDetached(const engine::View& view) {
  return Tree(view, kDetachedId, TreeKind::kElements).size();
}

// The queue of detached pages is the only state of the sweep. A branch is replaced in it by its
// children, and a leaf is deleted. Every page that is left thus stays reachable from the queue, and
// a call can stop after any page.
void SweepDetached(engine::Txn& txn, const VisitDetached& on_score) {
  WritableTree detached(txn, kDetachedId, TreeKind::kElements);
  if (detached.size() == 0) return;
  // Starts at a random collection, so that a busy one cannot starve the others.
  const std::string start =
      PrefixOf(DecodeId(detached.At(txn.random().Uniform(detached.size())).key()).collection);
  std::string key;
  for (uint64_t work = 0; work < kSweepRows && detached.size() > 0; ++work) {
    detached.TakeAt(detached.Rank(start) % detached.size(), &key, nullptr);
    const PageId id = DecodeId(key);
    if (KindOf(id) == TreeKind::kFilters) return WritableListTree::Sweep(txn, id.collection);
    const PageRef page = UnlessMissed([&] { return txn.GetPage(id); });
    if (page == nullptr && DryRun::active()) continue;
    CHECK_MSG(page != nullptr, "a detached page is missing");
    WritableTree tree(txn, id.collection, KindOf(id));
    work += page->bytes() / kSweepBytesPerRow;
    if (!page->leaf()) {
      work += page->size();
      DetachChildren(txn, id, *page);
      continue;
    }
    const bool scores = KindOf(id) == TreeKind::kScores;
    for (size_t i = 0; i < page->size(); ++i) {
      if (scores) on_score(id.collection, (*page)[i].key);
      if (scores || (*page)[i].external) work += 2;
    }
    tree.DeleteSubtree(id.number);
  }
}

void SweepOneScore(engine::Txn& txn, uint64_t collection, const VisitDetached& on_score) {
  WritableTree detached(txn, kDetachedId, TreeKind::kElements);
  for (;;) {
    const TreeCursor first = detached.LowerBound(PrefixOf(collection));
    if (!first.Valid() || DecodeId(first.key()).collection != collection) return;
    const PageId id = DecodeId(first.key());
    const PageRef page = txn.GetPage(id);
    CHECK_MSG(page != nullptr, "a detached page is missing");
    if (!page->leaf() || page->size() == 1) detached.Erase(id.Key());
    if (!page->leaf()) {
      DetachChildren(txn, id, *page);
      continue;
    }
    on_score(collection, (*page)[0].key);
    txn.EditPage(id, {page->size() == 1 ? PageEdit::kDelete : PageEdit::kSplice, 0, 1});
    return;
  }
}

// The walk adds up the hashes of the pages and external values that it reaches, and a scan does the
// same for all that are stored. A leaked page, or one with two parents, makes the sums differ, so
// no set of visited pages is needed.
Status CheckTrees(const engine::View& view, uint64_t collection, TreeKinds kinds, bool ordered) {
  TreeCheck check(view, ordered);
  for (const TreeKind kind : kinds) {
    const PageId root = RootOf(collection, kind);
    if (view.GetPage(root) != nullptr) RETURN_IF_ERROR(check.Run(root));
  }
  if (collection != kDetachedId) {
    for (const PageId& id : DetachedOf(view, collection)) {
      if (KindOf(id) != TreeKind::kFilters) RETURN_IF_ERROR(check.Run(id));
    }
  }
  const std::string prefix = PrefixOf(collection);
  uint64_t stored = 0;
  const auto it = view.NewIterator(Family::kData, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    if (it->key().size() != sizeof(PageId)) return Status::Corruption("a row that is not a page");
    stored += DecodeId(it->key()).Hash();
  }
  if (stored == check.sum()) return Status::Ok();
  return Status::Corruption("pages that are unreachable, or reachable twice");
}

}  // namespace metastore::types
