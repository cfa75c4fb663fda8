// WriteBacklog: the recorded writes that wait to be sent, oldest first. All but the first
// few megabytes are kept in a file that a crash loses.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "disk/spill_file.h"

namespace metastore {

class WriteBacklog {
 public:
  // Without a directory everything stays in memory.
  explicit WriteBacklog(std::string directory) : directory_(std::move(directory)) {}

  // No block ends inside the bytes. Fails if the disk is full.
  Status Append(std::string_view steps);
  // Ends the last block, and returns the number of blocks.
  Result<size_t> Seal();
  // Removes the oldest block, which must be sealed.
  Result<std::string> Pop();

  // For several readers. A position counts all bytes that were ever appended, and must be among
  // those that are kept. Read may return less than there is.
  Result<std::string> Read(uint64_t position, size_t max_bytes) const;
  // Drops the whole blocks before the position.
  void DropBefore(uint64_t position);

  uint64_t bytes() const { return bytes_; }
  uint64_t end() const { return end_; }

 private:
  struct Block {
    uint64_t end;  // its position
    std::string steps;
    std::shared_ptr<const SpilledBytes> spilled;  // in place of `steps`
  };

  const std::string directory_;
  std::shared_ptr<SpillFile> file_;
  std::deque<Block> blocks_;
  std::string open_block_;
  uint64_t bytes_ = 0;
  uint64_t end_ = 0;
};

}  // namespace metastore
