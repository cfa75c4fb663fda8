#include "base/algorithms/byte_kernels.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace metastore {
namespace {

using WideWords [[gnu::vector_size(32)]] = uint64_t;
using PackedBytes [[gnu::vector_size(16)]] = uint8_t;
using PackedGroups [[gnu::vector_size(16)]] = uint32_t;

[[gnu::always_inline]] inline uint64_t CountOnes(std::string_view bytes) {
  constexpr size_t kMaxSummands = 31;  // of up to 8 each, in one byte
  constexpr uint64_t kEvenBytes = 0x00ff00ff00ff00ff;
  uint64_t count = 0;
  while (const size_t summands = std::min(bytes.size() / sizeof(WideWords), kMaxSummands)) {
    WideWords sums = {};
    for (size_t i = 0; i < summands; ++i) {
      WideWords x;
      std::memcpy(&x, bytes.data() + i * sizeof x, sizeof x);
      x -= x >> 1 & 0x5555555555555555;
      x = (x & 0x3333333333333333) + (x >> 2 & 0x3333333333333333);
      sums += (x + (x >> 4)) & 0x0f0f0f0f0f0f0f0f;
    }
    bytes.remove_prefix(summands * sizeof(WideWords));
    sums = (sums & kEvenBytes) + (sums >> 8 & kEvenBytes);
    count += (sums[0] + sums[1] + sums[2] + sums[3]) * 0x0001000100010001 >> 48;
  }
  for (const char byte : bytes) count += std::popcount(static_cast<uint8_t>(byte));
  return count;
}

// Every function of two bits is an exclusive or of some of 1, x, y and xy.
[[gnu::always_inline]] inline void CombineBytes(unsigned truth, char* into,
                                                std::string_view other) {
  const auto mask = [truth](unsigned rows) { return -uint64_t{std::popcount(truth & rows) % 2U}; };
  const uint64_t one = mask(0b0001), of_y = mask(0b0011), of_x = mask(0b0101), both = mask(0b1111);
  size_t at = 0;
  for (WideWords x, y; at + sizeof x <= other.size(); at += sizeof x) {
    std::memcpy(&x, into + at, sizeof x);
    std::memcpy(&y, other.data() + at, sizeof y);
    x = one ^ (y & of_y) ^ (x & (of_x ^ (y & both)));
    std::memcpy(into + at, &x, sizeof x);
  }
  for (; at < other.size(); ++at) {
    const uint64_t x = static_cast<uint8_t>(into[at]), y = static_cast<uint8_t>(other[at]);
    into[at] = static_cast<char>(one ^ (y & of_y) ^ (x & (of_x ^ (y & both))));
  }
}

[[gnu::always_inline]] inline void RaiseRanks(uint8_t* ranks, std::string_view packed) {
  static_assert(std::endian::native == std::endian::little);
  for (; packed.size() >= sizeof(PackedBytes); packed.remove_prefix(12), ranks += 16) {
    PackedBytes in, old;
    std::memcpy(&in, packed.data(), sizeof in);
    std::memcpy(&old, ranks, sizeof old);
    const auto x = std::bit_cast<PackedGroups>(
        __builtin_shufflevector(in, in, 0, 1, 2, 3, 3, 4, 5, 6, 6, 7, 8, 9, 9, 10, 11, 12));
    in = std::bit_cast<PackedBytes>((x & 0x3f) | (x << 2 & 0x3f00) | (x << 4 & 0x3f0000) |
                                    (x << 6 & 0x3f000000));
    old = in > old ? in : old;
    std::memcpy(ranks, &old, sizeof old);
  }
  for (; packed.size() >= 3; packed.remove_prefix(3)) {
    uint32_t x = 0;
    std::memcpy(&x, packed.data(), 3);
    for (int i = 0; i < 4; ++i, x >>= 6, ++ranks) *ranks = std::max<uint8_t>(*ranks, x & 0x3f);
  }
}

#if defined(__x86_64__)
template <auto kKernel, class... Args>
[[gnu::target("avx2")]] auto WithAvx2(Args... args) {
  return kKernel(args...);
}
#endif

}  // namespace

constinit const ByteKernels kBaseByteKernels = {CountOnes, CombineBytes, RaiseRanks};

const ByteKernels& BestByteKernels() {
#if defined(__x86_64__)
  static constexpr ByteKernels kAvx2 = {WithAvx2<CountOnes, std::string_view>,
                                        WithAvx2<CombineBytes, unsigned, char*, std::string_view>,
                                        WithAvx2<RaiseRanks, uint8_t*, std::string_view>};
  if (__builtin_cpu_supports("avx2")) return kAvx2;
#endif
  return kBaseByteKernels;
}

}  // namespace metastore
