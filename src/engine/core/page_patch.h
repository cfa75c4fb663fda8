// A page edit that overwrites a part of a value, for values that change a few bytes at a time. It
// is a kSetValue whose `amount` gives the offset. Only state machine 10 and later may write it.
#pragma once

#include <cstdint>
#include <string_view>

#include "engine/core/page.h"

namespace metastore::engine {

// The `amount` for offset 0. Smaller ones replace the whole value.
inline constexpr uint64_t kFirstPatchAmount = 2;

// The bytes must lie within the value, which must be in a leaf and not external.
inline PageEdit PatchValue(uint64_t index, uint64_t offset, std::string_view bytes) {
  return {PageEdit::kSetValue, index, kFirstPatchAmount + offset, bytes};
}

}  // namespace metastore::engine
