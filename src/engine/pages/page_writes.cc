#include "engine/pages/page_writes.h"

#include <utility>

#include "base/check.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxKeptChanges = 1 << 15;
constexpr size_t kMaxKeptBranchBytes = 8 << 10;
// A page whose edits are this many times its size stays decoded.
constexpr size_t kMaxReplayedShare = 4;

}  // namespace

bool PageWrites::Change::IsWrittenWhole() const {
  return creates() ||
         (decoded.page != nullptr && decoded.edit_bytes + edits.size() > 2 * size_t{page_bytes});
}

PageRef PageWrites::GetUnchanged(const PageId& id) {
  if (base_ != nullptr) return base_->GetPage(id);
  if (const Branch& branch = BranchSlot(id); branch.first == id) return branch.second;
  PageRef page = store_->cache().Get(id, PageCache::kLatest);
  if (page != nullptr) {
    if (!page->leaf() && page->bytes() <= kMaxKeptBranchBytes) BranchSlot(id) = {id, page};
    return page;
  }
  writer_->BeforeRead();
  return store_->Load(id, nullptr, PageCache::kLatest).page;
}

PageRef PageWrites::Get(const PageId& id) {
  const size_t* position = positions_.Find(id);
  if (position == nullptr) return GetUnchanged(id);
  Change& change = changes_[*position];
  if (change.decoded.page == nullptr && !change.deleted) Decode(&change);
  return change.decoded.page;
}

PageRef PageWrites::Peek(const PageId& id) {
  if (base_ != nullptr) return nullptr;
  const size_t* position = positions_.Find(id);
  if (position == nullptr) return store_->cache().Peek(id, PageCache::kLatest);
  return changes_[*position].decoded.page;
}

void PageWrites::Prefetch(std::span<const PageId> ids) {
  if (base_ != nullptr) return;
  for (const PageId& id : ids) positions_.Prefetch(id);
  // The cache keeps the slot address of a page that was taken for an edit.
  store_->cache().Prefetch(ids);
  for (const PageId& id : ids) {
    const size_t* position = positions_.Find(id);
    if (position == nullptr) continue;
    metastore::Prefetch(changes_[*position].decoded.page.get(), sizeof(Page));
  }
}

// Edits are only appended, so their length is enough to undo them. It is noted at the first edit of
// an existing Change under each save point. A new Change needs no Undo, because a rollback drops it
// whole.
PageWrites::Change& PageWrites::Touch(const PageId& id) {
  const size_t* position = positions_.Find(id);
  if (position == nullptr) {
    if (BranchSlot(id).first == id) BranchSlot(id) = {};
    positions_[id] = changes_.size();
    Change& added = changes_.emplace_back();
    added.id = id;
    return added;
  }
  Change& change = changes_[*position];
  changed_.Mark(*position);
  if (!save_points_.empty() && change.saved_for != save_points_.back().serial) {
    change.saved_for = save_points_.back().serial;
    undo_.push_back({*position, change.edits.size(), change.deleted});
  }
  return change;
}

size_t PageWrites::Edit(const PageId& id, const PageEdit& edit) {
  Change& change = Touch(id);
  CHECK(!change.deleted);  // page numbers are never reused
  if (edit.kind == PageEdit::kDelete) {
    change.deleted = true;
    change.decoded = {};
    return 0;
  }
  edit.AppendTo(&change.edits);
  if (change.decoded.page == nullptr) {
    Decode(&change);
  } else {
    CHECK(change.decoded.page->Apply(edit));
    decoded_bytes_ += edit.data.size();
  }
  return change.page_bytes = static_cast<uint32_t>(change.decoded.page->bytes());
}

void PageWrites::Decode(Change* change) {
  if (decoded_bytes_ > kMaxDecodedBytes) DropDecoded();
  if (change->creates()) {
    change->decoded = {std::make_shared<Page>()};
  } else if (base_ != nullptr) {
    if (const PageRef page = base_->GetPage(change->id))
      change->decoded = {std::make_shared<Page>(*page)};
  } else if (change->decoded = store_->cache().TakeForEdit(change->id); !change->decoded.page) {
    writer_->BeforeRead();
    change->decoded = store_->Read(change->id, nullptr);
  }
  CHECK_MSG(change->decoded.page != nullptr, "a page of a collection is missing");
  CHECK(change->decoded.page->ApplyAll(change->edits));
  decoded_.push_back(static_cast<size_t>(change - changes_.data()));
  decoded_bytes_ += change->decoded.page->memory_bytes();
}

void PageWrites::DropDecoded() {
  for (const size_t position : decoded_) {
    if (position >= changes_.size()) continue;  // rolled back
    Change& change = changes_[position];
    if (change.decoded.page != nullptr &&
        change.edits.size() < kMaxReplayedShare * change.decoded.page->bytes()) {
      change.decoded.page.reset();
      change.edits.shrink_to_fit();
    }
  }
  decoded_.clear();
  decoded_bytes_ = 0;
}

void PageWrites::DeleteRange(std::string_view from, std::string_view to) {
  branches_ = {};
  for (Change& change : changes_) {
    const InlineBytes key = change.id.InlineKey();
    if (key.view() < from || key.view() >= to) continue;
    change.deleted = true;
    change.decoded = {};
  }
}

void PageWrites::RollbackToSavePoint() {
  const SavePoint saved = save_points_.back();
  for (; undo_.size() > saved.undo; undo_.pop_back()) {
    Change& change = changes_[undo_.back().change];
    change.edits.resize(undo_.back().edit_bytes);
    change.edits.shrink_to_fit();
    change.deleted = undo_.back().deleted;
    change.decoded.page.reset();
  }
  for (; changes_.size() > saved.changes; changes_.pop_back()) positions_.Erase(changes_.back().id);
  PopSavePoint();
}

void PageWrites::Seal(uint64_t commit, std::vector<PageWrite>* out) {
  constexpr size_t kPrefetchDistance = 4;
  if (changes_.empty()) return;
  out->reserve(changes_.size());
  for (size_t i = 0; i < changes_.size(); ++i) {
    Change& change = changes_[i];
    if (i + kPrefetchDistance < changes_.size()) {
      metastore::Prefetch(changes_[i + kPrefetchDistance].decoded.page.get(), sizeof(Page));
    }
    if (change.deleted) {
      out->push_back({change.id, PageWrite::kDeleted, {}});
    } else if (change.IsWrittenWhole()) {
      // Only a created page can be missing here, and that needs no read.
      if (change.decoded.page == nullptr) Decode(&change);
      std::string().swap(change.edits);
      out->push_back({change.id, PageWrite::kWhole, {}});
      change.decoded.page->AppendTo(&out->back().bytes);
      change.decoded.edit_bytes = 0;
    } else {
      change.decoded.edit_bytes += static_cast<uint32_t>(change.edits.size()) + kOperandBytes;
      out->push_back({change.id, PageWrite::kEdits, std::move(change.edits)});
    }
    store_->cache().Publish(change.id, std::move(change.decoded), commit);
  }
  Clear();
}

void PageWrites::Clear() {
  changes_.clear();
  if (changes_.capacity() > kMaxKeptChanges) {
    changes_.shrink_to_fit();
    undo_.shrink_to_fit();
  }
  positions_.Clear();
  changed_.Clear();
  decoded_.clear();
  decoded_bytes_ = 0;
}

}  // namespace metastore::engine
