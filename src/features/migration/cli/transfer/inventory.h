// Inventory: counts what an RDB file holds, and reports what metaStore cannot store.
#pragma once

#include <array>
#include <cstdint>
#include <set>
#include <string>

#include "engine/core/view.h"
#include "rdb/file_reader.h"
#include "types/core/module_type.h"

namespace metastore::migration {

class Inventory : public rdb::FileVisitor {
 public:
  Status OnPiece(const rdb::KeyHeader& key, const rdb::Piece& piece) override;
  Status OnLibrary(std::string_view code) override;
  Status OnUnsupported(const rdb::KeyHeader& key, std::string_view type) override;
  Status OnModuleData(std::string_view module) override;
  void OnWarning(std::string_view message) override;

  // Forgets all but the unsupported keys.
  void ResetCounts();
  uint64_t keys() const;
  uint64_t unsupported() const { return unsupported_; }
  // Also of the keys that are not chosen.
  bool has_met_unsupported() const { return met_unsupported_ > 0; }
  // Whether a key of this name may have been reported, in any database.
  bool MayBeUnsupported(std::string_view key) const;
  int highest_db() const;
  // Of types such as JSON.
  uint64_t module_keys() const { return module_keys_; }
  // A line for each database, and one for the libraries.
  std::string Describe() const;

 private:
  // Only a chosen key is counted and reported as unsupported.
  virtual bool Chooses(const rdb::KeyHeader& /*key*/) const { return true; }

  struct Database {
    uint64_t keys = 0;
    uint64_t expiring = 0;
    std::array<uint64_t, static_cast<size_t>(types::kLastModuleType) + 1> by_type = {};
  };

  std::array<Database, engine::kDatabases> databases_;
  uint64_t module_keys_ = 0;
  uint64_t libraries_ = 0;
  uint64_t unsupported_ = 0;
  uint64_t met_unsupported_ = 0;
  std::set<size_t> reported_;  // hashes of recent keys, since an AOF names a key many times
};

// "1 key" or "2 keys".
std::string CountKeys(uint64_t keys);

}  // namespace metastore::migration
