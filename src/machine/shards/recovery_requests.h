// The requests that are the argument of a kRecoveryItem. Each may be repeated, and has an empty
// reply.
//
//   kDetach term                  `restore` and `new-cluster` append it to the log
//   kHold   id duration_ms        stops releases of slots; a duration of 0 ends the hold
//   kStage  attachment:bytes      a detached shard checks and stores it, without any effect
//   kCommit cluster:bytes slots:bytes counts [kept:bytes counts copy:bytes]
//                                 it carries out what is staged; the slots are SlotsToDrop
//   kAdmit  attachment:bytes [kept:bytes counts]
//                                 a running shard learns that others return or are given up
//
// The optional fields exist from state machine 11. `kept` names the released slots that the shard
// takes back, and `copy` has the newest users and options of all shards, or is empty.
//
//   attachment := map:bytes activates source_revision raised_revision returning*
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "machine/shards/move_requests.h"
#include "machine/shards/shard_map.h"

namespace metastore::shards {

// Constants of the state machine.
inline constexpr int64_t kMaxHoldMs = 60'000;
inline constexpr uint64_t kMaxRevision = uint64_t{1} << 52;  // as for RAISEREV

// Stored in the log: never renumber.
enum class RecoveryRequest : uint8_t {
  kDetach = 0,
  kHold = 1,
  kStage = 2,
  kCommit = 3,
  kAdmit = 4
};

// One shard's part in the return of restored shards.
struct Attachment {
  std::string Encode() const;
  static std::optional<Attachment> Decode(std::string_view bytes);

  // It names the final owner of each slot. Without a secret, the shard keeps its own.
  ShardMap map;
  uint64_t activates = 0;        // the ID of the incoming move, if that counts as released
  uint64_t source_revision = 0;  // at least the highest revision that this move brings
  uint64_t raised_revision = 0;  // as for RAISEREV
  std::vector<ShardId> returning;
};

}  // namespace metastore::shards
