// DirectReader: reads a file from the disk itself, because the page cache can hide damage. It
// neither fills nor evicts that cache, unless the file system refuses O_DIRECT. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/status.h"

namespace metastore::engine {

struct ReadRules {
  // Called before each read. It may sleep, and its error ends the reading.
  std::function<Status(uint64_t bytes)> pace = {};
  // For a caller that verifies what it will then copy through the page cache.
  bool uses_cache = false;
};

class DirectReader {
 public:
  static constexpr size_t kPieceBytes = 256 << 10;

  explicit DirectReader(ReadRules rules) : rules_(std::move(rules)) {}
  ~DirectReader();
  DirectReader(const DirectReader&) = delete;
  DirectReader& operator=(const DirectReader&) = delete;

  Status Open(const std::string& path);
  // What the file has grown by since Open is not read.
  uint64_t size() const { return size_; }
  // Shorter only at the end of the file. The bytes are valid until the next call.
  Result<std::string_view> Read(uint64_t offset, size_t bytes = kPieceBytes);

 private:
  const ReadRules rules_;
  std::string path_;
  int fd_ = -1;
  bool is_direct_ = false;
  uint64_t size_ = 0;
  std::string buffer_;
};

}  // namespace metastore::engine
