// The running reads that hold much of the memory for reads (memory_budget.h). When that runs out,
// the read that holds the most is stopped, and the one that needs its memory waits. Any thread.
#pragma once

#include <cstdint>

namespace metastore {

class MemoryBudget;

namespace large_reads {

// A read is large from this size on.
inline constexpr uint64_t kMinBytes = 4 << 20;

// For a large read on this thread, whenever it has grown, and after it has returned its memory.
void Hold(const MemoryBudget* read, uint64_t bytes);
void End(const MemoryBudget* read);

bool MustStop(const MemoryBudget* read);
// Asks the largest read of another thread to stop if it holds more than `bytes`, and waits briefly.
// True: that read has ended.
bool StopLargerThan(uint64_t bytes);

}  // namespace large_reads
}  // namespace metastore
