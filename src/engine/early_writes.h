// EarlyWrites: rows that reach RocksDB before their entry commits (Txn::PutEarly). Apply role.
//
// Nothing refers to such rows until the commit, so readers cannot see them. A marker is written
// with them and deleted by the commit. A marker in a database that was just opened belongs to an
// unfinished entry: its rows are removed, and replay writes them again.
#pragma once

#include <rocksdb/write_batch.h>

#include <cstdint>
#include <string>
#include <vector>

#include "engine/core/system_keys.h"
#include "engine/core/txn.h"
#include "engine/database.h"

namespace metastore::engine {

class EarlyWrites {
 public:
  void Attach(Database* database) {
    database_ = database;
    const auto it = database->NewIterator(nullptr, Family::kSystem, kUnfinishedPrefix,
                                          PrefixEnd(kUnfinishedPrefix));
    for (it->Seek(kUnfinishedPrefix); it->Valid(); it->Next()) markers_.emplace_back(it->key());
    RollBack(0);
  }

  void Put(uint64_t collection, const RowBatch& rows) {
    std::string marker(kUnfinishedPrefix);
    PutBig64(&marker, collection);
    if (markers_.empty() || markers_.back() != marker) markers_.push_back(marker);
    rocksdb::WriteBatch batch;
    CHECK_OK(batch.Put(database_->family(Family::kSystem), marker, {}));
    for (const auto& [key, value] : rows) {
      CHECK_OK(batch.Put(database_->family(Family::kData), key, value));
    }
    database_->Write(&batch, {});
  }

  size_t collections() const { return markers_.size(); }
  // Removes all but the first `kept` collections.
  void RollBack(size_t kept) {
    for (; markers_.size() > kept; markers_.pop_back()) {
      const std::string from = markers_.back().substr(kUnfinishedPrefix.size());
      rocksdb::WriteBatch batch;
      CHECK_OK(batch.DeleteRange(database_->family(Family::kData), from, PrefixEnd(from)));
      CHECK_OK(batch.Delete(database_->family(Family::kSystem), markers_.back()));
      database_->Write(&batch, {});
      database_->dead_space().Add(Family::kData, from, PrefixEnd(from));
    }
  }

  void AddTo(rocksdb::WriteBatch* commit) const {
    for (const std::string& marker : markers_) {
      CHECK_OK(commit->Delete(database_->family(Family::kSystem), marker));
    }
  }
  void Clear() { markers_.clear(); }

 private:
  Database* database_ = nullptr;
  std::vector<std::string> markers_;
};

}  // namespace metastore::engine
