// CRC-32C (Castagnoli): the checksum of log records, peer frames and snapshots. Computed by ISA-L.
#pragma once

#include <cstdint>
#include <string_view>

namespace metastore {

// ExtendCrc32c(Crc32c(a), b) == Crc32c(a followed by b).
uint32_t ExtendCrc32c(uint32_t crc, std::string_view bytes);
inline uint32_t Crc32c(std::string_view bytes) { return ExtendCrc32c(0, bytes); }

}  // namespace metastore
