// Snapshot: what one node has derived from the TEXT and VECTOR values of an index. It is in no
// backup or digest, and a query that lacks it reads the documents instead.
//
// Each version of a document gets the next slot, in the order of the index's sequence tree. Dead
// slots are removed from time to time (reclaimer.h). A snapshot serves any View. A newer one has
// rows above the watermark, and an older one has rows whose slots have died since. The query reads
// the documents of both.
//
// A copy is cheap, and other threads may read it while the original advances.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "features/search/index_trees.h"
#include "features/search/text/segment.h"
#include "features/search/vector/nearest.h"

namespace metastore::search {

// The index of the last log entry that the View shows.
uint64_t AppliedIndex(const engine::View& view);

// The slots of the documents that exist.
struct LiveSlots {
  Bitmap bits;
  uint64_t count = 0;
  uint64_t length = 0;  // of all their texts
};

struct Snapshot {
  struct Slot {
    uint64_t sequence;
    uint64_t hash;
    uint64_t length;
  };

  // The text of consecutive slots. Together the parts cover all slots, if the index has text.
  struct Part {
    uint32_t slots = 0;
    std::shared_ptr<const Segment> words = {};  // null while queries must read the documents
    uint64_t wanted_bytes = 0;                  // if they did not fit, before the next attempt
    bool is_long = false;                       // it is one document, which holds up no others
  };

  Slot slot(size_t i) const { return slots.As<Slot>(i); }
  // The sequence numbers from here on have no slot.
  uint64_t watermark() const { return slots.size() == 0 ? 0 : slot(slots.size() - 1).sequence + 1; }
  std::optional<uint32_t> FindSlot(uint64_t sequence) const;
  // The first slot with that sequence number or a higher one, or else the number of slots.
  uint32_t LowerBound(uint64_t sequence) const;
  uint64_t bytes() const;
  // The live slots whose words are not in memory.
  uint64_t CountUnread() const;
  // Calls visit(part, first_slot) in order.
  template <class Visit>
  void ForEachPart(Visit visit) const {
    size_t first = 0;
    for (const Part& part : parts) visit(part, std::exchange(first, first + part.slots));
  }
  // The vectors that the graphs have yet to get.
  uint64_t CountUnlinked() const;

  // Removes the slots that the tree lacks from `of_view`, which began as a copy of `live`. Returns
  // the rows of the tree that have no live slot, in order.
  std::vector<RankRange> DropMissing(const types::Tree& sequence, const Pace& pace,
                                     LiveSlots* of_view) const;

  uint64_t applied = 0;
  uint64_t wanted_bytes = 0;  // if the next document did not fit, before the next attempt
  Rows slots{sizeof(Slot)};
  Rows keys{sizeof(KeyDigest)};  // by slot
  LiveSlots live;
  std::vector<Part> parts;
  std::map<size_t, VectorIndex> vectors;  // by field
  // Shared by all copies that were made between two removals of dead slots.
  std::shared_ptr<const char> epoch = std::make_shared<const char>();
};

}  // namespace metastore::search
