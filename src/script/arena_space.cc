#include "script/arena_space.h"

#include <sys/mman.h>
#include <sys/resource.h>

#include <string>

#include "base/check.h"
#include "base/os/pages.h"

namespace metastore::script {
namespace {

constexpr uint64_t kGrowthBytes = 1 << 20;
// Linux puts a program and its heap either near 0 or above 85 TB, and other mappings above 20 TB.
constexpr uint64_t kFirstUnusedAddress = uint64_t{4} << 40;
constexpr uint64_t kMaxGrowingSpaces = 2048;

uint64_t RoundUp(uint64_t bytes, uint64_t unit) { return (bytes + unit - 1) / unit * unit; }

// Null on failure. With `at`, maps there or not at all.
char* MapPages(char* at, uint64_t bytes) {
  void* mapped =
      ::mmap(at, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (mapped == MAP_FAILED) return nullptr;
  if (at == nullptr || mapped == at) return static_cast<char*>(mapped);
  CHECK_EQ(::munmap(mapped, bytes), 0);
  return nullptr;
}

char* ReserveWholeRange() {
  for (const auto resource : {RLIMIT_AS, RLIMIT_DATA}) {
    rlimit limit = {};
    if (::getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY) return nullptr;
  }
  char* const mapped = MapPages(nullptr, ArenaSpace::kAlignment + ArenaSpace::kMaxBytes);
  if (mapped == nullptr) return nullptr;
  const auto start = reinterpret_cast<uintptr_t>(mapped);
  const uint64_t skipped = RoundUp(start, ArenaSpace::kAlignment) - start;
  if (skipped > 0) CHECK_EQ(::munmap(mapped, skipped), 0);
  CHECK_EQ(::munmap(mapped + skipped + ArenaSpace::kMaxBytes, ArenaSpace::kAlignment - skipped), 0);
  return mapped + skipped;
}

}  // namespace

Status ArenaSpace::Probe(uint64_t bytes) {
  if (ArenaSpace().Extend(bytes)) return Status::Ok();
  return Status::IoError("cannot map " + std::to_string(bytes) +
                         " bytes for Lua scripts: raise the process's memory limits (ulimit -v, "
                         "ulimit -d), or lower command-memory");
}

ArenaSpace::ArenaSpace()
    : base_(ReserveWholeRange()),
      reserved_(base_ != nullptr),
      mapped_bytes_(reserved_ ? kMaxBytes : 0) {
  for (uint64_t i = 0; base_ == nullptr && i < kMaxGrowingSpaces; ++i) {
    // NOLINTNEXTLINE(performance-no-int-to-ptr): mmap takes the address as a pointer.
    base_ = MapPages(reinterpret_cast<char*>(kFirstUnusedAddress + i * kAlignment), kGrowthBytes);
    if (base_ != nullptr) mapped_bytes_ = kGrowthBytes;
  }
}

ArenaSpace::~ArenaSpace() {
  if (base_ != nullptr) ::munmap(base_, mapped_bytes_);
}

bool ArenaSpace::Map(uint64_t bytes) {
  CHECK_LE(bytes, kMaxBytes);
  const uint64_t more = RoundUp(bytes, kGrowthBytes) - mapped_bytes_;
  if (base_ == nullptr || MapPages(base_ + mapped_bytes_, more) == nullptr) return false;
  mapped_bytes_ += more;
  return true;
}

void ArenaSpace::Shrink(uint64_t kept_bytes, uint64_t used_bytes) {
  CHECK_LT(kept_bytes, used_bytes);
  if (reserved_) {
    CHECK(os::DiscardPages(base_ + kept_bytes, used_bytes - kept_bytes));
    return;
  }
  CHECK_EQ(::munmap(base_ + kept_bytes, mapped_bytes_ - kept_bytes), 0);
  mapped_bytes_ = kept_bytes;
}

}  // namespace metastore::script
