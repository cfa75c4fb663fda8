#include "script/heap_loan.h"

#include <algorithm>

#include "base/memory_budget.h"
#include "base/os/heap_gate.h"
#include "base/unwind.h"
#include "script/arena.h"

namespace metastore::script {

HeapLoan::~HeapLoan() {
  if (arena_ != nullptr) arena_->Shrink();
  if (covered_bytes_ > kFreeBytes) heap_gate::Return(covered_bytes_ - kFreeBytes);
}

void HeapLoan::Grow(Arena* arena, uint64_t bytes) {
  arena_ = arena;
  const uint64_t more = std::max(bytes - covered_bytes_, kStepBytes);
  try {
    MemoryBudget::Require(more + arena->outside_bytes);
    MemoryBudget::Hold(more);
    heap_gate::Take(more);
    covered_bytes_ += more;
  } catch (const unwind::MemoryExceeded&) {
    // Only Lua's own exceptions may unwind through Lua. The budget remembers the overrun.
  } catch (const unwind::Interrupted&) {
    // It was waiting for memory. Its watcher decides the reply, as for any stopped script.
  }
}

}  // namespace metastore::script
