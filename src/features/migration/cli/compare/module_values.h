// Hashes of JSON documents and Bloom filters that leave out what equal servers may differ in.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace metastore::compare {

// Ignores the order of members, which Redis changes when it deletes one, and the spelling of
// numbers and strings.
uint64_t HashOfDocument(std::string_view text);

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

}  // namespace metastore::compare
