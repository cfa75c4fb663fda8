// An allocator for large tables with random access, whose time otherwise goes to misses of the TLB.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <memory>
#include <new>

#include "base/os/pages.h"

namespace metastore::search {

// NOLINTBEGIN(readability-identifier-naming): the standard library fixes these names.
template <class T>
struct HugePageAllocator {
  using value_type = T;
  static constexpr size_t kPageBytes = 2 << 20;
  static constexpr size_t kMinCount = kPageBytes / sizeof(T);

  static size_t Rounded(size_t count) { return (count + kMinCount - 1) / kMinCount * kPageBytes; }

  T* allocate(size_t count) {
    if (count < kMinCount) return std::allocator<T>().allocate(count);
    void* const memory =
        ::mmap(nullptr, Rounded(count), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) throw std::bad_alloc();
    os::PreferHugePages(memory, Rounded(count));
    return static_cast<T*>(memory);
  }
  void deallocate(T* memory, size_t count) {
    if (count < kMinCount) return std::allocator<T>().deallocate(memory, count);
    ::munmap(memory, Rounded(count));
  }
  bool operator==(const HugePageAllocator&) const = default;
};
// NOLINTEND(readability-identifier-naming)

}  // namespace metastore::search
