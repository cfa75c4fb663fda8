// The heap gate stands between the allocator and the system. It counts the pages that the heap
// holds, and calls on a keeper thread before the heap grows past a level. So all memory is counted,
// whichever part of the program or library allocates it, and the allocator's fast path is
// unchanged.
//
// A thread that waits here may hold any lock, also one that the keeper needs. Its wait is therefore
// bounded, and short unless the allocation is large.
#pragma once

#include <chrono>
#include <cstdint>

namespace metastore::heap_gate {

// Call it before the heap is large. It does nothing unless the allocator is jemalloc.
void Install();
bool IsInstalled();

// The heap's pages that may be resident, with those that threads are waiting for.
int64_t HeapBytes();
// For memory that the caller maps by itself: before it takes more, and after it has returned some.
void Take(uint64_t bytes);
void Return(uint64_t bytes);

// The rest is for the keeper. It gets an arena of its own, whose locks no waiting thread holds.
void BecomeKeeper();
// Returns after the interval, or as soon as the heap reaches a level.
void AwaitRound(std::chrono::milliseconds interval);
// Ends that wait. Any thread.
void WantRound();
// Lets the threads go on that were waiting when the round began. When HeapBytes passes the first
// level, the next round begins; past the second, allocations wait for it.
void EndRound(int64_t wake_bytes, int64_t wait_bytes);

}  // namespace metastore::heap_gate
