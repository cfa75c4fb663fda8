#include "engine/flush/stamps.h"

#include <rocksdb/metadata.h>

#include <algorithm>
#include <string>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"

namespace metastore::engine {
namespace {

using Families = std::span<rocksdb::ColumnFamilyHandle* const>;

constexpr auto kSystem = static_cast<size_t>(Family::kSystem);
static_assert(kSystem == kFamilyCount - 1);

Status Torn(rocksdb::DB* db, const std::string& cause) {
  return Status::Corruption(
      "the state in " + db->GetName() + " is torn: " + cause +
      ", so replaying the log would repeat or lose writes. Replace this node with an empty one if "
      "the others have a quorum, or else restore a backup (docs/operating/recovery.md)");
}

// Empty if the family has no stamp.
Result<std::string> ReadStamp(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family, size_t bytes) {
  std::string value;
  const rocksdb::Status status = db->Get({}, family, kStampKey, &value);
  if (status.IsNotFound()) return std::string();
  if (status.ok() && value.size() == bytes) return value;
  if (status.ok()) return Torn(db, "a stamp does not decode");
  const std::string message = "cannot read " + db->GetName() + ": " + status.ToString();
  return status.IsCorruption() ? Status::Corruption(message) : Status::IoError(message);
}

// RocksDB's sequence number of the newest row in the files of a family. With `key`, only files that
// can hold it count. 0 if that is unknown, because compactions to the last level erase the numbers.
uint64_t NewestSequence(rocksdb::DB* db, rocksdb::ColumnFamilyHandle* family,
                        std::string_view key = {}) {
  rocksdb::ColumnFamilyMetaData meta;
  db->GetColumnFamilyMetaData(family, &meta);
  uint64_t newest = 0;
  for (const rocksdb::LevelMetaData& level : meta.levels) {
    for (const rocksdb::SstFileMetaData& file : level.files) {
      const bool counts = key.empty() || (file.smallest_seqno != 0 && file.smallestkey <= key &&
                                          key <= file.largestkey);
      if (counts) newest = std::max(newest, file.largest_seqno);
    }
  }
  return newest;
}

// For states without stamps. Every batch has the applied index after its rows of kMeta and kIndex,
// so a newer row there belongs to a batch whose applied index was not flushed.
Status CheckUnstamped(rocksdb::DB* db, Families families) {
  const uint64_t applied = NewestSequence(db, families[kSystem], kAppliedKey);
  for (const Family family : {Family::kMeta, Family::kIndex}) {
    rocksdb::ColumnFamilyHandle* handle = families[static_cast<size_t>(family)];
    if (applied != 0 && NewestSequence(db, handle) > applied) {
      return Torn(db,
                  "the column family '" + handle->GetName() + "' is ahead of the applied index");
    }
  }
  return Status::Ok();
}

}  // namespace

Status Stamps::Load(rocksdb::DB* db, Families families) {
  CHECK_EQ(families.size(), families_.size());
  std::ranges::copy(families, families_.begin());
  const Result<std::string> all = ReadStamp(db, families[kSystem], sizeof(Counts));
  if (!all.ok()) return all.status();
  for (size_t i = 0; i < written_.size(); ++i) {
    const Result<std::string> own = ReadStamp(db, families[i], sizeof(uint64_t));
    if (!own.ok()) return own.status();
    written_[i] = own->empty() ? 0 : ReadBig64(own->data());
    const uint64_t expected = all->empty() ? 0 : ReadBig64(all->data() + i * sizeof(uint64_t));
    if (written_[i] != expected) {
      return Torn(db, "the column family '" + families[i]->GetName() + "' holds " +
                          std::to_string(written_[i]) + " commits where the applied index has " +
                          std::to_string(expected));
    }
  }
  return all->empty() ? CheckUnstamped(db, families) : Status::Ok();
}

void Stamps::AddTo(rocksdb::WriteBatch* batch, FamilySet changed) {
  if (!changed[kSystem] || changed.count() == 1) return;
  std::string all;
  for (size_t i = 0; i < written_.size(); ++i) {
    if (changed[i]) ++written_[i];
    PutBig64(&all, written_[i]);
    const std::string_view own = std::string_view(all).substr(i * sizeof(uint64_t));
    if (changed[i]) CHECK_OK(batch->Put(families_[i], kStampKey, own));
  }
  CHECK_OK(batch->Put(families_[kSystem], kStampKey, all));
}

}  // namespace metastore::engine
