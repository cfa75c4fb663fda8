// LeafSearch: finds one key in the stored bytes of a leaf and its edits (engine/core/page.h),
// without decoding the page. Edits name entries by index, so it follows the index of the match.
//
// It gives up on a branch, a repeated key, a patch of the match and damaged bytes. The caller then
// decodes the page, which also reports the damage.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>

#include "engine/core/page.h"

namespace metastore::engine {

class LeafSearch {
 public:
  // The key and all searched bytes must outlive the object.
  explicit LeafSearch(std::string_view key) : key_(key) {}

  // Like the methods of Page. They return false if the search gives up.
  [[nodiscard]] bool Decode(std::string_view encoded);
  [[nodiscard]] bool ApplyAll(std::string_view edits);

  // A leaf that holds only the key's entry, or nothing if there is none.
  std::shared_ptr<Page> Excerpt() const;

 private:
  bool Apply(const PageEdit& edit);
  bool Splice(uint64_t index, uint64_t removed, std::string_view entries);

  const std::string_view key_;
  uint64_t size_ = 0;  // of the page, in entries
  std::optional<Page::Entry> match_;
  uint64_t match_index_ = 0;
};

}  // namespace metastore::engine
