#include "features/sharding/state/move_target.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::shards {
namespace {

std::optional<Outgoing> TakeOutgoing(std::string_view in) {
  std::string_view encoded;
  return TakeFields(&in, encoded) ? Outgoing::Decode(encoded) : std::nullopt;
}

bool IsSameMove(const std::optional<Incoming>& move, const Outgoing& source) {
  return move && move->from == source.from && move->id == source.id;
}

bool IsOutdated(const engine::View& view, const Outgoing& move) {
  const ShardMap map = ReadShardMap(view).value_or(ShardMap());
  return std::ranges::any_of(map.owners, [&move](const OwnedRange& range) {
    return range.owner.epoch >= move.epoch && move.slots.Overlaps({range.first, range.last});
  });
}

}  // namespace

Result<SlotSet> AcceptableSlots(const engine::View& view, const replica::FeatureSet& features) {
  const std::optional<ShardMap> map = ReadShardMap(view);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (!map || map->detached || states == nullptr) return Refusal("the target is not a shard");
  const Shard* const own = map->Find(map->own);
  if (own == nullptr || own->status != ShardStatus::kActive) {
    return NotYet("the target is joining or leaving");
  }
  if (ReadIncoming(view)) return NotYet("the target is receiving other slots");
  RETURN_IF_ERROR(CheckParticipants(features, view, MoveStage::kAccept));
  return states->In(engine::SlotState::kElsewhere);
}

Result<Incoming> MoveTarget::TakeMove(std::string_view* in) const {
  ShardId from = 0;
  uint64_t id = 0;
  if (!TakeFields(in, from, id)) return Malformed();
  const std::optional<Incoming> move = ReadIncoming(txn_);
  if (!move || move->from != from || move->id != id) return Refusal("the target ended the move");
  return *move;
}

std::string MoveTarget::Report(const Incoming& move) const {
  return Prepared{txn_.now_ms() - move.shift_ms, move.counts}.Encode();
}

Result<std::string> MoveTarget::Accept(std::string_view in) {
  const std::optional<Outgoing> source = TakeOutgoing(in);
  if (!source) return Malformed();
  const std::optional<Incoming> current = ReadIncoming(txn_);
  if (IsSameMove(current, *source)) return Report(*current);
  if (source->id <= ReadFence(txn_, source->from)) return Refusal("the target ended the move");
  const Result<SlotSet> acceptable = AcceptableSlots(txn_, features_);
  RETURN_IF_ERROR(acceptable.status());
  if (!acceptable->ContainsAll(source->slots)) {
    return NotYet("the target still has data of these slots");
  }
  // A restore loses the fence, and a late request may be of a move that the repair has undone.
  if (txn_.machine_version() >= engine::kShardRepairs && IsOutdated(txn_, *source)) {
    return Refusal("the slots have moved since this move began");
  }
  Incoming move;
  move.id = source->id;
  move.from = source->from;
  move.slots = source->slots;
  move.expiry_offset_ms = txn_.expiry_offset_ms();
  move.shift_ms = move.expiry_offset_ms - source->expiry_offset_ms;
  move.touched_ms = txn_.now_ms();
  RaiseFence(txn_, move.from, move.id);
  WriteIncoming(txn_, move);
  SetSlotStates(txn_, move.slots, engine::SlotState::kImporting);
  return Report(move);
}

Status MoveTarget::CheckRequirements(std::string_view in) const {
  const std::vector<Participant*> participants = ParticipantsOf(features_);
  while (!in.empty()) {
    uint8_t tag = 0;
    std::string_view requirements;
    if (!TakeFields(&in, tag, requirements)) return Malformed();
    const auto found = std::ranges::find(participants, tag, &Participant::tag);
    if (found == participants.end()) return Refusal("the target runs an older version");
    RETURN_IF_ERROR((*found)->CheckRequirements(txn_, requirements));
  }
  return Status::Ok();
}

Result<std::string> MoveTarget::Prepare(std::string_view in) {
  Result<Incoming> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  uint64_t steps = 0;
  uint8_t machine_version = 0;
  if (!TakeFields(&in, steps, machine_version)) return Malformed();
  if (move->steps != steps) return Refusal("the target lacks a step");
  if (move->prepared) return Report(*move);
  if (txn_.machine_version() < machine_version) return Refusal("the target runs an older version");
  if (txn_.expiry_offset_ms() != move->expiry_offset_ms) {
    return Refusal("the target's clock was set back");
  }
  RETURN_IF_ERROR(CheckRequirements(in));
  RETURN_IF_ERROR(CheckParticipants(features_, txn_, MoveStage::kPrepare));
  move->prepared = true;
  WriteIncoming(txn_, *move);
  SetSlotStates(txn_, move->slots, engine::SlotState::kPrepared);
  return Report(*move);
}

Result<std::string> MoveTarget::Decide(std::string_view in) {
  const std::optional<Outgoing> decision = TakeOutgoing(in);
  if (!decision || !decision->decided()) return Malformed();
  const std::optional<ShardMap> map = ReadShardMap(txn_);
  if (map && map->detached && decision->phase == Outgoing::Phase::kReleased) {
    return Refusal("the target is detached");
  }
  const std::optional<Incoming> move = ReadIncoming(txn_);
  // A target that was rolled back must not let the source delete the only copy.
  if (txn_.machine_version() >= engine::kShardRepairs && map && !IsSameMove(move, *decision) &&
      decision->phase == Outgoing::Phase::kReleased) {
    const int slot = decision->slots.Ranges().front().first;
    const Owner owner = map->OwnerOf(slot);
    if (owner.epoch < decision->epoch ||
        (owner.shard == map->own && move && move->slots.Contains(slot))) {
      return Refusal("the target has never received the slots");
    }
  }
  RaiseFence(txn_, decision->from, decision->id);
  if (!move || !IsSameMove(move, *decision)) return std::string();
  if (decision->phase == Outgoing::Phase::kAborted) {
    Discard(*move);
    return std::string();
  }
  if (!move->prepared) return Refusal("the slots were released, but the target has not prepared");
  // An earlier time would revive keys that had expired at the source.
  if (txn_.now_ms() - move->shift_ms < decision->decided_ms) {
    return NotYet("the source's clock is ahead");
  }
  Activate(*move, *decision);
  return std::string();
}

Result<std::string> MoveTarget::GiveUp(std::string_view in) {
  RETURN_IF_ERROR(TakeMove(&in).status());
  AbortCurrent();
  return std::string();
}

void MoveTarget::AbortCurrent() {
  const std::optional<Incoming> move = ReadIncoming(txn_);
  if (move && !move->prepared) Discard(*move);
}

void MoveTarget::Activate(const Incoming& move, const Outgoing& decision) {
  ShardMap map = ReadShardMap(txn_).value_or(ShardMap());
  map.Assign(move.slots, {map.own, decision.epoch});
  WriteShardMap(txn_, map);
  txn_.RaiseRevision(decision.revision);
  SetSlotStates(txn_, move.slots, engine::SlotState::kOwned);
  AddHiddenCounts(txn_, move.counts, -1);
  EraseIncoming(txn_);
  for (Participant* participant : ParticipantsOf(features_)) participant->OnEnded(move, true);
}

void MoveTarget::Discard(const Incoming& move) {
  SetSlotStates(txn_, move.slots, engine::SlotState::kDropping);
  EraseIncoming(txn_);
  for (Participant* participant : ParticipantsOf(features_)) participant->OnEnded(move, false);
}

}  // namespace metastore::shards
