#include "engine/txn_impl.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <span>

#include "base/charged_bytes.h"
#include "base/check.h"
#include "base/memory_budget.h"
#include "engine/core/released_versions.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "engine/reads/dry_runner.h"
#include "engine/rocks.h"

namespace metastore::engine {
namespace {

// Of what is remembered of Family::kSystem: records, and bytes of each with its key.
constexpr size_t kMaxKeptSystemRecords = 1000;
constexpr size_t kMaxKeptSystemBytes = 1 << 10;
constexpr size_t kMaxKeptRowBytes = 16 << 10;
// The record of a large collection is much smaller.
constexpr size_t kMaxPeekedBytes = 1 << 10;

// The database below, with what the overlay says about the same keys laid over it. Both stand at
// or beyond the place in the direction of the last move; a turn seeks anew from the place.
class TxnIterator final : public Iterator {
 public:
  TxnIterator(std::unique_ptr<Iterator> base, const Overlay* overlay, std::string_view lower,
              std::string_view upper, ReadMeter* skips)
      : base_(std::move(base)),
        overlay_(overlay),
        order_(overlay->Sorted()),
        lower_(lower),
        upper_(upper),
        skips_(skips) {}
  // Keeps the overlay alive.
  void Own(std::unique_ptr<Overlay> overlay) { owned_ = std::move(overlay); }

  bool Valid() const override { return place_ != Place::kNone; }
  void Seek(std::string_view key) override {
    if (key < lower_) key = lower_;
    forward_ = true;
    base_->Seek(key);
    auto at = order_.lower_bound(key);
    Gather(at == order_.end() ? nullptr : &overlay_->writes()[*at]);
    next_ = at;
    Settle();
  }
  void SeekForPrev(std::string_view key) override {
    forward_ = false;
    base_->SeekForPrev(key);
    auto at = upper_.empty() || key < upper_ ? order_.upper_bound(key) : order_.lower_bound(upper_);
    StepBack(&at);
    Settle();
  }
  void Next() override { Move(true); }
  void Prev() override { Move(false); }
  std::string_view key() const override {
    return place_ == Place::kBase ? base_->key() : gathered_->key;
  }
  std::string_view value() const override {
    return place_ == Place::kBase ? base_->value() : std::string_view(*gathered_->value);
  }

 private:
  enum class Place : uint8_t { kNone, kBase, kOverlay, kBoth };

  void Move(bool forward) {
    CHECK(Valid());
    if (forward != forward_) {
      const std::string here(key());
      forward ? Seek(here) : SeekForPrev(here);
    }
    if (place_ != Place::kOverlay) StepBase();
    if (place_ != Place::kBase) StepGathered();
    Settle();
  }
  void StepBase() { forward_ ? base_->Next() : base_->Prev(); }
  void StepGathered() {
    if (forward_) {
      ++next_;
      Gather(next_ == order_.end() ? nullptr : &overlay_->writes()[*next_]);
    } else {
      StepBack(&next_);
    }
  }
  // To the write before *at.
  void StepBack(Overlay::Order::const_iterator* at) {
    if (*at == order_.begin()) {
      gathered_ = nullptr;
      return;
    }
    next_ = std::prev(*at);
    Gather(&overlay_->writes()[*next_]);
  }
  void Gather(const Overlay::Write* write) {
    const bool within =
        write != nullptr && write->key >= lower_ && (upper_.empty() || write->key < upper_);
    gathered_ = within ? write : nullptr;
  }

  // Finds the nearer of the two and walks over keys that the overlay deleted.
  void Settle() {
    for (;;) {
      if (gathered_ == nullptr) {
        place_ = base_->Valid() ? Place::kBase : Place::kNone;
        return;
      }
      int order = base_->Valid() ? gathered_->key.compare(base_->key()) : -1;
      if (!forward_ && base_->Valid()) order = -order;
      if (order > 0) {
        place_ = Place::kBase;
        return;
      }
      if (gathered_->value) {
        place_ = order == 0 ? Place::kBoth : Place::kOverlay;
        return;
      }
      if (overlay_->IsRecent(*gathered_)) skips_->Skip(1);
      if (order == 0) StepBase();
      StepGathered();
    }
  }

  std::unique_ptr<Iterator> base_;
  std::unique_ptr<Overlay> owned_;
  const Overlay* overlay_;
  const Overlay::Order& order_;
  Overlay::Order::const_iterator next_;
  const Overlay::Write* gathered_ = nullptr;  // at next_, where that is within the bounds
  std::string lower_, upper_;
  ReadMeter* const skips_;
  bool forward_ = true;
  Place place_ = Place::kNone;
};

}  // namespace

// Without a save point in the overlay, no skipped row is counted.
std::unique_ptr<Iterator> LayOver(std::unique_ptr<Iterator> below, std::unique_ptr<Overlay> changes,
                                  std::string_view lower, std::string_view upper) {
  if (changes->empty()) return below;
  auto both = std::make_unique<TxnIterator>(std::move(below), changes.get(), lower, upper, nullptr);
  both->Own(std::move(changes));
  return both;
}

void TxnImpl::Attach(const Database* database) {
  CHECK(empty());
  database_ = database;
  if (base_ == nullptr) pages_.Attach(&database->pages());
  const std::string path = base_ == nullptr ? database->path() : "";
  last_row_key_.clear();
  system_.Clear();
  now_ms_ = 0;
  databases_ = DatabaseMap();
  counts_ = {};
  std::string value;
  if (Get(Family::kSystem, kDatabasesKey, &value)) {
    std::optional<DatabaseMap> map = DecodeDatabases(value);
    CHECK_MSG(map.has_value(), "the database map in " + path + " is damaged");
    databases_ = *map;
  }
  if (Get(Family::kSystem, kAppliedKey, &value)) {
    std::optional<Applied> applied = DecodeApplied(value);
    CHECK_MSG(applied.has_value(), "the applied index in " + path + " is damaged");
    now_ms_ = applied->now_ms;
  }
  expiry_offset_ms_ = ReadEntrySettings(*this).expiry_offset_ms;
  last_revision_ = committed_revision_ = ReadRevision(*this, kRevisionKey);
  LoadBorrowedVersions();
  std::unique_ptr<Iterator> it =
      base_ != nullptr
          ? base_->NewIterator(Family::kSystem, kCountsPrefix, PrefixEnd(kCountsPrefix))
          : database->NewIterator(nullptr, Family::kSystem, kCountsPrefix,
                                  PrefixEnd(kCountsPrefix));
  for (it->Seek(kCountsPrefix); it->Valid(); it->Next()) {
    std::optional<KeyCounts> counts = DecodeCounts(it->value());
    CHECK_MSG(counts.has_value() && it->key().size() == 2,
              "a key count in " + path + " is damaged");
    counts_[static_cast<uint8_t>(it->key()[1])] = *counts;
    if (base_ == nullptr) database->has_counts(static_cast<uint8_t>(it->key()[1])) = true;
  }
}

bool TxnImpl::Get(Family family, std::string_view key, std::string* value) const {
  WorkWatch::Read(key);
  MarkRead(family, key);
  const bool found = Find(family, key, value);
  meter_.Lookup(found ? value->size() : 0);
  return found;
}

PageRef TxnImpl::GetPage(const PageId& id) const {
  WorkWatch::Read(id.Hash());
  meter_.Move(0);
  return MarkRead(id, pages_.Get(id));
}

bool TxnImpl::Find(Family family, std::string_view key, std::string* value) const {
  if (const Overlay::Write* write = overlay(family).Find(key)) {
    if (!write->value) return false;
    *value = *write->value;
    return true;
  }
  if (base_ != nullptr) return base_->Get(family, key, value);
  if (family == Family::kSystem) return FindSystem(key, value);
  if (RecordCache::Keeps(family)) {
    const RecordCache::Answer answer =
        database_->records().Find(family, key, RecordCache::kNow, value);
    if (answer != RecordCache::Answer::kUnknown) return answer == RecordCache::Answer::kFound;
  }
  if (family == Family::kData && key == last_row_key_ && !key.empty()) {
    *value = last_row_;
    return true;
  }
  writer_->BeforeRead();
  if (!database_->Get(read_options_, family, key, value)) return false;
  if (family == Family::kData && value->size() <= kMaxKeptRowBytes) {
    last_row_key_ = key;
    last_row_ = *value;
  }
  return true;
}

bool TxnImpl::FindSystem(std::string_view key, std::string* value) const {
  if (const Overlay::Write* read = system_.Find(key)) {
    if (read->value) *value = *read->value;
    return read->value.has_value();
  }
  writer_->BeforeRead();
  const bool found = database_->Get(read_options_, Family::kSystem, key, value);
  if (system_.writes().size() >= kMaxKeptSystemRecords) system_.Clear();
  KeepSystem(key, found ? std::optional(*value) : std::nullopt);
  return found;
}

void TxnImpl::KeepSystem(std::string_view key, std::optional<std::string> value) const {
  if (key.size() + (value ? value->size() : 0) <= kMaxKeptSystemBytes) {
    system_.Set(key, std::move(value));
  } else if (system_.Find(key) != nullptr) {
    system_.Clear();
  }
}

std::unique_ptr<Iterator> TxnImpl::NewIterator(Family family, std::string_view lower,
                                               std::string_view upper) const {
  WorkWatch::Read(lower);
  if (base_ == nullptr) writer_->BeforeRead();
  std::unique_ptr<Iterator> it = base_ != nullptr
                                     ? base_->NewIterator(family, lower, upper)
                                     : database_->NewIterator(nullptr, family, lower, upper);
  if (!overlay(family).empty()) {
    it = std::make_unique<TxnIterator>(std::move(it), &overlay(family), lower, upper, &meter_);
  }
  return std::make_unique<MeteredIterator>(std::move(it), in_save_point() ? &meter_ : &unused_);
}

// A search is charged for the row that it finds, and not for the steps of its iterator.
template <class Seek>
bool TxnImpl::Search(Family family, std::string_view lower, std::string_view upper, Seek seek,
                     std::string* key, std::string* value) {
  const bool found = [&] {
    const NodeLocalWork uncharged;
    const std::unique_ptr<Iterator> it = NewIterator(family, lower, upper);
    seek(*it);
    if (it->Valid()) *key = it->key(), *value = it->value();
    return it->Valid();
  }();
  if (in_save_point()) meter_.Search(found ? key->size() : 0, found ? value->size() : 0);
  return found;
}

bool TxnImpl::SeekFirst(Family family, std::string_view from, std::string_view begin,
                        size_t prefix_bytes, std::string* key, std::string* value) {
  const std::string_view prefix = from.substr(0, prefix_bytes);
  const auto seek = [&](Iterator& it) { it.Seek(std::max(from, begin)); };
  return Search(family, prefix, PrefixEnd(prefix), seek, key, value);
}

bool TxnImpl::SeekLast(Family family, std::string_view prefix, std::string_view end,
                       std::string* key, std::string* value) {
  const std::string behind = PrefixEnd(prefix);
  const auto seek = [&](Iterator& it) { it.SeekForPrev(behind); };
  return Search(family, prefix, std::min(std::string_view(behind), end), seek, key, value);
}

void TxnImpl::Put(Family family, std::string_view key, std::string value) {
  meter_.Move(value.size());
  digest_.Put(family, key, value);
  const uint64_t weight_before = weight_.bytes();
  weight_.Put(family, key, value.size());
  MemoryBudget::Write(weight_before, weight_.bytes(),
                      value.size() < EntryWeight::kLargeBytes ? key : std::string_view());
  bytes_ += overlay(family).Set(key, std::move(value));
}

void TxnImpl::Delete(Family family, std::string_view key) {
  digest_.Delete(family, key);
  const uint64_t weight_before = weight_.bytes();
  weight_.Delete(family, key);
  MemoryBudget::Write(weight_before, weight_.bytes(), key);
  bytes_ += overlay(family).Set(key, std::nullopt);
}

size_t TxnImpl::StoreEdit(const PageId& id, const PageEdit& edit) {
  constexpr size_t kEditHeaderBytes = 4;
  constexpr size_t kChangedPageBytes = 48;  // its key and header in the batch and the memtable
  const size_t pages_before = pages_.size();
  const size_t page_bytes = pages_.Edit(id, edit);
  const size_t bytes =
      kEditHeaderBytes + edit.data.size() + kChangedPageBytes * (pages_.size() - pages_before);
  bytes_ += static_cast<int64_t>(bytes);
  edit_bytes_ += bytes;
  return page_bytes;
}

void TxnImpl::DeleteDeadRange(Family family, std::string_view from, std::string_view to) {
  CHECK_LT(from, to);
  CHECK(!in_save_point());
  // Ranges stand at the front of the batch: what was gathered before must not outlive them.
  if (!overlay(family).empty()) {
    const Overlay::Order& order = overlay(family).Sorted();
    std::vector<std::string_view> dead;
    for (auto it = order.lower_bound(from); it != order.end(); ++it) {
      const Overlay::Write& write = overlay(family).writes()[*it];
      if (write.key >= to) break;
      if (write.value) dead.push_back(write.key);
    }
    for (std::string_view key : dead) bytes_ += overlay(family).Set(key, std::nullopt);
  }
  if (family == Family::kData) pages_.DeleteRange(from, to);
  digest_.DeleteRange(family, from, to);
  dead_ranges_.push_back({family, std::string(from), std::string(to)});
  bytes_ += static_cast<int64_t>(from.size() + to.size() + charged_bytes::kDeadRange);
}

void TxnImpl::SaveRows() {
  for (Overlay& overlay : overlays_) overlay.KeepReplaced();
  pages_.SetSavePoint();
  if (saved_rows_.empty()) replaced_counts_.clear();
  saved_rows_.push_back(
      {bytes_, databases_, databases_changed_, any_counts_changed_, replaced_counts_.size()});
}

void TxnImpl::RollBackRows() {
  const SavedRows& saved = saved_rows_.back();
  for (Overlay& overlay : overlays_) overlay.RollBack();
  pages_.RollbackToSavePoint();
  bytes_ = saved.bytes;
  databases_ = saved.databases;
  databases_changed_ = saved.databases_changed;
  for (; replaced_counts_.size() > saved.replaced_counts; replaced_counts_.pop_back()) {
    const ReplacedCounts& replaced = replaced_counts_.back();
    counts_[replaced.prefix] = replaced.counts;
    counts_changed_[replaced.prefix] = replaced.changed;
  }
  any_counts_changed_ = saved.any_counts_changed;
  saved_rows_.pop_back();
}

void TxnImpl::KeepRows() {
  for (Overlay& overlay : overlays_) overlay.ForgetReplaced();
  pages_.PopSavePoint();
  saved_rows_.pop_back();
}

void TxnImpl::SetDatabases(const DatabaseMap& map) {
  databases_ = map;
  databases_changed_ = true;
}

void TxnImpl::SetCounts(uint8_t prefix, KeyCounts counts) {
  if (in_save_point() &&
      std::ranges::none_of(
          std::span(replaced_counts_).subspan(saved_rows_.back().replaced_counts),
          [&](const ReplacedCounts& replaced) { return replaced.prefix == prefix; })) {
    replaced_counts_.push_back({prefix, counts_[prefix], counts_changed_[prefix]});
  }
  counts_[prefix] = counts;
  counts_changed_[prefix] = true;
  any_counts_changed_ = true;
}

bool TxnImpl::empty() const {
  for (const Overlay& overlay : overlays_) {
    if (!overlay.empty()) return false;
  }
  return pages_.empty() && dead_ranges_.empty() && !databases_changed_ && !any_counts_changed_;
}

void TxnImpl::GatherCounters() {
  Overlay& system = overlay(Family::kSystem);
  if (databases_changed_) system.Set(kDatabasesKey, EncodeDatabases(databases_));
  if (last_revision_ != committed_revision_)
    system.Set(kRevisionKey, EncodeRevision(last_revision_));
  if (!any_counts_changed_) return;
  for (int i = 0; i < 256; ++i) {
    if (!counts_changed_[i]) continue;
    CHECK_GE(counts_[i].keys, 0);
    CHECK_GE(counts_[i].expiring, 0);
    CHECK_GE(counts_[i].spread, 0);
    system.Set(CountsKey(static_cast<uint8_t>(i)), EncodeCounts(counts_[i]));
  }
}

void TxnImpl::AddChangesTo(TxnHistory* history) {
  CHECK(!in_save_point());
  GatherCounters();
  for (size_t i = 0; i < overlays_.size(); ++i) {
    overlays_[i].TakeChanges([&](const Overlay::Write& write) {
      history->AddRow(static_cast<Family>(i), write.key, write.value);
    });
  }
  pages_.TakeChanges(std::bind_front(&TxnHistory::AddPage, history));
}

void TxnImpl::UpdateCaches(uint64_t number) {
  RecordCache& records = database_->records();
  for (const DeadRange& range : dead_ranges_) {
    if (range.family == Family::kMeta) records.Clear(number);
    if (range.family == Family::kSystem) system_.Clear();
  }
  for (const Family family : {Family::kMeta, Family::kData}) {
    for (const Overlay::Write& write : overlay(family).writes()) {
      if (write.value) {
        records.Put(family, write.key, *write.value, number);
      } else {
        records.Erase(family, write.key, number);
      }
    }
  }
  for (const Overlay::Write& write : overlay(Family::kSystem).writes()) {
    if (system_.Find(write.key) != nullptr) KeepSystem(write.key, write.value);
    if (write.key.starts_with(kCountsPrefix))
      database_->has_counts(static_cast<uint8_t>(write.key.back())) = true;
  }
}

void TxnImpl::Seal(uint64_t number) {
  GatherCounters();
  UpdateCaches(number);
  SealedWrites* sealed = writer_->Begin();
  sealed->bytes = bytes();
  sealed->dead_ranges.swap(dead_ranges_);
  for (size_t i = 0; i < overlays_.size(); ++i) overlays_[i].MoveTo(&sealed->rows[i]);
  pages_.Seal(number, &sealed->pages);
  Clear();
}

void TxnImpl::Clear() {
  last_row_key_.clear();
  dead_ranges_.clear();
  committed_revision_ = last_revision_;
  databases_changed_ = false;
  if (any_counts_changed_) counts_changed_ = {};
  any_counts_changed_ = false;
  bytes_ = 0;
  edit_bytes_ = 0;
}

}  // namespace metastore::engine
