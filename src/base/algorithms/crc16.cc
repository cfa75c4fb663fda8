#include "base/algorithms/crc16.h"

#include <array>

namespace metastore {
namespace {

constexpr std::array<uint16_t, 256> kTable = [] {
  std::array<uint16_t, 256> table{};
  for (unsigned byte = 0; byte < 256; ++byte) {
    unsigned crc = byte << 8;
    for (int bit = 0; bit < 8; ++bit) crc = (crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0);
    table[byte] = static_cast<uint16_t>(crc);
  }
  return table;
}();

// kShifted[n][b] is the CRC of the byte b followed by n + 1 zero bytes.
constexpr std::array<std::array<uint16_t, 256>, 3> kShifted = [] {
  std::array<std::array<uint16_t, 256>, 3> tables{};
  for (unsigned byte = 0; byte < 256; ++byte) {
    uint16_t crc = kTable[byte];
    for (auto& table : tables)
      table[byte] = crc = static_cast<uint16_t>(crc << 8) ^ kTable[crc >> 8];
  }
  return tables;
}();

}  // namespace

uint16_t Crc16(std::string_view bytes) {
  unsigned crc = 0;
  // Four independent look-ups at a time instead of a chain of them.
  for (; bytes.size() >= 4; bytes.remove_prefix(4)) {
    const auto at = [&](size_t i) { return static_cast<unsigned char>(bytes[i]); };
    crc = kShifted[2][(crc >> 8) ^ at(0)] ^ kShifted[1][(crc & 0xff) ^ at(1)] ^ kShifted[0][at(2)] ^
          kTable[at(3)];
  }
  for (char c : bytes) {
    crc = ((crc << 8) & 0xffff) ^ kTable[(crc >> 8) ^ static_cast<unsigned char>(c)];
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
