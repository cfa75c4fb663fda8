// The limit of a queue between threads or nodes. A busy node fills several of them at once, so none
// may take much of its memory. Nothing replicated may depend on the result. Any thread.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include "base/memory.h"

namespace metastore {

// The server keeps it at `node-memory`, or at the limit that is in force.
inline std::atomic<uint64_t>& NodeMemoryBytes() {
  static std::atomic<uint64_t> bytes{server::MemoryLimit()};
  return bytes;
}

inline uint64_t QueueBytes(uint64_t max_bytes) {
  return std::min(max_bytes, NodeMemoryBytes() / 16);
}

}  // namespace metastore
