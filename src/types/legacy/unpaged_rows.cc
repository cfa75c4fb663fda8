#include "types/legacy/unpaged_rows.h"

#include <utility>

#include "engine/core/system_keys.h"
#include "types/legacy/conversion.h"

namespace metastore::types {
namespace {

class PrefixedIterator final : public engine::Iterator {
 public:
  PrefixedIterator(std::unique_ptr<engine::Iterator> base, std::string prefix)
      : base_(std::move(base)), prefix_(std::move(prefix)) {}

  bool Valid() const override { return base_->Valid(); }
  void Seek(std::string_view key) override { base_->Seek(std::string(prefix_).append(key)); }
  void SeekForPrev(std::string_view key) override {
    base_->SeekForPrev(std::string(prefix_).append(key));
  }
  void Next() override { base_->Next(); }
  void Prev() override { base_->Prev(); }
  std::string_view key() const override { return base_->key().substr(prefix_.size()); }
  std::string_view value() const override { return base_->value(); }

 private:
  const std::unique_ptr<engine::Iterator> base_;
  const std::string prefix_;
};

}  // namespace

bool UnpagedRows::Get(const engine::View& view, std::string_view key, std::string* value) const {
  std::string unused;
  return view.Get(family_, FullKey(key), value != nullptr ? value : &unused);
}

std::unique_ptr<engine::Iterator> UnpagedRows::NewIterator(const engine::View& view,
                                                           std::string_view lower,
                                                           std::string_view upper) const {
  const std::string end = upper.empty() ? engine::PrefixEnd(prefix_) : FullKey(upper);
  return std::make_unique<PrefixedIterator>(view.NewIterator(family_, FullKey(lower), end),
                                            prefix_);
}

uint64_t UnpagedRows::Count(const engine::View& view, std::string_view begin, std::string_view end,
                            uint64_t enough) const {
  uint64_t count = 0;
  const auto it = NewIterator(view, begin, end);
  for (it->Seek(begin); it->Valid() && count < enough; it->Next()) ++count;
  return count;
}

void UnpagedRows::Put(engine::Txn& txn, std::string_view key, std::string_view value) const {
  PutUnpaged(txn, family_, FullKey(key), std::string(value));
}

void UnpagedRows::Delete(engine::Txn& txn, std::string_view key) const {
  DeleteUnpaged(txn, family_, FullKey(key));
}

bool UnpagedRows::Upsert(engine::Txn& txn, std::string_view key, std::string_view value) const {
  const bool is_new = !Get(txn, key, nullptr);
  Put(txn, key, value);
  return is_new;
}

bool UnpagedRows::Erase(engine::Txn& txn, std::string_view key) const {
  if (!Get(txn, key, nullptr)) return false;
  Delete(txn, key);
  return true;
}

}  // namespace metastore::types
