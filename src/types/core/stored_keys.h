// A walk in bounded steps over every stored key, for work that converts or indexes all of them. It
// includes hidden slots, shadow databases and expired keys. A position is a physical prefix and a
// hash; the walk starts at the empty one.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "engine/core/view.h"

namespace metastore::types {

// Visits one step's records and moves *position past them. True at the end of the walk.
bool VisitStoredKeys(
    const engine::View& view, std::string* position,
    const std::function<void(std::string_view meta_key, std::string_view record)>& visit);

// An estimate of the keys that the walk has yet to reach, and at least 1.
uint64_t StoredKeysFrom(const engine::View& view, std::string position);

// Mean sizes of a few keys of a physical prefix, taken from all over the order of the hashes.
struct KeySample {
  uint64_t name_bytes = 0;
  uint64_t record_bytes = 0;
};
KeySample SampleKeys(const engine::View& view, uint8_t prefix);

}  // namespace metastore::types
