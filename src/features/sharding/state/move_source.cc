#include "features/sharding/state/move_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/text/encodings.h"
#include "engine/core/machine_version.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::shards {
namespace {

using engine::SlotState;
using Phase = Outgoing::Phase;

constexpr size_t kMaxReasonBytes = 512;

}  // namespace

Result<Outgoing> MoveSource::TakeMove(std::string_view* in) const {
  uint64_t id = 0;
  if (!TakeFields(in, id)) return Malformed();
  const std::optional<Outgoing> move = ReadOutgoing(txn_);
  if (!move || move->id != id) return Refusal("the move has ended");
  return *move;
}

Result<std::string> MoveSource::Begin(std::string_view in, bool own) {
  Outgoing move;
  std::string_view encoded;
  uint64_t order_epoch = 0;
  if (!TakeFields(&in, move.to, encoded, order_epoch, move.bytes)) return Malformed();
  const std::optional<SlotSet> slots = SlotSet::Decode(encoded);
  if (!slots || slots->empty()) return Malformed();
  const std::optional<ShardMap> map = ReadShardMap(txn_);
  const engine::SlotStates* const states = engine::SlotStatesOf(txn_);
  if (!map || map->detached || states == nullptr) return Refusal("this group is not a shard");
  if (ReadOutgoing(txn_)) return NotYet("another move is open");
  if (move.to == map->own || map->Find(move.to) == nullptr) return Refusal("unknown target shard");
  if (!states->In(SlotState::kOwned).ContainsAll(*slots)) return Refusal("a slot is not owned");

  MoveHistory history = ReadMoveHistory(txn_);
  if (const Status allowed = CheckParticipants(features_, txn_, MoveStage::kBegin); !allowed.ok()) {
    history.last_error = PrintableAscii(allowed.message(), kMaxReasonBytes);
    WriteMoveHistory(txn_, history);
    return allowed;
  }
  // The time keeps IDs growing when the shard is rolled back to an earlier state.
  auto by_time = static_cast<uint64_t>(txn_.wall_ms());
  const Shard* const source = map->Find(map->own);
  if (source != nullptr && txn_.machine_version() >= engine::kShardRepairs) {
    by_time += MoveIdsBefore(*source);
  }
  history.last_id = std::max(history.last_id + 1, by_time);
  WriteMoveHistory(txn_, history);
  move.id = history.last_id;
  move.from = map->own;
  move.slots = *slots;
  move.epoch = std::max(map->HighestEpoch(), order_epoch) + 1;
  move.expiry_offset_ms = txn_.expiry_offset_ms();
  move.begun_ms = txn_.now_ms();
  WriteOutgoing(txn_, move);
  SetSlotStates(txn_, move.slots, SlotState::kCopying);
  for (Participant* participant : ParticipantsOf(features_)) participant->OnBegun(move, own);
  return move.Encode();
}

Result<std::string> MoveSource::Freeze(std::string_view in) {
  Result<Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  if (move->phase == Phase::kCopying) {
    RETURN_IF_ERROR(CheckParticipants(features_, txn_, MoveStage::kFreeze));
    move->phase = Phase::kFrozen;
    move->frozen_ms = txn_.now_ms();
    WriteOutgoing(txn_, *move);
    SetSlotStates(txn_, move->slots, SlotState::kFrozen);
  }
  return move->Encode();
}

std::string MoveSource::ObstacleToRelease(const Outgoing& move, int64_t prepared_ms,
                                          int64_t extra_ms) const {
  if (txn_.expiry_offset_ms() != move.expiry_offset_ms) return "the source's clock was set back";
  if (!ClocksAgree(prepared_ms, move.frozen_ms, txn_.now_ms())) return std::string(kClocksDiffer);
  if (txn_.now_ms() - move.frozen_ms > kMaxFreezeMs + extra_ms) return std::string(kFreezeTooLong);
  return CheckParticipants(features_, txn_, MoveStage::kRelease).message();
}

Result<std::string> MoveSource::Release(std::string_view in) {
  Result<Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  std::string_view encoded;
  if (!TakeFields(&in, encoded)) return Malformed();
  const std::optional<Prepared> prepared = Prepared::Decode(encoded);
  if (!prepared) return Malformed();
  if (move->phase != Phase::kFrozen) return move->Encode();
  uint32_t extra_ms = 0;
  if (txn_.machine_version() >= engine::kFarMoves && !in.empty() && !TakeFields(&in, extra_ms))
    return Malformed();
  if (const std::string obstacle = ObstacleToRelease(*move, prepared->at_ms, extra_ms);
      !obstacle.empty()) {
    AbortMove(&*move, obstacle);
    return move->Encode();
  }
  // A restore of all shards to one time must not find Release without Prepare.
  if (txn_.now_ms() < prepared->at_ms) return NotYet("the target's clock is ahead");

  ShardMap map = ReadShardMap(txn_).value_or(ShardMap());
  map.Assign(move->slots, {move->to, move->epoch});
  WriteShardMap(txn_, map);
  SetSlotStates(txn_, move->slots, SlotState::kDropping);
  AddHiddenCounts(txn_, prepared->counts);
  MoveHistory history = ReadMoveHistory(txn_);
  ++history.released;
  history.released_slots += move->slots.size();
  history.released_bytes += move->bytes;
  history.last_freeze_ms = txn_.now_ms() - move->frozen_ms;
  history.last_error.clear();
  WriteMoveHistory(txn_, history);
  Decide(&*move, Phase::kReleased);
  return move->Encode();
}

Result<std::string> MoveSource::Abort(std::string_view in) {
  Result<Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  std::string_view reason;
  if (!TakeFields(&in, reason)) return Malformed();
  if (!move->decided()) AbortMove(&*move, reason);
  return move->Encode();
}

Result<std::string> MoveSource::Forget(std::string_view in) {
  uint64_t id = 0;
  if (!TakeFields(&in, id)) return std::string();
  const std::optional<Outgoing> move = ReadOutgoing(txn_);
  if (!move || move->id != id) {
    EraseParked(id);
    return std::string();
  }
  if (!move->decided()) return Refusal("the move is not decided");
  EraseOutgoing(txn_);
  return std::string();
}

Result<std::string> MoveSource::Park(std::string_view in) {
  const Result<Outgoing> move = TakeMove(&in);
  if (!move.ok() || move->phase != Phase::kReleased) return std::string();
  std::vector<Outgoing> parked = ReadParked(txn_);
  parked.push_back(*move);
  WriteParked(txn_, parked);
  EraseOutgoing(txn_);
  return std::string();
}

void MoveSource::EraseParked(uint64_t id) {
  std::vector<Outgoing> parked = ReadParked(txn_);
  if (std::erase_if(parked, [id](const Outgoing& move) { return move.id == id; }) > 0) {
    WriteParked(txn_, parked);
  }
}

void MoveSource::AbortCurrent(std::string_view reason) {
  std::optional<Outgoing> move = ReadOutgoing(txn_);
  if (move && !move->decided()) AbortMove(&*move, reason);
}

void MoveSource::AbortMove(Outgoing* move, std::string_view reason) {
  // A restore has made the slots kUnverified, which an abort must not undo.
  const engine::SlotStates& states = *engine::SlotStatesOf(txn_);
  SlotSet moving = states.In(SlotState::kCopying);
  moving |= states.In(SlotState::kFrozen);
  SetSlotStates(txn_, moving, SlotState::kOwned);
  move->reason = PrintableAscii(reason, kMaxReasonBytes);
  MoveHistory history = ReadMoveHistory(txn_);
  ++history.aborted;
  history.last_error = fmt::format("to shard {}: {}", move->to, move->reason);
  WriteMoveHistory(txn_, history);
  Decide(move, Phase::kAborted);
}

void MoveSource::Decide(Outgoing* move, Phase phase) {
  move->phase = phase;
  move->decided_ms = txn_.now_ms();
  move->revision = txn_.last_revision();
  WriteOutgoing(txn_, *move);
  for (Participant* participant : ParticipantsOf(features_)) participant->OnDecided(*move);
}

}  // namespace metastore::shards
