// The replicated records of slot moves. A shard has at most one outgoing and one incoming move.
//
//   '+move:o'            := Outgoing
//   '+move:p'            := (Outgoing:bytes)*   released, and waiting for a silent target
//   '+move:i'            := Incoming
//   '+move:h'            := MoveHistory
//   '+move:f' from:be64  := id          the source's moves up to this one are not accepted again
//
// Fields are stored in the order of their declaration, as machine/fields.h encodes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/algorithms/slot_set.h"
#include "engine/core/txn.h"
#include "machine/shards/shard_map.h"

namespace metastore::shards {

inline constexpr std::string_view kMovePrefix = "+move:";

// Times are on the expiry clock of the shard that stores the record.
struct Outgoing {
  // Stored: never renumber.
  enum class Phase : uint8_t { kCopying = 0, kFrozen = 1, kReleased = 2, kAborted = 3 };

  bool decided() const { return phase >= Phase::kReleased; }
  std::string Encode() const;
  static std::optional<Outgoing> Decode(std::string_view bytes);

  uint64_t id = 0;  // grows with each move of the source
  ShardId from = 0;
  ShardId to = 0;
  SlotSet slots;
  Phase phase = Phase::kCopying;
  uint64_t epoch = 0;  // of the slots after Release
  uint64_t bytes = 0;  // their logical size at Begin
  int64_t expiry_offset_ms = 0;
  int64_t begun_ms = 0;
  int64_t frozen_ms = 0;
  int64_t decided_ms = 0;
  uint64_t revision = 0;  // the source's counter at the decision
  std::string reason;     // for an abort
};

struct Incoming {
  std::string Encode() const;
  static std::optional<Incoming> Decode(std::string_view bytes);

  uint64_t id = 0;
  ShardId from = 0;
  SlotSet slots;
  bool prepared = false;
  int64_t expiry_offset_ms = 0;  // of this shard at Accept
  int64_t shift_ms = 0;          // turns a time or deadline of the source into one of this shard
  int64_t touched_ms = 0;        // when the source last sent something
  uint64_t steps = 0;            // applied
  engine::KeyCounts counts;      // of the keys that have arrived
};

struct MoveHistory {
  std::string Encode() const;
  static std::optional<MoveHistory> Decode(std::string_view bytes);

  // These describe the outgoing moves.
  uint64_t last_id = 0;
  uint64_t released = 0;
  uint64_t aborted = 0;
  uint64_t released_slots = 0;
  uint64_t released_bytes = 0;
  int64_t last_freeze_ms = 0;  // from Freeze to Release
  std::string last_error;      // why the last move was aborted; empty after a release
};

std::optional<Outgoing> ReadOutgoing(const engine::View& view);
std::optional<Incoming> ReadIncoming(const engine::View& view);
// A parked move no longer occupies the place of the outgoing one. There is at most one per target.
std::vector<Outgoing> ReadParked(const engine::View& view);
std::optional<std::vector<Outgoing>> DecodeParked(std::string_view bytes);
// The released moves that their targets have not acknowledged. The source keeps their data.
std::vector<Outgoing> ReadUnacknowledged(const engine::View& view);
MoveHistory ReadMoveHistory(const engine::View& view);
uint64_t ReadFence(const engine::View& view, ShardId from);

void WriteOutgoing(engine::Txn& txn, const Outgoing& move);
void WriteParked(engine::Txn& txn, const std::vector<Outgoing>& moves);
void WriteIncoming(engine::Txn& txn, const Incoming& move);
void WriteMoveHistory(engine::Txn& txn, const MoveHistory& history);
void RaiseFence(engine::Txn& txn, ShardId from, uint64_t id);
void EraseOutgoing(engine::Txn& txn);
void EraseIncoming(engine::Txn& txn);

// For the offline check. `name` follows kMovePrefix.
bool IsMoveRecord(std::string_view name, std::string_view value);

}  // namespace metastore::shards
