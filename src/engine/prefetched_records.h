// PrefetchedRecords: what the database holds of records that are about to be looked up, read
// together (MultiGet). While some are in use the next ones are read.
#pragma once

#include <rocksdb/options.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "engine/database.h"
#include "engine/multi_get.h"

namespace metastore::engine {

class PrefetchedRecords {
 public:
  // Forgets the records in use, takes those into use that the last call has begun to read, and
  // begins with these: keys of Family::kMeta that RecordCache::FindMissing has left, in the state
  // that `options` name. Keys may be repeated and stand in any order.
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
  std::unique_ptr<MultiGet> reading_;  // of next_
  // The database has no key in [gap_begin_, gap_end_).
  std::string gap_begin_;
  std::string gap_end_;
};

}  // namespace metastore::engine
