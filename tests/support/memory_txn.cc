#include "tests/support/memory_txn.h"

#include <algorithm>

#include "base/check.h"
#include "engine/core/system_keys.h"
#include "tests/support/edit_page.h"

namespace metastore::test {

class MemoryTxn::TableIterator final : public engine::Iterator {
 public:
  TableIterator(const Table& table, const Erased& erased, std::string_view lower,
                std::string_view upper, const uint64_t& writes, Steps* steps)
      : table_(table),
        erased_(erased),
        lower_(lower),
        upper_(upper),
        it_(table.end()),
        writes_(writes),
        writes_at_start_(writes),
        steps_(steps) {}
  bool Valid() const override {
    CheckUnwritten();
    return it_ != table_.end() && it_->first >= lower_ && (upper_.empty() || it_->first < upper_);
  }
  void Seek(std::string_view key) override {
    CheckUnwritten();
    ++steps_->reads;
    const std::string_view from = std::max(key, std::string_view(lower_));
    it_ = table_.lower_bound(from);
    PassErased(from, Valid() ? it_->first : upper_);
  }
  void SeekForPrev(std::string_view key) override {
    CheckUnwritten();
    it_ = upper_.empty() || key < upper_ ? table_.upper_bound(key) : table_.lower_bound(upper_);
    StepBack();
    PassErased(Valid() ? it_->first : lower_, std::string(key).append(1, '\0'));
  }
  void Next() override {
    CHECK(Valid());
    ++steps_->reads;
    const std::string& from = it_->first;
    ++it_;
    PassErased(from, Valid() ? it_->first : upper_);
  }
  void Prev() override {
    CHECK(Valid());
    ++steps_->reads;
    const std::string& from = it_->first;
    StepBack();
    PassErased(Valid() ? it_->first : lower_, from);
  }
  std::string_view key() const override {
    CheckUnwritten();
    return it_->first;
  }
  std::string_view value() const override {
    CheckUnwritten();
    return it_->second;
  }

 private:
  void CheckUnwritten() const {
    CHECK_MSG(writes_ == writes_at_start_, "a Txn was written while an iterator was in use");
  }
  // Empty: to the end.
  void PassErased(std::string_view from, std::string_view to) {
    for (auto it = erased_.lower_bound(from); it != erased_.end(); ++it) {
      if (!to.empty() && *it >= to) return;
      ++steps_->erased;
    }
  }
  void StepBack() {
    ++steps_->backward;
    it_ = it_ == table_.begin() ? table_.end() : std::prev(it_);
  }

  const Table& table_;
  const Erased& erased_;
  std::string lower_, upper_;
  Table::const_iterator it_;
  const uint64_t& writes_;
  const uint64_t writes_at_start_;
  Steps* const steps_;
};

MemoryTxn::MemoryTxn(int64_t now_ms) { BeginEntry(1, now_ms, 1); }

MemoryTxn::MemoryTxn(const MemoryTxn& other) = default;

MemoryTxn::~MemoryTxn() = default;

std::string MemoryTxn::Dump() const {
  std::string dump;
  for (const Table& table : tables_) {
    for (const auto& [key, value] : table) {
      PutBytes(&dump, key);
      PutBytes(&dump, value);
    }
    dump.push_back('\n');
  }
  dump.append(engine::EncodeDatabases(databases_));
  for (engine::KeyCounts counts : counts_) dump.append(engine::EncodeCounts(counts));
  return dump;
}

bool MemoryTxn::Get(engine::Family family, std::string_view key, std::string* value) const {
  ++steps_.reads;
  const Table& rows = table(family);
  auto it = rows.find(key);
  if (it == rows.end()) return false;
  *value = it->second;
  return true;
}

std::unique_ptr<engine::Iterator> MemoryTxn::NewIterator(engine::Family family,
                                                         std::string_view lower,
                                                         std::string_view upper) const {
  const auto f = static_cast<size_t>(family);
  return std::make_unique<TableIterator>(tables_[f], erased_[f], lower, upper, writes_[f], &steps_);
}

bool MemoryTxn::SeekFirst(engine::Family family, std::string_view from, std::string_view begin,
                          size_t prefix_bytes, std::string* key, std::string* value) {
  const std::string_view prefix = from.substr(0, prefix_bytes);
  const auto it = NewIterator(family, prefix, engine::PrefixEnd(prefix));
  it->Seek(from);
  CHECK(!it->Valid() || it->key() >= begin);
  if (!it->Valid()) return false;
  *key = it->key();
  *value = it->value();
  return true;
}

bool MemoryTxn::SeekLast(engine::Family family, std::string_view prefix, std::string_view end,
                         std::string* key, std::string* value) {
  const std::string behind = engine::PrefixEnd(prefix);
  const auto it = NewIterator(family, prefix, behind);
  it->SeekForPrev(behind);
  if (!it->Valid()) return false;
  *key = it->key();
  *value = it->value();
  CHECK_LT(*key, end);
  return true;
}

void MemoryTxn::Put(engine::Family family, std::string_view key, std::string value) {
  digest_.Put(family, key, value);
  weight_.Put(family, key, value.size());
  Erased& erased = erased_[static_cast<size_t>(family)];
  if (const auto it = erased.find(key); it != erased.end()) erased.erase(it);
  rows(family).insert_or_assign(std::string(key), std::move(value));
}

void MemoryTxn::Delete(engine::Family family, std::string_view key) {
  digest_.Delete(family, key);
  weight_.Delete(family, key);
  auto it = rows(family).find(key);
  if (it == rows(family).end()) return;
  if (keeps_erased_) erased_[static_cast<size_t>(family)].emplace(key);
  rows(family).erase(it);
}

size_t MemoryTxn::StoreEdit(const engine::PageId& id, const engine::PageEdit& edit) {
  std::string& encoded = rows(engine::Family::kData)[id.Key()];
  const size_t bytes = EditEncodedPage(edit, &encoded);
  if (encoded.empty()) rows(engine::Family::kData).erase(id.Key());
  return bytes;
}

void MemoryTxn::DeleteDeadRange(engine::Family family, std::string_view from, std::string_view to) {
  CHECK_LT(from, to);
  digest_.DeleteRange(family, from, to);
  rows(family).erase(rows(family).lower_bound(from), rows(family).lower_bound(to));
}

void MemoryTxn::SaveRows() { saved_.push_back({tables_, erased_, databases_, counts_}); }

void MemoryTxn::RollBackRows() {
  for (uint64_t& writes : writes_) ++writes;
  Saved& saved = saved_.back();
  tables_ = std::move(saved.tables);
  erased_ = std::move(saved.erased);
  databases_ = saved.databases;
  counts_ = saved.counts;
  saved_.pop_back();
}

void MemoryTxn::SetCounts(uint8_t prefix, engine::KeyCounts counts) {
  CHECK_GE(counts.keys, 0);
  CHECK_GE(counts.expiring, 0);
  CHECK_GE(counts.spread, 0);
  counts_[prefix] = counts;
}

MemoryTxn::Table& MemoryTxn::rows(engine::Family family) {
  ++writes_[static_cast<size_t>(family)];
  return tables_[static_cast<size_t>(family)];
}

}  // namespace metastore::test
