#include "types/core/rows.h"

#include <algorithm>
#include <utility>

#include "engine/core/system_keys.h"
#include "types/legacy/conversion.h"

namespace metastore::types {
namespace {

class TreeIterator final : public engine::Iterator {
 public:
  TreeIterator(const Tree& tree, std::string_view lower, std::string_view upper)
      : cursor_(tree), lower_(lower), upper_(upper) {}

  bool Valid() const override {
    return cursor_.Valid() && key() >= lower_ && (upper_.empty() || key() < upper_);
  }
  void Seek(std::string_view key) override {
    cursor_.Seek(std::max<std::string_view>(key, lower_));
  }
  void SeekForPrev(std::string_view key) override {
    const bool beyond = !upper_.empty() && key >= upper_;
    cursor_.Seek(beyond ? upper_ : key);
    if (beyond || !cursor_.Valid() || cursor_.key() != key) cursor_.Prev();
  }
  void Next() override { cursor_.Next(); }
  void Prev() override { cursor_.Prev(); }
  std::string_view key() const override { return cursor_.key(); }
  std::string_view value() const override { return cursor_.value(); }

 private:
  TreeCursor cursor_;
  const std::string lower_, upper_;
};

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

bool Rows::Get(std::string_view key, std::string* value) const {
  if (paged_) return Tree(view_, id_, kind_).Get(key, value);
  std::string unused;
  return view_.Get(family(), FullKey(key), value != nullptr ? value : &unused);
}

std::unique_ptr<engine::Iterator> Rows::NewIterator(std::string_view lower,
                                                    std::string_view upper) const {
  if (paged_) return std::make_unique<TreeIterator>(Tree(view_, id_, kind_), lower, upper);
  const std::string end = upper.empty() ? engine::PrefixEnd(FullKey({})) : FullKey(upper);
  return std::make_unique<PrefixedIterator>(view_.NewIterator(family(), FullKey(lower), end),
                                            FullKey({}));
}

void WritableRows::Put(std::string_view key, std::string_view value) {
  if (!paged_) return PutUnpaged(txn_, family(), FullKey(key), std::string(value));
  tree().Put(key, value);
}

void WritableRows::Delete(std::string_view key) {
  if (!paged_) return DeleteUnpaged(txn_, family(), FullKey(key));
  tree().Erase(key);
}

bool WritableRows::Upsert(std::string_view key, std::string_view value) {
  if (paged_) return tree().Put(key, value);
  const bool is_new = !Get(key, nullptr);
  Put(key, value);
  return is_new;
}

bool WritableRows::Erase(std::string_view key) {
  if (paged_) return tree().Erase(key);
  if (!Get(key, nullptr)) return false;
  Delete(key);
  return true;
}

}  // namespace metastore::types
