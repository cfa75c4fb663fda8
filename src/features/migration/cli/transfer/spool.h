// Spool: holds decoded data in temporary files until all of the input has been validated.
//
// Small keys come out in the order in which RocksDB stores them, by an external merge sort. The
// node's flushes then do not overlap, so compaction has nothing to merge and the cost of a key does
// not grow with their number. The order affects only speed.
//
//   run    := (order:be64 size:be32 record)*
//   chunks := (size:be64 chunk)*                  libraries and large keys, in input order
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "features/migration/cli/transfer/scratch_file.h"
#include "rdb/chunk.h"

namespace metastore::migration {

class Spool {
 public:
  static constexpr size_t kRunBytes = 16 << 20;

  // `run_bytes` are sorted in memory at a time.
  explicit Spool(const std::string& directory, size_t run_bytes = kRunBytes);

  Status AddPiece(const rdb::KeyHeader& key, const rdb::Piece& piece);
  Status AddLibrary(std::string_view code) { return unsorted_.AddLibrary(code); }

  // Call these once, in this order.
  Status Finish();
  Status Drain(const rdb::ChunkBuilder::Emit& emit);
  // The total size of the chunks, after Finish.
  uint64_t bytes() const { return bytes_; }

 private:
  struct Slot {
    uint64_t order;
    uint32_t offset;  // in records_
    uint32_t size;
  };

  Status WriteRun();
  Status MergeRuns(size_t first, size_t end, rdb::ChunkBuilder& out);

  const size_t run_bytes_;
  ScratchFile runs_;
  ScratchFile chunks_;
  rdb::ChunkBuilder unsorted_;
  std::string records_;
  std::vector<Slot> slots_;
  std::vector<uint64_t> run_offsets_ = {0};
  uint64_t bytes_ = 0;
};

}  // namespace metastore::migration
