// For tests of collections in the layout of state machines 2 and 3.
#pragma once

#include <string>
#include <string_view>

#include "types/core/elements.h"
#include "types/legacy/unpaged.h"

namespace metastore::types {

inline constexpr uint8_t kUnpagedVersion = engine::kMovesScores;

inline std::string ElementRow(uint64_t id, std::string_view name) {
  return ElementPrefix(engine::Family::kData, id).append(ElementKey(name));
}

}  // namespace metastore::types
