// ShardSet: the manifest of a backup of all shards. It is the file SHARDS in a directory, beside
// the archives that it names. It is written last, so it never names an incomplete archive.
//
//   header := (shard:varint name:bytes)*      in a file of frames (frames.h) without data
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "base/status.h"
#include "machine/shards/shard_map.h"

namespace metastore::backup {

inline constexpr std::string_view kShardSetName = "SHARDS";

struct ShardSet {
  // `path` is the directory or its manifest. kNotFound: it is neither.
  static Result<ShardSet> Read(const std::string& path);
  // Replaces the directory's manifest, and then removes the archives of earlier backups.
  Status Write() const;
  // Names the shard's archive. `stamp` tells it from those of earlier backups.
  void Add(shards::ShardId shard, int64_t stamp);
  std::string PathOf(shards::ShardId shard) const { return directory + "/" + archives.at(shard); }

  std::string directory;
  std::map<shards::ShardId, std::string> archives = {};  // their file names
};

// Whether the name is one that a backup of shards gives to a file, complete or not.
bool IsOfShardSet(std::string_view name);

}  // namespace metastore::backup
