#include "base/memory_budget.h"

#include <algorithm>
#include <atomic>

#include "base/unwind.h"

namespace metastore {
namespace {

std::atomic<uint64_t> read_pool_bytes{UINT64_MAX};
std::atomic<uint64_t> drawn_bytes{0};

}  // namespace

void MemoryBudget::SetReadPoolBytes(uint64_t bytes) { read_pool_bytes = bytes; }

uint64_t MemoryBudget::ReadPoolBytes() { return read_pool_bytes; }

void MemoryBudget::GrowOrThrow(uint64_t bytes) {
  if (pooled_) {
    const uint64_t more = std::max(bytes - left(), kReadStepBytes);
    for (uint64_t drawn = drawn_bytes; drawn + more <= read_pool_bytes;) {
      if (!drawn_bytes.compare_exchange_weak(drawn, drawn + more)) continue;
      limit_bytes_ += more;
      return;
    }
  }
  exceeded_ = true;
  throw unwind::MemoryExceeded();
}

void MemoryBudget::ReturnToPool() const { drawn_bytes -= limit_bytes_ - kReadStepBytes; }

}  // namespace metastore
