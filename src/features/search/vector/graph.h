// Graph: an HNSW graph over the rows of Codes. hnswlib chooses the links of a new row. The search
// is our own, since it must filter, pause, and run while rows are linked. So is the removal of
// rows.
//
// One thread changes it. A copy shares the links, and any thread may search it: it sees the slots
// that were linked when it was made.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "features/search/derived/bitmap.h"
#include "features/search/text/pattern.h"
#include "features/search/vector/codes.h"

namespace metastore::search {

class Graph {
 public:
  // A scan of fewer rows is as fast as a graph.
  static constexpr size_t kMinRows = 2048;

  // The rows of the slots before this one are in the graph.
  size_t linked() const { return linked_; }
  // The most that the graph of these rows takes, so that memory is set aside before they are
  // linked.
  static size_t BytesFor(const Codes& codes);

  // Adds the next slot's row, if it has one. No search will reach it unless it is live.
  void LinkNext(const Codes& codes, bool is_live);

  // Removing rows takes these three steps, and no row may be linked in between. The first returns
  // the rows of the dead slots, which it may change. The second, which is needed for each row,
  // replaces its links to those rows, and returns whether there were any.
  Bitmap BeginRemoval(const Bitmap& dead_slots, Codes* codes);
  bool Bypass(const Codes& codes, const Bitmap& dead_rows, uint32_t row);
  void EndRemoval(const Bitmap& dead_rows);
  // As in Codes.
  void RemoveSlots(const Bitmap& removed) { linked_ -= removed.Count(0, linked_); }

  // Up to `count` rows that are near the query and have an allowed slot. None if it would have to
  // visit more than `*visits_left` rows, which it counts down.
  std::optional<std::vector<uint32_t>> Search(const Codes& codes, const Codes::Query& query,
                                              const Bitmap& allowed, size_t count,
                                              int64_t* visits_left, const Pace& pace) const;

  void Save(const Output& out) const;
  void Load(const Codes& codes, std::string_view* in);

 private:
  class Links;

  void Reserve(const VectorSpec& spec, size_t rows);
  void NoteEntry();

  std::shared_ptr<Links> links_;
  size_t linked_ = 0;
  uint32_t entry_ = 0;
  int top_level_ = -1;
};

// The cost of Codes::Between.
inline uint64_t StepsPerCode(const Codes& codes) { return 2 + codes.spec().dimensions / 256; }

}  // namespace metastore::search
