#include "features/sharding/state/move_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text/encodings.h"
#include "engine/core/released_versions.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

using engine::SlotState;
using Phase = shards::Outgoing::Phase;

constexpr size_t kMaxReasonBytes = 512;

}  // namespace

Result<shards::Outgoing> MoveSource::TakeMove(std::string_view* in) const {
  uint64_t id = 0;
  if (!TakeFields(in, id)) return shards::Malformed();
  const std::optional<shards::Outgoing> move = shards::ReadOutgoing(txn_);
  if (!move || move->id != id) return shards::Refusal("the move has ended");
  return *move;
}

Result<std::string> MoveSource::Begin(std::string_view in, bool own) {
  shards::Outgoing move;
  std::string_view encoded;
  uint64_t order_epoch = 0;
  if (!TakeFields(&in, move.to, encoded, order_epoch, move.bytes)) return shards::Malformed();
  const std::optional<SlotSet> slots = SlotSet::Decode(encoded);
  if (!slots || slots->empty()) return shards::Malformed();
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(txn_);
  const engine::SlotStates* const states = engine::SlotStatesOf(txn_);
  if (!map || map->detached || states == nullptr)
    return shards::Refusal("this group is not a shard");
  if (shards::ReadOutgoing(txn_)) return shards::NotYet("another move is open");
  if (move.to == map->own || map->Find(move.to) == nullptr)
    return shards::Refusal("unknown target shard");
  if (!states->In(SlotState::kOwned).ContainsAll(*slots))
    return shards::Refusal("a slot is not owned");

  shards::MoveHistory history = shards::ReadMoveHistory(txn_);
  if (const Status allowed = shards::CheckParticipants(features_, txn_, shards::MoveStage::kBegin);
      !allowed.ok()) {
    history.last_error = PrintableAscii(allowed.message(), kMaxReasonBytes);
    shards::WriteMoveHistory(txn_, history);
    return allowed;
  }
  // The time keeps IDs growing when the shard is rolled back to an earlier state.
  auto by_time = static_cast<uint64_t>(txn_.wall_ms());
  const shards::Shard* const source = map->Find(map->own);
  if (source != nullptr && txn_.machine_version() >= engine::kShardRepairs) {
    by_time += MoveIdsBefore(*source);
  }
  history.last_id = std::max(history.last_id + 1, by_time);
  shards::WriteMoveHistory(txn_, history);
  move.id = history.last_id;
  move.from = map->own;
  move.slots = *slots;
  move.epoch = std::max(map->HighestEpoch(), order_epoch) + 1;
  move.expiry_offset_ms = txn_.expiry_offset_ms();
  move.begun_ms = txn_.now_ms();
  shards::WriteOutgoing(txn_, move);
  shards::SetSlotStates(txn_, move.slots, SlotState::kCopying);
  for (shards::Participant* participant : shards::ParticipantsOf(features_))
    participant->OnBegun(move, own);
  return move.Encode();
}

Result<std::string> MoveSource::Freeze(std::string_view in) {
  Result<shards::Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  if (move->phase == Phase::kCopying) {
    RETURN_IF_ERROR(shards::CheckParticipants(features_, txn_, shards::MoveStage::kFreeze));
    move->phase = Phase::kFrozen;
    move->frozen_ms = txn_.now_ms();
    shards::WriteOutgoing(txn_, *move);
    shards::SetSlotStates(txn_, move->slots, SlotState::kFrozen);
  }
  return move->Encode();
}

std::string MoveSource::ObstacleToRelease(const shards::Outgoing& move, int64_t prepared_ms,
                                          int64_t extra_ms) const {
  if (txn_.expiry_offset_ms() != move.expiry_offset_ms) return "the source's clock was set back";
  if (!shards::ClocksAgree(prepared_ms, move.frozen_ms, txn_.now_ms()))
    return std::string(shards::kClocksDiffer);
  if (txn_.now_ms() - move.frozen_ms > shards::kMaxFreezeMs + extra_ms)
    return std::string(shards::kFreezeTooLong);
  return shards::CheckParticipants(features_, txn_, shards::MoveStage::kRelease).message();
}

Result<std::string> MoveSource::Release(std::string_view in) {
  Result<shards::Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  std::string_view encoded;
  if (!TakeFields(&in, encoded)) return shards::Malformed();
  const std::optional<shards::Prepared> prepared = shards::Prepared::Decode(encoded);
  if (!prepared) return shards::Malformed();
  if (move->phase != Phase::kFrozen) return move->Encode();
  uint32_t extra_ms = 0;
  if (txn_.machine_version() >= engine::kFarMoves && !in.empty() && !TakeFields(&in, extra_ms))
    return shards::Malformed();
  if (const std::string obstacle = ObstacleToRelease(*move, prepared->at_ms, extra_ms);
      !obstacle.empty()) {
    AbortMove(&*move, obstacle);
    return move->Encode();
  }
  // A restore of all shards to one time must not find Release without Prepare.
  if (txn_.now_ms() < prepared->at_ms) return shards::NotYet("the target's clock is ahead");

  shards::ShardMap map = shards::ReadShardMap(txn_).value_or(shards::ShardMap());
  map.Assign(move->slots, {move->to, move->epoch});
  shards::WriteShardMap(txn_, map);
  shards::SetSlotStates(txn_, move->slots, SlotState::kDropping);
  shards::AddHiddenCounts(txn_, prepared->counts);
  shards::MoveHistory history = shards::ReadMoveHistory(txn_);
  ++history.released;
  history.released_slots += move->slots.size();
  history.released_bytes += move->bytes;
  history.last_freeze_ms = txn_.now_ms() - move->frozen_ms;
  history.last_error.clear();
  shards::WriteMoveHistory(txn_, history);
  Decide(&*move, Phase::kReleased);
  return move->Encode();
}

Result<std::string> MoveSource::Abort(std::string_view in) {
  Result<shards::Outgoing> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  std::string_view reason;
  if (!TakeFields(&in, reason)) return shards::Malformed();
  if (!move->decided()) AbortMove(&*move, reason);
  return move->Encode();
}

Result<std::string> MoveSource::Forget(std::string_view in) {
  uint64_t id = 0;
  if (!TakeFields(&in, id)) return std::string();
  const std::optional<shards::Outgoing> move = shards::ReadOutgoing(txn_);
  if (!move || move->id != id) {
    EraseParked(id);
    return std::string();
  }
  if (!move->decided()) return shards::Refusal("the move is not decided");
  shards::EraseOutgoing(txn_);
  return std::string();
}

Result<std::string> MoveSource::Park(std::string_view in) {
  const Result<shards::Outgoing> move = TakeMove(&in);
  if (!move.ok() || move->phase != Phase::kReleased) return std::string();
  std::vector<shards::Outgoing> parked = shards::ReadParked(txn_);
  parked.push_back(*move);
  shards::WriteParked(txn_, parked);
  shards::EraseOutgoing(txn_);
  return std::string();
}

void MoveSource::EraseParked(uint64_t id) {
  std::vector<shards::Outgoing> parked = shards::ReadParked(txn_);
  if (std::erase_if(parked, [id](const shards::Outgoing& move) { return move.id == id; }) > 0) {
    shards::WriteParked(txn_, parked);
  }
}

void MoveSource::AbortCurrent(std::string_view reason) {
  std::optional<shards::Outgoing> move = shards::ReadOutgoing(txn_);
  if (move && !move->decided()) AbortMove(&*move, reason);
}

void MoveSource::AbortMove(shards::Outgoing* move, std::string_view reason) {
  // A restore has made the slots kUnverified, which an abort must not undo.
  const engine::SlotStates& states = *engine::SlotStatesOf(txn_);
  SlotSet moving = states.In(SlotState::kCopying);
  moving |= states.In(SlotState::kFrozen);
  shards::SetSlotStates(txn_, moving, SlotState::kOwned);
  move->reason = PrintableAscii(reason, kMaxReasonBytes);
  shards::MoveHistory history = shards::ReadMoveHistory(txn_);
  ++history.aborted;
  history.last_error = fmt::format("to shard {}: {}", move->to, move->reason);
  shards::WriteMoveHistory(txn_, history);
  Decide(move, Phase::kAborted);
}

void MoveSource::Decide(shards::Outgoing* move, Phase phase) {
  move->phase = phase;
  move->decided_ms = txn_.now_ms();
  move->revision = txn_.last_revision();
  shards::WriteOutgoing(txn_, *move);
  for (shards::Participant* participant : shards::ParticipantsOf(features_))
    participant->OnDecided(*move);
}

}  // namespace metastore::sharding
