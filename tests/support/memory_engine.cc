#include "tests/support/memory_engine.h"

#include <algorithm>

#include "base/check.h"
#include "base/memory_budget.h"
#include "tests/support/edit_page.h"

namespace metastore::testing_support {
namespace {

// A table within bounds, with what was gathered laid over it (null: nothing). Every move seeks.
class MemoryIterator : public engine::Iterator {
 public:
  MemoryIterator(const Table& table, const Gathered* gathered, std::string_view lower,
                 std::string_view upper, const uint64_t* writes = nullptr)
      : table_(table),
        gathered_(gathered),
        lower_(lower),
        upper_(upper),
        writes_(writes),
        writes_at_start_(writes == nullptr ? 0 : *writes) {}
  bool Valid() const override {
    CheckUnwritten();
    return at_ != nullptr;
  }
  void Seek(std::string_view key) override {
    Forward(std::max(key, std::string_view(lower_)), true);
  }
  void SeekForPrev(std::string_view key) override {
    const bool beyond = !upper_.empty() && key >= upper_;
    Back(beyond ? std::string_view(upper_) : key, !beyond);
  }
  void Next() override {
    CHECK(Valid());
    Forward(std::string(*at_), false);
  }
  void Prev() override {
    CHECK(Valid());
    Back(std::string(*at_), false);
  }
  std::string_view key() const override {
    CHECK(Valid());
    return *at_;
  }
  std::string_view value() const override {
    CHECK(Valid());
    return *value_;
  }

 private:
  // To the first key above `from`, or at it.
  void Forward(const std::string_view from, bool inclusive) {
    CheckUnwritten();
    auto row = inclusive ? table_.lower_bound(from) : table_.upper_bound(from);
    if (gathered_ == nullptr) return row == table_.end() ? Settle(nullptr, nullptr) : Settle(*row);
    auto own = inclusive ? gathered_->lower_bound(from) : gathered_->upper_bound(from);
    for (;;) {
      const bool at_own =
          own != gathered_->end() && (row == table_.end() || own->first <= row->first);
      if (!at_own) return row == table_.end() ? Settle(nullptr, nullptr) : Settle(*row);
      if (own->second) return Settle(&own->first, &*own->second);
      if (row != table_.end() && row->first == own->first) ++row;
      ++own;
    }
  }
  // To the last key below `from`, or at it.
  void Back(const std::string_view from, bool inclusive) {
    CheckUnwritten();
    auto row = inclusive ? table_.upper_bound(from) : table_.lower_bound(from);
    if (gathered_ == nullptr) {
      return row == table_.begin() ? Settle(nullptr, nullptr) : Settle(*std::prev(row));
    }
    auto own = inclusive ? gathered_->upper_bound(from) : gathered_->lower_bound(from);
    for (;;) {
      const bool at_own = own != gathered_->begin() &&
                          (row == table_.begin() || std::prev(own)->first >= std::prev(row)->first);
      if (!at_own)
        return row == table_.begin() ? Settle(nullptr, nullptr) : Settle(*std::prev(row));
      --own;
      if (own->second) return Settle(&own->first, &*own->second);
      if (row != table_.begin() && std::prev(row)->first == own->first) --row;
    }
  }
  void Settle(const Table::value_type& row) { Settle(&row.first, &row.second); }
  void Settle(const std::string* key, const std::string* value) {
    const bool within = key != nullptr && *key >= lower_ && (upper_.empty() || *key < upper_);
    at_ = within ? key : nullptr;
    value_ = value;
  }
  // What a real Txn's iterator would not survive.
  void CheckUnwritten() const {
    CHECK_MSG(writes_ == nullptr || *writes_ == writes_at_start_,
              "a Txn was written while an iterator was in use");
  }

  const Table& table_;
  const Gathered* const gathered_;
  const std::string lower_, upper_;
  const uint64_t* const writes_;
  const uint64_t writes_at_start_;
  const std::string* at_ = nullptr;
  const std::string* value_ = nullptr;
};

}  // namespace

MemoryView::MemoryView(std::shared_ptr<const Tables> tables, int64_t now_ms)
    : tables_(std::move(tables)) {
  const Table& system = (*tables_)[Family::kSystem];
  const auto applied = system.find(engine::kAppliedKey);
  const int64_t logged_ms =
      applied == system.end() ? now_ms : engine::DecodeApplied(applied->second)->now_ms;
  SetTime({logged_ms, engine::ReadEntrySettings(*this).expiry_offset_ms}, now_ms);
}

MemoryView::~MemoryView() = default;

bool MemoryView::Get(Family family, std::string_view key, std::string* value) const {
  auto it = (*tables_)[family].find(key);
  if (it == (*tables_)[family].end()) return false;
  *value = it->second;
  return true;
}

std::unique_ptr<engine::Iterator> MemoryView::NewIterator(Family family, std::string_view lower,
                                                          std::string_view upper) const {
  return std::make_unique<MemoryIterator>((*tables_)[family], nullptr, lower, upper);
}

MemoryTxn::MemoryTxn(std::shared_ptr<Tables>* tables) : tables_(tables) {}

MemoryTxn::~MemoryTxn() = default;

bool MemoryTxn::Get(Family family, std::string_view key, std::string* value) const {
  WorkWatch::Read(key);
  const auto& gathered = gathered_[static_cast<size_t>(family)];
  auto own = gathered.find(key);
  if (own != gathered.end()) {
    if (!own->second) return false;
    *value = *own->second;
    return true;
  }
  const Table& table = (**tables_)[family];
  auto it = table.find(key);
  if (it == table.end()) return false;
  *value = it->second;
  return true;
}

std::unique_ptr<engine::Iterator> MemoryTxn::NewIterator(Family family, std::string_view lower,
                                                         std::string_view upper) const {
  const auto f = static_cast<size_t>(family);
  return std::make_unique<MemoryIterator>((**tables_)[family], &gathered_[f], lower, upper,
                                          &writes_[f]);
}

bool MemoryTxn::SeekFirst(Family family, std::string_view from, std::string_view begin,
                          size_t prefix_bytes, std::string* key, std::string* value) {
  const std::string_view prefix = from.substr(0, prefix_bytes);
  const auto it = NewIterator(family, prefix, engine::PrefixEnd(prefix));
  it->Seek(std::max(from, begin));
  if (!it->Valid()) return false;
  *key = it->key();
  *value = it->value();
  return true;
}

bool MemoryTxn::SeekLast(Family family, std::string_view prefix, std::string_view end,
                         std::string* key, std::string* value) {
  const auto it = NewIterator(family, prefix, end);
  it->SeekForPrev(end);
  if (!it->Valid()) return false;
  *key = it->key();
  *value = it->value();
  return true;
}

void MemoryTxn::Put(Family family, std::string_view key, std::string value) {
  digest_.Put(family, key, value);
  const uint64_t weight_before = weight_.bytes();
  weight_.Put(family, key, value.size());
  MemoryBudget::Write(weight_before, weight_.bytes(),
                      value.size() < engine::EntryWeight::kLargeBytes ? key : std::string_view());
  bytes_ += key.size() + value.size();
  Gather(family).insert_or_assign(std::string(key), std::move(value));
}

void MemoryTxn::Delete(Family family, std::string_view key) {
  digest_.Delete(family, key);
  const uint64_t weight_before = weight_.bytes();
  weight_.Delete(family, key);
  MemoryBudget::Write(weight_before, weight_.bytes(), key);
  bytes_ += key.size();
  Gather(family).insert_or_assign(std::string(key), std::nullopt);
}

size_t MemoryTxn::StoreEdit(const engine::PageId& id, const engine::PageEdit& edit) {
  std::string encoded;
  Get(Family::kData, id.Key(), &encoded);
  const size_t bytes = test::EditEncodedPage(edit, &encoded);
  bytes_ += sizeof id + edit.data.size();
  Gather(Family::kData)[id.Key()] = encoded.empty() ? std::nullopt : std::optional(encoded);
  return bytes;
}

void MemoryTxn::DeleteDeadRange(Family family, std::string_view from, std::string_view to) {
  digest_.DeleteRange(family, from, to);
  Gathered& gathered = Gather(family);
  for (auto it = gathered.lower_bound(from); it != gathered.end() && it->first < to; ++it) {
    it->second.reset();
  }
  Table& table = Own()[family];
  table.erase(table.lower_bound(from), table.lower_bound(to));
}

void MemoryTxn::SaveRows() { saved_.push_back({gathered_, bytes_}); }

void MemoryTxn::RollBackRows() {
  for (uint64_t& writes : writes_) ++writes;
  gathered_ = std::move(saved_.back().gathered);
  bytes_ = saved_.back().bytes;
  saved_.pop_back();
}

void MemoryTxn::SetDatabases(const engine::DatabaseMap& map) {
  Put(Family::kSystem, engine::kDatabasesKey, engine::EncodeDatabases(map));
}

void MemoryTxn::SetCounts(uint8_t prefix, engine::KeyCounts counts) {
  CHECK_GE(counts.keys, 0);
  CHECK_GE(counts.expiring, 0);
  CHECK_GE(counts.spread, 0);
  Put(Family::kSystem, engine::CountsKey(prefix), engine::EncodeCounts(counts));
}

void MemoryTxn::Commit() {
  if (last_revision_ != engine::ReadRevision(*this, engine::kRevisionKey)) {
    Gather(Family::kSystem)[std::string(engine::kRevisionKey)] =
        engine::EncodeRevision(last_revision_);
  }
  for (size_t f = 0; f < gathered_.size(); ++f) {
    if (gathered_[f].empty()) continue;
    Table& table = Own().families[f];
    for (auto& [key, value] : gathered_[f]) {
      if (value) {
        table.insert_or_assign(key, std::move(*value));
      } else {
        table.erase(key);
      }
    }
  }
  Clear();
}

Tables MemoryTxn::Merged() const {
  Tables tables = **tables_;
  for (size_t f = 0; f < gathered_.size(); ++f) {
    for (const auto& [key, value] : gathered_[f]) {
      tables.families[f].erase(key);
      if (value) tables.families[f].emplace(key, *value);
    }
  }
  return tables;
}

void MemoryTxn::Restart() {
  Clear();
  std::string record;
  const bool known = Get(Family::kSystem, engine::kAppliedKey, &record);
  now_ms_ = known ? engine::DecodeApplied(record)->now_ms : 0;
  expiry_offset_ms_ = engine::ReadEntrySettings(*this).expiry_offset_ms;
  last_revision_ = engine::ReadRevision(*this, engine::kRevisionKey);
  LoadBorrowedVersions();
}

Tables& MemoryTxn::Own() {
  if (tables_->use_count() > 1) *tables_ = std::make_shared<Tables>(**tables_);
  return **tables_;
}

Gathered& MemoryTxn::Gather(Family family) {
  ++writes_[static_cast<size_t>(family)];
  return gathered_[static_cast<size_t>(family)];
}

void MemoryTxn::Clear() {
  for (Gathered& gathered : gathered_) gathered.clear();
  bytes_ = 0;
}

MemoryEngine::MemoryEngine() = default;

MemoryEngine::~MemoryEngine() = default;

std::unique_ptr<engine::View> MemoryEngine::NewView(int64_t now_ms) const {
  return std::make_unique<MemoryView>(tables_, std::max(now_ms, txn_.now_ms()));
}

std::unique_ptr<engine::View> MemoryEngine::NewTxnView() {
  auto view = std::make_unique<MemoryView>(std::make_shared<Tables>(txn_.Merged()), txn_.now_ms());
  view->ExpireByEstimate();
  return view;
}

bool MemoryEngine::Commit(bool /*may_wait*/) {
  txn_.Commit();
  return true;
}

std::optional<std::string> MemoryEngine::ReadFlushed(std::string_view system_key) const {
  const Table& system = (*flushed_)[Family::kSystem];
  auto it = system.find(system_key);
  if (it == system.end()) return std::nullopt;
  return it->second;
}

Status MemoryEngine::Flush() {
  flushed_ = tables_;
  return Status::Ok();
}

engine::EngineStats MemoryEngine::Stats() const { return {}; }

void MemoryEngine::Crash() {
  tables_ = std::make_shared<Tables>(*flushed_);
  txn_.Restart();
}

void MemoryEngine::Replace(Tables tables) {
  tables_ = std::make_shared<Tables>(std::move(tables));
  flushed_ = tables_;
  txn_.Restart();
}

}  // namespace metastore::testing_support
