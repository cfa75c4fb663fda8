// Rows: one ordered map of a spread collection, whichever way it is stored.
//
// It is a Tree unless the collection is unpaged (types/legacy/unpaged_rows.h).
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "types/core/collection.h"
#include "types/tree/writable_tree.h"

namespace metastore::types {

class Rows {
 public:
  Rows(const engine::View& view, const CollectionHeader& header,
       TreeKind kind = TreeKind::kElements)
      : view_(view), id_(header.id), paged_(header.paged), kind_(kind) {}

  // `value` may be null.
  bool Get(std::string_view key, std::string* value) const;
  // As View::NewIterator.
  std::unique_ptr<engine::Iterator> NewIterator(std::string_view lower = {},
                                                std::string_view upper = {}) const;
  // The rows from `begin` on and below `end`. The count may stop once it reaches `enough`.
  uint64_t Count(std::string_view begin, std::string_view end, uint64_t enough = UINT64_MAX) const;

 protected:
  const engine::View& view_;
  const uint64_t id_;
  const bool paged_;
  const TreeKind kind_;
};

class WritableRows : public Rows {
 public:
  WritableRows(engine::Txn& txn, const CollectionHeader& header,
               TreeKind kind = TreeKind::kElements)
      : Rows(txn, header, kind), txn_(txn) {}

  void Put(std::string_view key, std::string_view value);
  void Delete(std::string_view key);
  // The same, but they return whether the key was new, or present.
  bool Upsert(std::string_view key, std::string_view value);
  bool Erase(std::string_view key);
  // As WritableTree::Append.
  void Append(std::span<const engine::Page::Entry> rows);

  // Only for a paged collection.
  WritableTree tree() const { return {txn_, id_, kind_}; }

 private:
  engine::Txn& txn_;
};

}  // namespace metastore::types
