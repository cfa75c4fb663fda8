// Decompresses LZF (base/algorithms/lzf.h) incrementally. liblzf needs the whole input and output
// in memory, and a string can have 512 MB.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "rdb/input.h"

namespace metastore::rdb {

class LzfStream {
 public:
  LzfStream(Input* in, uint64_t compressed_bytes) : in_(in), left_(compressed_bytes) {}

  // Returns 0 at the end or if the data is invalid.
  size_t Read(char* buffer, size_t size);
  // Whether all of the data was valid and has been read.
  bool finished() const { return valid_ && left_ == 0 && delivered_ == window_.size(); }

 private:
  bool TakeByte(uint8_t* byte);
  bool DecodeRun();

  Input* const in_;
  uint64_t left_;
  std::string window_;
  size_t delivered_ = 0;  // of window_
  bool valid_ = true;
};

}  // namespace metastore::rdb
