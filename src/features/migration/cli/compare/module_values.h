// A hash of Bloom filters that leaves out what equal servers may differ in.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::migration {

// Hashes the chunks of BF.SCANDUMP, wherever the server splits the bitmaps.
class FilterHash {
 public:
  // The first chunk is the header.
  void Add(std::string_view chunk);
  uint64_t Finish() const;

 private:
  bool has_header_ = false;
  uint64_t hash_ = 0;
  std::string block_;  // not hashed yet
};

}  // namespace metastore::migration
