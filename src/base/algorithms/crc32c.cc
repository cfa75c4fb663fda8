#include "base/algorithms/crc32c.h"

#include <isa-l/crc.h>

#include <algorithm>

namespace metastore {

uint32_t ExtendCrc32c(uint32_t crc, std::string_view bytes) {
  // ISA-L takes an int length and a mutable pointer that it only reads. It does not invert.
  constexpr size_t kMaxBytesPerCall = size_t{1} << 30;
  while (!bytes.empty()) {
    const size_t size = std::min(bytes.size(), kMaxBytesPerCall);
    auto* data = reinterpret_cast<unsigned char*>(const_cast<char*>(bytes.data()));
    crc = ~crc32_iscsi(data, static_cast<int>(size), ~crc);
    bytes.remove_prefix(size);
  }
  return crc;
}

}  // namespace metastore
