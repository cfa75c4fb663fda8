// Manifest: the origin and the files of one backup. It is the header of an archive, and a file of
// its own in a repository.
//
//   manifest := identity:bytes history_id:varint machine_version:u8 index:varint entry_ms:varint
//               taken_ms:varint [0x00 shard:bytes] file*
//   file     := name:bytes size:varint modified_ns:varint crc32c:be32      in order of the names
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "disk/data_directory.h"
#include "features/backup/node/frames.h"
#include "raft/types.h"

namespace metastore::backup {

// Tables and blob files, which RocksDB never modifies and checkpoints share by hard links.
inline bool IsDataFile(std::string_view name) {
  return name.ends_with(".sst") || name.ends_with(".blob");
}

// Equal exactly for nodes whose logs are interchangeable. `new-cluster` changes the cluster ID, and
// founding again from the same member list changes the history ID.
std::string ClusterKey(const engine::Identity& identity, uint64_t history_id);

struct Manifest {
  struct File {
    std::string name;  // a single path component
    uint64_t size = 0;
    uint64_t modified_ns = 0;
    uint32_t crc = 0;  // only in a repository
  };

  std::string cluster_key() const { return ClusterKey(identity, history_id); }
  uint64_t total_bytes() const;
  const File* Find(std::string_view name) const;
  // "node 1, entry 42, taken 2026-01-02T03:04:05.678Z, 1.5 MB"
  std::string Describe() const;
  std::string Encode() const;
  // Reads the header of a file of that kind.
  static Result<Manifest> Read(std::string_view kind, FrameReader* frames);

  engine::Identity identity;
  uint64_t history_id = 0;
  uint8_t machine_version = 0;
  raft::Index index = 0;  // of the last applied entry
  int64_t entry_ms = 0;   // its wall-clock time
  int64_t taken_ms = 0;   // all writes acknowledged before this time are included
  std::vector<File> files;
  std::string shard = {};  // an encoded Survey; empty unless the node is in a shard
};

}  // namespace metastore::backup
