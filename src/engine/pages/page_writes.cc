#include "engine/pages/page_writes.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "base/check.h"

namespace metastore::engine {
namespace {

constexpr size_t kMaxKeptChanges = 1 << 15;

}  // namespace

bool PageWrites::Change::IsWrittenWhole() const {
  return creates() ||
         (decoded.page != nullptr && decoded.edit_bytes + edits.size() > 2 * size_t{page_bytes});
}

PageRef PageWrites::Get(const PageId& id) {
  const size_t* position = positions_.Find(id);
  if (position == nullptr) return store_->Get(id, nullptr, PageCache::kLatest);
  Change& change = changes_[*position];
  if (change.decoded.page == nullptr && !change.deleted) Decode(&change);
  return change.decoded.page;
}

PageRef PageWrites::Peek(const PageId& id) {
  const size_t* position = positions_.Find(id);
  if (position == nullptr) return store_->cache().Peek(id, PageCache::kLatest);
  return changes_[*position].decoded.page;
}

void PageWrites::Prefetch(std::span<const PageId> ids) {
  for (const PageId& id : ids) positions_.Prefetch(id);
  // The cache keeps the slot address of a page that was taken for an edit.
  store_->cache().Prefetch(ids);
  for (const PageId& id : ids) {
    const size_t* position = positions_.Find(id);
    if (position == nullptr) continue;
    metastore::Prefetch(changes_[*position].decoded.page.get(), sizeof(Page));
  }
}

PageWrites::Change& PageWrites::Touch(const PageId& id) {
  const size_t* position = positions_.Find(id);
  if (position == nullptr) {
    positions_[id] = changes_.size();
    return changes_.emplace_back(Change{id});
  }
  Change& change = changes_[*position];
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
  }
  return change.page_bytes = static_cast<uint32_t>(change.decoded.page->bytes());
}

void PageWrites::Decode(Change* change) {
  if (decoded_bytes_ > kMaxDecodedBytes) DropDecoded();
  change->decoded =
      change->creates() ? StoredPage{std::make_shared<Page>()} : store_->TakeForEdit(change->id);
  CHECK_MSG(change->decoded.page != nullptr, "a page of a collection is missing");
  CHECK(change->decoded.page->ApplyAll(change->edits));
  decoded_.push_back(static_cast<size_t>(change - changes_.data()));
  decoded_bytes_ += change->decoded.page->memory_bytes();
}

void PageWrites::DropDecoded() {
  for (const size_t position : decoded_) {
    if (position >= changes_.size()) continue;  // rolled back
    Change& change = changes_[position];
    if (change.decoded.page != nullptr && 2 * change.edits.size() < change.decoded.page->bytes()) {
      change.decoded.page.reset();
    }
  }
  decoded_.clear();
  decoded_bytes_ = 0;
}

void PageWrites::DeleteRange(std::string_view from, std::string_view to) {
  for (Change& change : changes_) {
    const std::string key = change.id.Key();
    if (key < from || key >= to) continue;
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

void PageWrites::AddTo(rocksdb::WriteBatch* batch) {
  // In key order, so that consecutive insertions share their path through the memtable.
  std::vector<std::tuple<uint64_t, uint64_t, Change*>> order;
  order.reserve(changes_.size());
  for (Change& change : changes_)
    order.emplace_back(change.id.collection, change.id.number, &change);
  std::sort(order.begin(), order.end());
  std::string key, encoded;
  for (const auto& [collection, number, change] : order) {
    key.clear();
    PutBig64(&key, collection);
    PutBig64(&key, number);
    if (change->deleted) {
      CHECK_OK(batch->Delete(store_->family(), key));
    } else if (change->IsWrittenWhole()) {
      encoded.clear();
      Get(change->id)->AppendTo(&encoded);
      CHECK_OK(batch->Put(store_->family(), key, encoded));
    } else {
      CHECK_OK(batch->Merge(store_->family(), key, change->edits));
    }
  }
}

void PageWrites::Publish(uint64_t commit) {
  if (changes_.empty()) return;
  for (size_t i = 0; i < changes_.size(); ++i) {
    Change& change = changes_[i];
    if (i + 4 < changes_.size()) __builtin_prefetch(changes_[i + 4].decoded.page.get());
    const size_t edit_bytes = change.decoded.edit_bytes + change.edits.size() + kOperandBytes;
    change.decoded.edit_bytes = change.IsWrittenWhole() ? 0 : static_cast<uint32_t>(edit_bytes);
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
  decoded_.clear();
  decoded_bytes_ = 0;
}

}  // namespace metastore::engine
