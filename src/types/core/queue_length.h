// QueueLength: counts the rows of a queue that grows at its end and shrinks at its front. It
// remembers what it has counted, so that asking often does not make a long queue quadratic.
#pragma once

#include <cstdint>
#include <deque>
#include <string>

#include "engine/core/view.h"

namespace metastore::types {

class QueueLength {
 public:
  // Queues up to this length are counted exactly.
  static constexpr uint64_t kSegmentRows = 1000;
  // A call reads at most this many new rows, so a sudden backlog takes several calls to show.
  static constexpr uint64_t kMaxRowsPerCall = 64 * kSegmentRows;

  // `it` is bounded by the end of the queue and positioned at its front. A row that was removed
  // from the middle counts until the front has passed it.
  uint64_t Count(engine::Iterator& it);

 private:
  struct Segment {
    std::string last;  // the key of its last row
    uint64_t rows = 0;
  };

  std::deque<Segment> segments_;
  uint64_t rows_ = 0;  // of all segments
};

}  // namespace metastore::types
