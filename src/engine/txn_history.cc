#include "engine/txn_history.h"

#include <algorithm>
#include <atomic>
#include <utility>

#include "base/check.h"
#include "engine/core/system_keys.h"
#include "engine/txn_impl.h"

namespace metastore::engine {
namespace {

constexpr size_t kVersionOverheadBytes = 128;

std::atomic<uint64_t> history_bytes{0};

// Null if the key was first changed after that generation.
template <class Version>
const Version* VersionAt(const std::vector<Version>& versions, uint32_t generation) {
  const auto later = std::ranges::upper_bound(versions, generation, {}, &Version::generation);
  return later == versions.begin() ? nullptr : &*std::prev(later);
}

}  // namespace

class TxnHistory::Reader final : public View {
 public:
  Reader(std::shared_ptr<const TxnHistory> history, std::unique_ptr<View> base, const View& txn)
      : history_(std::move(history)),
        generation_(history_->generation_),
        base_(std::move(base)),
        databases_(txn.databases()) {
    SetTime({txn.now_ms(), txn.expiry_offset_ms()}, txn.now_ms());
  }

  bool Get(Family family, std::string_view key, std::string* value) const override {
    const std::optional<bool> exists = FindRow(family, key, value);
    return exists ? *exists : base_->Get(family, key, value);
  }
  PinnedBytes Pin(Family family, std::string_view key) const override {
    return FindRow(family, key, nullptr) ? View::Pin(family, key) : base_->Pin(family, key);
  }
  PageRef GetPage(const PageId& id) const override {
    const std::optional<PageRef> changed = FindPage(id);
    return changed ? *changed : base_->GetPage(id);
  }
  std::unique_ptr<Iterator> NewIterator(Family family, std::string_view lower,
                                        std::string_view upper) const override {
    std::unique_ptr<Iterator> below = base_->NewIterator(family, lower, upper);
    auto changes = std::make_unique<Overlay>();
    const MutexLock lock(history_->mutex_);
    const Rows& rows = history_->rows_[static_cast<size_t>(family)];
    for (auto row = rows.lower_bound(lower);
         row != rows.end() && (upper.empty() || row->first < upper); ++row) {
      if (const RowVersion* version = VersionAt(row->second, generation_)) {
        changes->Set(row->first, std::optional(version->value));
      }
    }
    return LayOver(std::move(below), std::move(changes), lower, upper);
  }
  uint64_t skipped_rows() const override { return base_->skipped_rows(); }
  const DatabaseMap& databases() const override { return databases_; }
  KeyCounts Counts(uint8_t prefix) const override {
    std::string value;
    if (!FindRow(Family::kSystem, CountsKey(prefix), &value)) return base_->Counts(prefix);
    return DecodeCounts(value).value_or(KeyCounts());
  }

 private:
  // Whether the row exists; nothing if the Txn had not written it. `value` may be null.
  std::optional<bool> FindRow(Family family, std::string_view key, std::string* value) const {
    const MutexLock lock(history_->mutex_);
    const Rows& rows = history_->rows_[static_cast<size_t>(family)];
    const auto row = rows.find(key);
    const RowVersion* version = row == rows.end() ? nullptr : VersionAt(row->second, generation_);
    if (version == nullptr) return std::nullopt;
    if (version->value && value != nullptr) *value = *version->value;
    return version->value.has_value();
  }

  // Nothing if the Txn had not edited the page.
  std::optional<PageRef> FindPage(const PageId& id) const {
    auto& [recent_id, recent] = recent_pages_[id.Hash() % recent_pages_.size()];
    if (recent_id == id) return recent;
    std::string edits;
    {
      const MutexLock lock(history_->mutex_);
      const auto page = history_->pages_.find(id.InlineKey().view());
      if (page == history_->pages_.end()) return std::nullopt;
      const PageVersion* version = VersionAt(page->second.versions, generation_);
      if (version == nullptr) return std::nullopt;
      if (version->deleted) return PageRef();
      edits.assign(page->second.edits, 0, version->edit_bytes);
    }
    const bool creates = !edits.empty() && edits[0] == PageEdit::kCreate;
    const PageRef before = creates ? std::make_shared<Page>() : base_->GetPage(id);
    CHECK_MSG(before != nullptr, "a page of a collection is missing");
    const auto page = std::make_shared<Page>(*before);
    CHECK(page->ApplyAll(edits));
    recent_id = id;
    return recent = page;
  }

  const std::shared_ptr<const TxnHistory> history_;
  const uint32_t generation_;
  const std::unique_ptr<View> base_;
  const DatabaseMap databases_;
  mutable std::array<std::pair<PageId, PageRef>, 8> recent_pages_;
};

TxnHistory::~TxnHistory() { history_bytes -= bytes_; }

uint64_t TxnHistory::TotalBytes() { return history_bytes.load(std::memory_order_relaxed); }

void TxnHistory::Count(size_t bytes) {
  bytes_ += kVersionOverheadBytes + bytes;
  history_bytes += kVersionOverheadBytes + bytes;
}

void TxnHistory::AddRow(Family family, std::string_view key,
                        const std::optional<std::string>& value) {
  Count(key.size() + (value ? value->size() : 0));
  const MutexLock lock(mutex_);
  rows_[static_cast<size_t>(family)][std::string(key)].push_back({generation_, value});
}

void TxnHistory::AddPage(const PageId& id, std::string_view edits, bool deleted) {
  const MutexLock lock(mutex_);
  ChangedPage& page = pages_[id.Key()];
  Count(edits.size() - page.edits.size());
  page.edits.append(edits.substr(page.edits.size()));
  page.versions.push_back({generation_, deleted, edits.size()});
}

std::unique_ptr<View> TxnHistory::NewView(const std::shared_ptr<TxnHistory>& history,
                                          std::unique_ptr<View> base, const View& txn) {
  auto view = std::make_unique<Reader>(history, std::move(base), txn);
  ++history->generation_;
  return view;
}

}  // namespace metastore::engine
