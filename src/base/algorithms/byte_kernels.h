// Loops over the bytes of bitmaps and HyperLogLogs. Each is written once, with the compiler's
// vector types, and compiled for the base instruction set and for AVX2. They use only integers, so
// the results are the same on every processor.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace metastore {

struct ByteKernels {
  uint64_t (*count_ones)(std::string_view bytes);
  // Replaces each bit x of `into` with bit 2x + y of `truth`, where y is the same bit of `other`.
  void (*combine)(unsigned truth, char* into, std::string_view other);
  // Raises each of `ranks` to its field of `packed`, which has four 6-bit fields in every three
  // bytes, starting at the lowest bit.
  void (*raise_ranks)(uint8_t* ranks, std::string_view packed);
};

extern const ByteKernels kBaseByteKernels;
const ByteKernels& BestByteKernels();

}  // namespace metastore
