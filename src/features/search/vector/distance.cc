#include "features/search/vector/distance.h"

#include <algorithm>
#include <cfloat>
#include <cmath>

#if defined(__x86_64__)
#include <immintrin.h>
#endif

namespace metastore::search {
namespace {

// The compiler turns the inner loop into vector instructions of the function that it is part of.
template <bool kOfGaps>
[[gnu::always_inline]] inline double SumOfProducts(const double* a, const double* b, size_t count) {
  double sums[kLanes] = {};
  for (size_t i = 0; i < count; i += kLanes) {
    for (size_t lane = 0; lane < kLanes; ++lane) {
      const double x = a[i + lane], y = b[i + lane];
      sums[lane] += kOfGaps ? (x - y) * (x - y) : x * y;
    }
  }
  double total = 0;
  for (const double sum : sums) total += sum;
  return total;
}

int32_t DotCodes(const int8_t* a, const int8_t* b, size_t count) {
  int32_t sum = 0;
  for (size_t i = 0; i < count; i += kLanes) {
    for (size_t lane = 0; lane < kLanes; ++lane) sum += a[i + lane] * b[i + lane];
  }
  return sum;
}

#if defined(__x86_64__)
template <bool kOfGaps>
[[gnu::target("avx2")]] double SumWithAvx2(const double* a, const double* b, size_t count) {
  return SumOfProducts<kOfGaps>(a, b, count);
}

// NOLINTBEGIN(portability-simd-intrinsics): the compiler does not find this form.
[[gnu::target("avx2")]] int32_t DotCodesWithAvx2(const int8_t* a, const int8_t* b, size_t count) {
  __m256i sums = _mm256_setzero_si256();
  for (size_t i = 0; i < count; i += kLanes) {
    const __m256i x = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(a + i));
    const __m256i y = _mm256_loadu_si256(reinterpret_cast<const __m256i*>(b + i));
    // The multiplication needs one unsigned operand, so the sign of x moves to y.
    const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(x), _mm256_sign_epi8(y, x));
    sums = _mm256_add_epi32(sums, _mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
  }
  __m128i sum = _mm_add_epi32(_mm256_castsi256_si128(sums), _mm256_extracti128_si256(sums, 1));
  sum = _mm_hadd_epi32(sum, sum);
  return _mm_cvtsi128_si32(_mm_hadd_epi32(sum, sum));
}
// NOLINTEND(portability-simd-intrinsics)
#endif

}  // namespace

constinit const Kernels kBaseKernels = {SumOfProducts<false>, SumOfProducts<true>, DotCodes};

const Kernels& BestKernels() {
#if defined(__x86_64__)
  static constexpr Kernels kAvx2 = {SumWithAvx2<false>, SumWithAvx2<true>, DotCodesWithAvx2};
  if (__builtin_cpu_supports("avx2")) return kAvx2;
#endif
  return kBaseKernels;
}

double Distance(const VectorSpec& spec, const Vector& a, const Vector& b) {
  double distance = 0;
  if (spec.metric == Metric::kL2) {
    distance = BestKernels().squared_gap(a.data(), b.data(), a.size());
  } else if (spec.metric == Metric::kInnerProduct) {
    distance = 1 - Dot(a, b);
  } else {
    const double aa = Dot(a, a), bb = Dot(b, b);
    // The root of the product is exact for equal vectors, but the product may be out of range.
    const double lengths =
        std::isnormal(aa * bb) ? std::sqrt(aa * bb) : std::sqrt(aa) * std::sqrt(bb);
    distance = std::min(aa, bb) < DBL_MIN ? 1 : std::clamp(1 - Dot(a, b) / lengths, 0.0, 2.0);
  }
  if (spec.element == Element::kFloat64 || std::abs(distance) > FLT_MAX) return distance;
  return static_cast<float>(distance);
}

}  // namespace metastore::search
