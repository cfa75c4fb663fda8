// Hints that load memory into the processor's cache. The addresses need not be valid.
#pragma once

#include <cstddef>
#include <cstdint>

namespace metastore {

// Covers the cache lines of [address + from, address + from + bytes).
inline void Prefetch(const void* address, size_t bytes = 1, ptrdiff_t from = 0) {
  constexpr uintptr_t kLineBytes = 64;
  const uintptr_t begin = reinterpret_cast<uintptr_t>(address) + static_cast<uintptr_t>(from);
  for (uintptr_t at = 0; at < begin % kLineBytes + bytes; at += kLineBytes) {
    __builtin_prefetch(reinterpret_cast<const void*>(begin - begin % kLineBytes + at));
  }
  // g++ removes calls of a function that does nothing but prefetch.
  asm volatile("");
}

}  // namespace metastore
