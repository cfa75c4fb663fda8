// A SpillFile as a tool uses it: written once, read as a stream, and interrupted by signals.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "disk/spill_file.h"
#include "rdb/input.h"

namespace metastore::migration {

class ScratchFile {
 public:
  // The first Append creates it.
  explicit ScratchFile(std::string directory) : directory_(std::move(directory)) {}
  Status Append(std::string_view bytes);
  uint64_t size() const { return file_ == nullptr ? 0 : file_->used_bytes(); }
  // The file must outlive the source.
  rdb::Source ReadFrom(uint64_t offset) const;

 private:
  Status Failure(std::string_view action) const;

  const std::string directory_;
  std::shared_ptr<SpillFile> file_;
};

// An error after SIGINT or SIGTERM.
Status CheckInterrupt();

}  // namespace metastore::migration
