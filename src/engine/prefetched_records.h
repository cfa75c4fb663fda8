// PrefetchedRecords: what the database holds of records that are about to be looked up, read
// together (MultiGet).
#pragma once

#include <rocksdb/options.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/database.h"

namespace metastore::engine {

class PrefetchedRecords {
 public:
  // Replaces the records in use by those that the last call has named, in the state of `options`,
  // and names the next ones: keys of Family::kMeta that RecordCache::FindMissing has left. Keys may
  // be repeated and stand in any order.
  void Read(const Database& database, const rocksdb::ReadOptions& options,
            std::vector<std::string_view> keys);
  void Clear();

  // Null: it does not know. No value: there is no such key.
  const std::optional<std::string>* Find(std::string_view key) const;

 private:
  bool FindGap(const Database& database, rocksdb::ReadOptions options, std::string_view first,
               std::string_view last);

  struct Row {
    std::string key;
    std::optional<std::string> value;
    bool known = false;
  };
  std::vector<Row> rows_;  // in byte order
  std::vector<Row> next_;
  // The database has no key in [gap_begin_, gap_end_).
  std::string gap_begin_;
  std::string gap_end_;
};

}  // namespace metastore::engine
