// Faster functions with the same results, to which the linker sends calls on Linux
// (mk/toolchain.mk, mk/build.mk).
//
// libxxhash's plain functions use SSE2 on x86-64. Some builds of it, such as Debian's, also export
// variants that choose AVX2 or AVX-512 at run time. A variant that the library lacks is null.
#include <cstddef>
#include <cstdint>

#include "base/algorithms/crc32c.h"
#include "base/os/platform.h"

#if METASTORE_LINUX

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

// Debian's RocksDB computes the CRC32C of blobs in software. A static link replaces that function.
uint32_t __wrap__ZN7rocksdb6crc32c6ExtendEjPKcm(uint32_t crc, const char* data, size_t size) {
  return metastore::ExtendCrc32c(crc, {data, size});
}

}  // extern "C"
// NOLINTEND(bugprone-reserved-identifier,readability-identifier-naming)

#endif
