// WriteBacklog: the recorded writes of a move that wait to be sent, oldest first. All but the first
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

namespace metastore::sharding {

class WriteBacklog {
 public:
  // Without a directory everything stays in memory.
  explicit WriteBacklog(std::string directory) : directory_(std::move(directory)) {}

  // Takes whole steps. Fails if the backlog is too large, or the disk is full.
  Status Append(std::string_view steps);
  // Ends the last block, and returns the number of blocks.
  Result<size_t> Seal();
  // Removes the oldest block, which must be sealed.
  Result<std::string> Pop();

  uint64_t bytes() const { return bytes_; }

 private:
  struct Block {
    std::string steps;
    std::shared_ptr<const SpilledBytes> spilled;  // in place of `steps`
  };

  const std::string directory_;
  std::shared_ptr<SpillFile> file_;
  std::deque<Block> blocks_;
  std::string open_block_;
  uint64_t bytes_ = 0;
};

}  // namespace metastore::sharding
