// ArenaSpace: the addresses of one Arena, which start at a multiple of 4 GB.
//
// Normally the whole range is reserved at once. Where reserved addresses count against a limit
// (ulimit -v, ulimit -d, strict overcommit), only the part in use is mapped, far from all other
// mappings so that it can grow in place.
#pragma once

#include <cstdint>

#include "base/status.h"

namespace metastore::script {

class ArenaSpace {
 public:
  static constexpr uint64_t kAlignment = uint64_t{4} << 30;
  static constexpr uint64_t kMaxBytes = uint64_t{2} << 30;

  // Checks at start that a script can get this much memory.
  static Status Probe(uint64_t bytes);

  ArenaSpace();
  ~ArenaSpace();
  ArenaSpace(const ArenaSpace&) = delete;
  ArenaSpace& operator=(const ArenaSpace&) = delete;

  char* base() const { return base_; }
  // Makes the first `bytes` usable. False: the process has no memory left.
  [[nodiscard]] bool Extend(uint64_t bytes) { return bytes <= mapped_bytes_ || Map(bytes); }
  // Returns the memory from `kept_bytes`, a multiple of 1 MB, up to `used_bytes` to the system.
  void Shrink(uint64_t kept_bytes, uint64_t used_bytes);

 private:
  bool Map(uint64_t bytes);

  char* base_;
  const bool reserved_;
  uint64_t mapped_bytes_;
};

}  // namespace metastore::script
