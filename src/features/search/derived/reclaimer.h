// Reclaimer: frees what the dead slots of a Snapshot hold, without reading a document again and
// without a second copy of the snapshot. One round has three phases:
//
//   1. The graphs lose their links to the rows of the dead slots. Nothing is linked meanwhile.
//   2. Those rows are retired, and the slots and their postings are removed. A new epoch begins.
//   3. When no copy from the old epoch is left, new vectors may overwrite the retired rows.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>

#include "features/search/derived/snapshot.h"

namespace metastore::search {

class Reclaimer {
 public:
  bool is_idle() const { return !dead_ && !old_epoch_; }
  bool allows_links() const { return !dead_ && !(old_epoch_ && has_dropped_graph_); }

  // For these two it must be idle. The second releases the memory of free rows where they are more
  // than `share` of all, and returns whether it did. Their graph is then built again.
  void Begin(Snapshot* snapshot);
  bool Shrink(double share, Snapshot* snapshot);
  // Returns false if it is idle or waits. It copies about `max_bytes` of postings in a round, and
  // leaves the other dead slots to the next.
  bool Step(uint64_t max_bytes, Snapshot* snapshot);

 private:
  struct Removal {
    Bitmap rows;
    uint32_t next = 0;  // the rows before it have no link to those
    uint32_t end = 0;
  };

  void Finish(uint64_t max_bytes, Snapshot* snapshot);

  std::optional<Bitmap> dead_;          // the slots, in the first phase
  std::map<size_t, Removal> removals_;  // by field
  std::shared_ptr<const char> old_epoch_;
  // Older copies still have that graph, so its successor must not take memory yet.
  bool has_dropped_graph_ = false;
};

}  // namespace metastore::search
