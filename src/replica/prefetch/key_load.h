// KeyLoad: what one command is likely to read of one key, and the reads that bring it into the
// caches. A load is a guess from the command's declaration, so it may read too much or too little.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string_view>
#include <vector>

#include "engine/core/view.h"

namespace metastore::replica {

// The views point into a log entry.
struct KeyLoad {
  struct Element {
    std::string_view name;
    std::optional<double> score = {};  // that the command gives to a member of a sorted set
  };

  std::optional<int> db;  // none: `key` is a meta key
  std::string_view key;
  // False: only the record and the root page are needed, as for DEL and EXPIRE.
  bool contents = false;
  // The command reads the values of elements, which may have rows of their own.
  bool values = false;
  // Of a hash, set or sorted set. Without any, the ends of a sorted set are loaded.
  std::vector<Element> elements = {};
  bool in_score_order = false;  // the members' rows in score order are needed too
  bool adds_to_score = false;   // Element::score is an increment
  // The byte of a long string. An offset beyond its end means the last byte.
  uint64_t offset = 0;
};

// A load has parts that can run in parallel, one for each element or end. Only the record shows how
// many are needed, so part 0 runs first, and calls `fork` with the total if there are more.
// Returns the size of the records and values that it has read.
size_t RunLoad(const engine::View& view, const KeyLoad& load, size_t part,
               const std::function<void(size_t parts)>& fork);

}  // namespace metastore::replica
