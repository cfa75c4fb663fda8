// Reads a value of any type for display, one page at a time. A page costs what it shows, wherever
// it lies in the value.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "engine/core/view.h"
#include "types/core/keyspace.h"
#include "types/core/module_type.h"

namespace metastore::types {

// Where a page begins. The default is the first page.
struct BrowsePlace {
  uint64_t start = 0;     // a SCAN cursor, or the first half of a stream ID
  uint64_t offset = 0;    // the elements or bytes to skip, or the second half of a stream ID
  std::string part = {};  // a nested value of a document
};

struct BrowseLimits {
  uint64_t elements = 0;
  uint64_t text_bytes = 0;  // of a string's page, and of each name and value
};

Outline OutlineOf(const Record& record);

// Returns whether more follows. *place is always that of the next element, also if the view throws.
// A string is one element. Other texts are not truncated, so `view` must bound what is read.
bool Browse(const engine::View& view, int db, std::string_view key, const Record& record,
            BrowseLimits limits, BrowsePlace* place,
            const std::function<void(const ShownElement&)>& show);

// Does not split a UTF-8 character, which would make the whole text binary.
std::string_view StartOfText(std::string_view bytes, size_t max_bytes);

}  // namespace metastore::types
