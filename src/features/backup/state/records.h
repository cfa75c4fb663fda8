// What a shard stores for backups and for its return after a restore.
//
//   '+recovery:' := detached_term unverified:counts staged:bytes
//                   count (id until_ms)* count (to released aborted)*     numbers are varints
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "engine/core/txn.h"
#include "machine/shards/shard_map.h"
#include "raft/types.h"

namespace metastore::backup {

using shards::ShardId;

inline constexpr std::string_view kRecoveryKey = "+recovery:";
// A constant of the state machine.
inline constexpr size_t kMaxHolds = 16;

// The last moves to one target that were decided either way. They outlive the move's record, which
// the source forgets as soon as the target has the decision: a restored target may not have it.
struct Decisions {
  uint64_t released = 0;
  uint64_t aborted = 0;
};
using DecisionsByTarget = std::map<ShardId, Decisions>;

void PutDecisions(std::string* out, const DecisionsByTarget& decisions);
bool TakeDecisions(std::string_view* in, DecisionsByTarget* decisions);

struct RecoveryRecord {
  std::string Encode() const;
  static std::optional<RecoveryRecord> Decode(std::string_view bytes);

  raft::Term detached_term = 0;       // of the entry that a restore added to the log
  engine::KeyCounts unverified;       // of the keys in the slots that are kUnverified
  std::string staged;                 // an encoded Attachment, or empty
  std::map<uint64_t, int64_t> holds;  // the deadline of each, on the expiry clock
  DecisionsByTarget decisions;
};

RecoveryRecord ReadRecovery(const engine::View& view);
void WriteRecovery(engine::Txn& txn, const RecoveryRecord& record);

}  // namespace metastore::backup
