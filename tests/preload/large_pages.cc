// For LD_PRELOAD: jemalloc seems to count in pages of 16 times their size, as Debian's does on
// arm64.
#include <dlfcn.h>

#include <cstring>

// NOLINTNEXTLINE(readability-identifier-naming): the name is jemalloc's
extern "C" int mallctl(const char* name, void* old, size_t* size, void* value, size_t value_size) {
  static const auto next = reinterpret_cast<decltype(&mallctl)>(dlsym(RTLD_NEXT, "mallctl"));
  if (const int error = next(name, old, size, value, value_size)) return error;
  if (std::strcmp(name, "arenas.page") == 0) *static_cast<size_t*>(old) *= 16;
  if (std::strstr(name, ".pdirty") != nullptr) *static_cast<size_t*>(old) /= 16;
  return 0;
}
