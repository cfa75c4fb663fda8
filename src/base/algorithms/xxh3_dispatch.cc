// Makes XXH3 use the processor's widest vectors for long inputs. The results are the same.
//
// libxxhash's plain functions use SSE2 on x86-64. Some builds of it, such as Debian's, also export
// variants that choose AVX2 or AVX-512 at run time. The linker sends all calls of the plain
// functions here (mk/toolchain.mk), and a variant that the library lacks is null.
#include <cstddef>
#include <cstdint>

namespace {

// XXH3 uses no vectors for shorter inputs.
constexpr size_t kMinVectorBytes = 241;

}  // namespace

// NOLINTBEGIN(bugprone-reserved-identifier,readability-identifier-naming)
extern "C" {

uint64_t __real_XXH3_64bits(const void* data, size_t size);
uint64_t __real_XXH3_64bits_withSeed(const void* data, size_t size, uint64_t seed);
__attribute__((weak)) uint64_t XXH3_64bits_dispatch(const void* data, size_t size);
__attribute__((weak)) uint64_t XXH3_64bits_withSeed_dispatch(const void* data, size_t size,
                                                             uint64_t seed);

uint64_t __wrap_XXH3_64bits(const void* data, size_t size) {
  const bool dispatches = size >= kMinVectorBytes && XXH3_64bits_dispatch != nullptr;
  return dispatches ? XXH3_64bits_dispatch(data, size) : __real_XXH3_64bits(data, size);
}

uint64_t __wrap_XXH3_64bits_withSeed(const void* data, size_t size, uint64_t seed) {
  const bool dispatches = size >= kMinVectorBytes && XXH3_64bits_withSeed_dispatch != nullptr;
  return dispatches ? XXH3_64bits_withSeed_dispatch(data, size, seed)
                    : __real_XXH3_64bits_withSeed(data, size, seed);
}

}  // extern "C"
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)
