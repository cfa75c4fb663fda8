// The job `slot_drop` deletes what moves have left in hidden slots, and then marks the slots as
// kElsewhere. A pass takes the slots that were waiting when it began. It asks each participant in
// turn, and then deletes the keys in storage order, so that it never steps over its own tombstones.
//
//   '+copy:d' := slots:bytes participants_done position:bytes        absent: no pass is running
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "machine/feature.h"

namespace metastore::sharding {

inline constexpr std::string_view kDropPassKey = "+copy:d";

struct DropPass {
  std::string Encode() const;
  static std::optional<DropPass> Decode(std::string_view value);

  SlotSet slots;
  size_t participants_done = 0;
  std::string position;  // of the next key (slot_keys.h)
};

// Applies a kDropItem, which has no arguments.
void DropSome(replica::Host& host);

std::unique_ptr<replica::jobs::Job> MakeDropJob();

}  // namespace metastore::sharding
