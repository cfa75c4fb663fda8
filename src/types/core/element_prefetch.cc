#include "types/core/element_prefetch.h"

#include <algorithm>
#include <bit>
#include <charconv>
#include <span>
#include <utility>

#include "base/coding.h"
#include "types/core/elements.h"
#include "types/core/keyspace.h"
#include "types/core/module_type.h"
#include "types/core/sorted_set_rows.h"
#include "types/tree/tree.h"

namespace metastore::types {
namespace {

void PrefetchModuleValue(const engine::View& view, const ModuleType& type, std::string_view payload,
                         const std::vector<ElementPrefetch::Element>& elements) {
  std::array<std::string_view, ElementPrefetch::kGroupElements> names;
  std::ranges::transform(elements, names.begin(), &ElementPrefetch::Element::name);
  const CollectionHeader header = CollectionHeader::Take(&payload);
  type.Prefetch(view, header, payload, std::span(names).first(elements.size()),
                std::ranges::any_of(elements, &ElementPrefetch::Element::for_write));
}

}  // namespace

void ElementPrefetch::PrefetchGroup(const engine::View& view) {
  for (size_t i = 0; i < kGroupElements && !pending_.empty(); ++i, pending_.pop_front()) {
    const Element& element = pending_.front();
    const auto collection = std::ranges::find_if(collections_, [&](const auto& elements) {
      return elements.empty() ||
             (elements[0].key == element.key && elements[0].prefix == element.prefix);
    });
    if (collection != collections_.end()) collection->push_back(element);
  }
  for (std::vector<Element>& elements : collections_) {
    if (elements.size() >= kMinElements) Prefetch(view, elements);
    elements.clear();
  }
}

void ElementPrefetch::Prefetch(const engine::View& view, const std::vector<Element>& elements) {
  meta_key_.clear();
  AppendMetaKey(elements[0].prefix, elements[0].key, &meta_key_);
  std::string record;
  if (!view.PeekRecord(meta_key_, &record)) return;
  std::string_view payload = record;
  const Header header = Record::TakeHeader(&payload);
  if (header.type == Type::kString) return;
  const uint64_t id = Record::CollectionId(header, payload);
  if (id == 0 || Record::Layout(payload) != kPaged) return;
  if (header.type >= kFirstModuleType) {
    return PrefetchModuleValue(view, ModuleTypeOf(header.type), payload, elements);
  }

  const size_t count = elements.size();
  for (size_t i = 0; i < count; ++i) {
    searches_[i].key.clear();
    AppendElementKey(elements[i].name, &searches_[i].key);
  }
  FindLeaves(view, RootOf(id, TreeKind::kElements), count);
  if (header.type == Type::kZset) {
    FindLeaves(view, RootOf(id, TreeKind::kScores), SearchByScore(elements));
  }
  for (Search& search : std::span(searches_).first(count)) search.leaf.reset();
}

void ElementPrefetch::FindLeaves(const engine::View& view, const engine::PageId& root_id,
                                 size_t count) {
  const engine::PageRef root = count == 0 ? nullptr : view.PeekPage(root_id);
  // A tree of two levels is small enough to stay in the processor's cache.
  if (root == nullptr || root->level() < 2) return;
  leaf_ids_.clear();
  for (const Search& search : std::span(searches_).first(count)) {
    engine::PageRef held;
    engine::PageId id = root_id;
    for (const engine::Page* page = root.get(); page != nullptr && !page->leaf();) {
      id.number = page->ChildNumber(page->ChildFor(search.key));
      if (page->level() == 1) break;
      held = view.PeekPage(id);
      page = held.get();
    }
    leaf_ids_.push_back(id);
  }
  view.PrefetchPages(leaf_ids_);
  for (size_t i = 0; i < count; ++i) {
    Search& search = searches_[i];
    search.leaf = view.PeekPage(leaf_ids_[i]);
    if (search.leaf != nullptr) search.leaf->PrefetchEntry(search.key);
  }
}

size_t ElementPrefetch::SearchByScore(const std::vector<Element>& elements) {
  size_t count = 0;
  for (size_t i = 0; i < elements.size(); ++i) {
    const Element& element = elements[i];
    const engine::PageRef leaf = std::move(searches_[i].leaf);
    if (!element.in_score_order || leaf == nullptr || !leaf->leaf()) continue;
    const size_t index = leaf->LowerBound(searches_[i].key);
    double score = 0;
    if (leaf->HasKey(index, searches_[i].key) && (*leaf)[index].value.size() == kScoreBytes) {
      score = std::bit_cast<double>(ReadBig64((*leaf)[index].value.data()));
    } else if (std::from_chars(element.score.begin(), element.score.end(), score).ec !=
               std::errc()) {
      continue;
    }
    std::string& place = searches_[count++].key;
    place.clear();
    PutBig64(&place, OrderOf(score));
    place.append(element.name);
  }
  return count;
}

}  // namespace metastore::types
