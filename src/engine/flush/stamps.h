// Stamps reveal torn state: files that hold a write batch in some families and not in others.
//
// Each family counts the batches that have changed it, and Family::kSystem repeats all the counts.
// A batch updates both, so they differ only if it was flushed in part. The counts depend on how a
// node groups its commits. They are not replicated state, and iterators end before them.
//
//   kStampKey in kMeta, kData, kIndex   value := batches:be64
//   kStampKey in kSystem                value := meta:be64 data:be64 index:be64
#pragma once

#include <rocksdb/db.h>
#include <rocksdb/write_batch.h>

#include <array>
#include <bitset>
#include <cstdint>
#include <span>
#include <string_view>

#include "base/status.h"
#include "engine/core/view.h"

namespace metastore::engine {

// Sorts after all other keys.
inline constexpr std::string_view kStampKey =
    "\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xffstamp";

// Belongs to the thread that writes.
class Stamps {
 public:
  using FamilySet = std::bitset<kFamilyCount>;

  // Reads the stamps of a database that was just opened, with `families` in the order of Family.
  // kCorruption if the state is torn.
  Status Load(rocksdb::DB* db, std::span<rocksdb::ColumnFamilyHandle* const> families);

  // Appends the stamps to a complete batch that changes Family::kSystem, as every batch of apply
  // does with its applied index. That batch must be the next one written.
  void AddTo(rocksdb::WriteBatch* batch, FamilySet changed);

 private:
  using Counts = std::array<uint64_t, kFamilyCount - 1>;

  std::array<rocksdb::ColumnFamilyHandle*, kFamilyCount> families_{};
  Counts written_{};
};

}  // namespace metastore::engine
