#include "engine/pages/leaf_search.h"

#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/page_patch.h"

namespace metastore::engine {

bool LeafSearch::Decode(std::string_view encoded) {
  PageEdit edit{PageEdit::kCreate};
  return edit.ParsePage(encoded) && Apply(edit);
}

bool LeafSearch::ApplyAll(std::string_view edits) {
  for (PageEdit edit{}; !edits.empty();) {
    if (!edit.TakeFrom(&edits) || !Apply(edit)) return false;
  }
  return true;
}

bool LeafSearch::Apply(const PageEdit& edit) {
  switch (edit.kind) {
    case PageEdit::kCreate:
      return edit.index == 0 && Splice(0, size_, edit.data);
    case PageEdit::kSplice:
      return Splice(edit.index, edit.amount, edit.data);
    case PageEdit::kSetValue:
      if (!match_ || edit.index != match_index_) return edit.index < size_;
      match_ = {key_, edit.data, edit.amount != 0};
      return edit.amount < kFirstPatchAmount;
    default:
      return edit.kind == PageEdit::kAllocate;
  }
}

bool LeafSearch::Splice(uint64_t index, uint64_t removed, std::string_view entries) {
  if (index > size_ || removed > size_ - index) return false;
  if (match_index_ >= index && match_index_ < index + removed) match_.reset();
  const bool shifts = match_ && match_index_ >= index;
  uint64_t added = 0;
  for (Page::Entry entry; !entries.empty(); ++added) {
    if (!entry.TakeFrom(&entries)) return false;
    // Neighbours have a common prefix, so the last byte tells most of them apart.
    if (entry.key.size() != key_.size() || (!key_.empty() && entry.key.back() != key_.back()) ||
        entry.key != key_) {
      continue;
    }
    if (match_) return false;
    match_ = entry;
    match_index_ = index + added;
  }
  if (shifts) match_index_ += added - removed;
  size_ += added - removed;
  return true;
}

std::shared_ptr<Page> LeafSearch::Excerpt() const {
  std::string entry;
  if (match_) match_->AppendTo(&entry);
  auto page = std::make_shared<Page>();
  CHECK(page->Apply({PageEdit::kCreate, 0, 0, entry}));
  return page;
}

}  // namespace metastore::engine
