// A temporary file without a name, so that it disappears however the process ends.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"
#include "rdb/input.h"

namespace metastore::transfer {

class ScratchFile {
 public:
  // The first Append creates it.
  explicit ScratchFile(std::string directory) : directory_(std::move(directory)) {}
  ~ScratchFile();
  ScratchFile(const ScratchFile&) = delete;
  ScratchFile& operator=(const ScratchFile&) = delete;

  Status Append(std::string_view bytes);
  uint64_t size() const { return size_; }
  // The file must outlive the source.
  rdb::Source ReadFrom(uint64_t offset) const;

 private:
  Status Failure(std::string_view action) const;

  const std::string directory_;
  int fd_ = -1;
  uint64_t size_ = 0;
};

// An error after SIGINT or SIGTERM.
Status CheckInterrupt();

}  // namespace metastore::transfer
