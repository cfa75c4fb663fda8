// Divides an import among the groups of a ShardLayout: each key goes to the shard of its slot, and
// each function library to all of them.
#pragma once

#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "features/migration/cli/transfer/shard_layout.h"
#include "features/migration/cli/transfer/spool.h"
#include "features/migration/cli/transfer/uploader.h"

namespace metastore::migration {

// One Spool for each group, with the methods of one.
class ShardSpools {
 public:
  ShardSpools(const ShardLayout& layout, const std::string& directory);

  Status AddPiece(const rdb::KeyHeader& key, const rdb::Piece& piece);
  Status AddLibrary(std::string_view code);
  Status Finish();
  // One group after the other.
  Status Drain(const rdb::ChunkBuilder::Emit& emit);
  uint64_t bytes() const;

  Spool& OfGroup(size_t group) { return spools_[group]; }

 private:
  std::deque<Spool> spools_;
  std::vector<uint16_t> group_of_slot_;
};

// One Uploader for each group, with the methods of one.
class ShardUploaders {
 public:
  ShardUploaders(const ShardLayout* layout, bool replace);

  Status Probe();
  // If it succeeds, the layout is correct, and no slot can move until the import ends.
  Status Begin(int highest_db);
  // Loads all groups in parallel. The first failure stops them all.
  Status Upload(ShardSpools* spools);
  types::Load Totals() const;

 private:
  const ShardLayout& layout_;
  std::deque<Uploader> uploaders_;
};

}  // namespace metastore::migration
