#include "script/heap_loan.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "base/unwind.h"
#include "script/arena.h"

namespace metastore::script {

HeapLoan::~HeapLoan() {
  current_ = outer_;
  if (arena_ != nullptr) arena_->Shrink();
}

bool HeapLoan::Grow(Arena* arena, uint64_t bytes) {
  arena_ = arena;
  const uint64_t more = std::max(bytes - covered_bytes_, kStepBytes);
  try {
    MemoryBudget::Hold(more);
  } catch (const unwind::MemoryExceeded&) {
    // Only Lua's own exceptions may unwind through Lua. The budget remembers the overrun.
    return false;
  }
  covered_bytes_ += more;
  return true;
}

}  // namespace metastore::script
