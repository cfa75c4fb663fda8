// The arithmetic of vectors. Each sum has kLanes partial sums that are added in a fixed order, so
// AVX2, SSE2 and NEON give the same bits.
#pragma once

#include <cstdint>

#include "features/search/vector/elements.h"

namespace metastore::search {

struct Kernels {
  // `count` is a multiple of kLanes.
  double (*dot)(const double* a, const double* b, size_t count);
  double (*squared_gap)(const double* a, const double* b, size_t count);
  // The codes are from -127 to 127.
  int32_t (*dot_codes)(const int8_t* a, const int8_t* b, size_t count);
};

// With the instructions that every processor of the architecture has: SSE2 or NEON.
extern const Kernels kBaseKernels;
// The fastest that this processor can run.
const Kernels& BestKernels();

inline double Dot(const Vector& a, const Vector& b) {
  return BestKernels().dot(a.data(), b.data(), a.size());
}

// The distance that queries report and order by. It has the precision of a float, except in a
// FLOAT64 field.
double Distance(const VectorSpec& spec, const Vector& a, const Vector& b);

}  // namespace metastore::search
