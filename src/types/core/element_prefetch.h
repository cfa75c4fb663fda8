// ElementPrefetch: loads into the processor's cache the pages that a pipeline of commands is about
// to search. A search of a large collection waits for memory three or four times in a row; done
// for many elements at once, these waits overlap. It never reads a page from disk, counts as no
// work and changes no result.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "engine/core/page.h"
#include "engine/core/view.h"

namespace metastore::types {

class ElementPrefetch {
 public:
  // Elements at a time. With many more, the first would leave the processor's cache before use.
  static constexpr size_t kGroupElements = 24;
  // Further collections of a group, and longer names, are ignored.
  static constexpr size_t kMaxCollections = 4;
  static constexpr size_t kMaxNameBytes = 256;
  // Fewer elements of a collection do not pay for reading its record a second time.
  static constexpr size_t kMinElements = 4;

  // The bytes must live until its position is reached, or until Clear.
  struct Element {
    size_t position = 0;  // of its command in the pipeline
    uint8_t prefix = 0;   // of the database
    std::string_view key, name;
    bool for_write = false;
    // Of a sorted set: the member's row in score order is needed too. `score` is the text of the
    // score that a new member would get.
    bool in_score_order = false;
    std::string_view score = {};
  };

  // In the order of positions.
  void Add(const Element& element) {
    if (element.name.size() <= kMaxNameBytes) pending_.push_back(element);
  }
  // The command at this position runs next.
  void Reach(const engine::View& view, size_t position) {
    if (!pending_.empty() && pending_.front().position <= position) PrefetchGroup(view);
  }
  void Clear() { pending_.clear(); }

 private:
  struct Search {
    std::string key;
    engine::PageRef leaf;
  };

  void PrefetchGroup(const engine::View& view);
  // The elements belong to one collection.
  void Prefetch(const engine::View& view, const std::vector<Element>& elements);
  // Sets the leaves of the first `count` searches, where the pages are in memory.
  void FindLeaves(const engine::View& view, const engine::PageId& root_id, size_t count);
  // Replaces the searches by name with those by score, and returns their number.
  size_t SearchByScore(const std::vector<Element>& elements);

  std::deque<Element> pending_;
  // Kept for their capacity.
  std::array<std::vector<Element>, kMaxCollections> collections_;
  std::string meta_key_;
  std::array<Search, kGroupElements> searches_;
  std::vector<engine::PageId> leaf_ids_;
};

}  // namespace metastore::types
