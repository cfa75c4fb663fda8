#include "base/algorithms/crc16.h"

#include <array>

namespace metastore {
namespace {

// kCrc16Tables[n][b] is the CRC of the byte b followed by n zero bytes.
constexpr std::array<std::array<uint16_t, 256>, 8> kCrc16Tables = [] {
  std::array<std::array<uint16_t, 256>, 8> tables{};
  for (unsigned byte = 0; byte < 256; ++byte) {
    unsigned crc = byte << 8;
    for (auto& table : tables) {
      for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
      table[byte] = static_cast<uint16_t>(crc);
    }
  }
  return tables;
}();

// Consumes kBytes bytes with independent lookups instead of a chain of them.
template <size_t kBytes>
unsigned TakeSlice(unsigned crc, std::string_view* bytes) {
  const auto at = [&](size_t i) { return static_cast<unsigned char>((*bytes)[i]); };
  unsigned next =
      kCrc16Tables[kBytes - 1][(crc >> 8) ^ at(0)] ^ kCrc16Tables[kBytes - 2][(crc & 0xff) ^ at(1)];
#pragma GCC unroll 8
  for (size_t i = 2; i < kBytes; ++i) next ^= kCrc16Tables[kBytes - 1 - i][at(i)];
  bytes->remove_prefix(kBytes);
  return next;
}

}  // namespace

uint16_t Crc16(std::string_view bytes) {
  unsigned crc = 0;
  while (bytes.size() >= 8) crc = TakeSlice<8>(crc, &bytes);
  if (bytes.size() >= 4) crc = TakeSlice<4>(crc, &bytes);
  if (bytes.size() >= 2) crc = TakeSlice<2>(crc, &bytes);
  if (!bytes.empty()) {
    crc = (crc << 8) ^ kCrc16Tables[0][(crc >> 8) ^ static_cast<unsigned char>(bytes[0])];
  }
  return static_cast<uint16_t>(crc);
}

int KeySlot(std::string_view key) {
  size_t open = key.find('{');
  if (open != key.npos) {
    size_t close = key.find('}', open + 1);
    if (close != key.npos && close != open + 1) key = key.substr(open + 1, close - open - 1);
  }
  return Crc16(key) & (kSlots - 1);
}

}  // namespace metastore
