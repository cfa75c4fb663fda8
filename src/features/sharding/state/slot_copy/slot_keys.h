// Reads the records of a set of slots in storage order, a bounded batch at a time. Unlike a scan,
// it includes keys that are hidden or have expired.
//
//   position := hash:be64 key        a meta key without its prefix; empty: the start
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "engine/core/view.h"
#include "types/core/keyspace.h"

namespace metastore::sharding {

struct SlotKey {
  std::string_view name() const { return std::string_view(position).substr(sizeof(uint64_t)); }

  std::string position;
  types::Record record;
};

struct SlotKeys {
  std::vector<SlotKey> keys;
  std::optional<std::string> next;  // the position of the key that follows them, if there is one
};

// Leaves out the key of the change stream, which belongs to every shard.
SlotKeys ReadSlotKeys(const engine::View& view, const SlotSet& slots, std::string_view from);

// The position must be that of a key.
int SlotAt(std::string_view position);

}  // namespace metastore::sharding
