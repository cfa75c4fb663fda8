// The Rows (types/core/rows.h) of an unpaged collection: one RocksDB row per key, below
// ElementPrefix. Keys here lack that prefix.
#pragma once

#include "types/core/rows.h"

namespace metastore::types {

class UnpagedRows {
 public:
  UnpagedRows(uint64_t id, TreeKind kind)
      : family_(kind == TreeKind::kDeadlines ? engine::Family::kIndex : engine::Family::kData),
        prefix_(ElementPrefix(family_, id)) {}

  bool Get(const engine::View& view, std::string_view key, std::string* value) const;
  std::unique_ptr<engine::Iterator> NewIterator(const engine::View& view, std::string_view lower,
                                                std::string_view upper) const;
  uint64_t Count(const engine::View& view, std::string_view begin, std::string_view end,
                 uint64_t enough) const;
  void Put(engine::Txn& txn, std::string_view key, std::string_view value) const;
  void Delete(engine::Txn& txn, std::string_view key) const;
  bool Upsert(engine::Txn& txn, std::string_view key, std::string_view value) const;
  bool Erase(engine::Txn& txn, std::string_view key) const;

 private:
  std::string FullKey(std::string_view key) const { return std::string(prefix_).append(key); }

  const engine::Family family_;
  const std::string prefix_;
};

}  // namespace metastore::types
