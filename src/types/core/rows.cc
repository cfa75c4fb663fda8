#include "types/core/rows.h"

#include <algorithm>

#include "types/legacy/unpaged_rows.h"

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

}  // namespace

bool Rows::Get(std::string_view key, std::string* value) const {
  return paged_ ? Tree(view_, id_, kind_).Get(key, value)
                : UnpagedRows(id_, kind_).Get(view_, key, value);
}

std::unique_ptr<engine::Iterator> Rows::NewIterator(std::string_view lower,
                                                    std::string_view upper) const {
  return paged_ ? std::make_unique<TreeIterator>(Tree(view_, id_, kind_), lower, upper)
                : UnpagedRows(id_, kind_).NewIterator(view_, lower, upper);
}

uint64_t Rows::Count(std::string_view begin, std::string_view end, uint64_t enough) const {
  const Tree tree(view_, id_, kind_);
  return paged_ ? tree.Rank(end) - tree.Rank(begin)
                : UnpagedRows(id_, kind_).Count(view_, begin, end, enough);
}

void WritableRows::Put(std::string_view key, std::string_view value) {
  if (!paged_) return UnpagedRows(id_, kind_).Put(txn_, key, value);
  tree().Put(key, value);
}

void WritableRows::Append(std::span<const engine::Page::Entry> rows) {
  if (paged_) return tree().Append(rows);
  for (const engine::Page::Entry& row : rows) Put(row.key, row.value);
}

void WritableRows::Delete(std::string_view key) {
  if (!paged_) return UnpagedRows(id_, kind_).Delete(txn_, key);
  tree().Erase(key);
}

bool WritableRows::Upsert(std::string_view key, std::string_view value) {
  return paged_ ? tree().Put(key, value) : UnpagedRows(id_, kind_).Upsert(txn_, key, value);
}

bool WritableRows::Erase(std::string_view key) {
  return paged_ ? tree().Erase(key) : UnpagedRows(id_, kind_).Erase(txn_, key);
}

}  // namespace metastore::types
