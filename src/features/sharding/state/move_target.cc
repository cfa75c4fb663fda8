#include "features/sharding/state/move_target.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

std::optional<shards::Outgoing> TakeOutgoing(std::string_view in) {
  std::string_view encoded;
  return TakeFields(&in, encoded) ? shards::Outgoing::Decode(encoded) : std::nullopt;
}

bool IsSameMove(const std::optional<shards::Incoming>& move, const shards::Outgoing& source) {
  return move && move->from == source.from && move->id == source.id;
}

bool IsOutdated(const engine::View& view, const shards::Outgoing& move) {
  const shards::ShardMap map = shards::ReadShardMap(view).value_or(shards::ShardMap());
  return std::ranges::any_of(map.owners, [&move](const shards::OwnedRange& range) {
    return range.owner.epoch >= move.epoch && move.slots.Overlaps({range.first, range.last});
  });
}

}  // namespace

Result<SlotSet> AcceptableSlots(const engine::View& view, const replica::FeatureSet& features) {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (!map || map->detached || states == nullptr)
    return shards::Refusal("the target is not a shard");
  const shards::Shard* const own = map->Find(map->own);
  if (own == nullptr || own->status != shards::ShardStatus::kActive) {
    return shards::NotYet("the target is joining or leaving");
  }
  if (shards::ReadIncoming(view)) return shards::NotYet("the target is receiving other slots");
  RETURN_IF_ERROR(shards::CheckParticipants(features, view, shards::MoveStage::kAccept));
  return states->In(engine::SlotState::kElsewhere);
}

Result<shards::Incoming> MoveTarget::TakeMove(std::string_view* in) const {
  shards::ShardId from = 0;
  uint64_t id = 0;
  if (!TakeFields(in, from, id)) return shards::Malformed();
  const std::optional<shards::Incoming> move = shards::ReadIncoming(txn_);
  if (!move || move->from != from || move->id != id)
    return shards::Refusal("the target ended the move");
  return *move;
}

std::string MoveTarget::Report(const shards::Incoming& move) const {
  return shards::Prepared{txn_.now_ms() - move.shift_ms, move.counts}.Encode();
}

Result<std::string> MoveTarget::Accept(std::string_view in) {
  const std::optional<shards::Outgoing> source = TakeOutgoing(in);
  if (!source) return shards::Malformed();
  const std::optional<shards::Incoming> current = shards::ReadIncoming(txn_);
  if (IsSameMove(current, *source)) return Report(*current);
  if (source->id <= shards::ReadFence(txn_, source->from))
    return shards::Refusal("the target ended the move");
  const Result<SlotSet> acceptable = AcceptableSlots(txn_, features_);
  RETURN_IF_ERROR(acceptable.status());
  if (!acceptable->ContainsAll(source->slots)) {
    return shards::NotYet("the target still has data of these slots");
  }
  // A restore loses the fence, and a late request may be of a move that the repair has undone.
  if (txn_.machine_version() >= engine::kShardRepairs && IsOutdated(txn_, *source)) {
    return shards::Refusal("the slots have moved since this move began");
  }
  shards::Incoming move;
  move.id = source->id;
  move.from = source->from;
  move.slots = source->slots;
  move.expiry_offset_ms = txn_.expiry_offset_ms();
  move.shift_ms = move.expiry_offset_ms - source->expiry_offset_ms;
  move.touched_ms = txn_.now_ms();
  shards::RaiseFence(txn_, move.from, move.id);
  shards::WriteIncoming(txn_, move);
  shards::SetSlotStates(txn_, move.slots, engine::SlotState::kImporting);
  return Report(move);
}

Status MoveTarget::CheckRequirements(std::string_view in) const {
  const std::vector<shards::Participant*> participants = shards::ParticipantsOf(features_);
  while (!in.empty()) {
    uint8_t tag = 0;
    std::string_view requirements;
    if (!TakeFields(&in, tag, requirements)) return shards::Malformed();
    const auto found = std::ranges::find(participants, tag, &shards::Participant::tag);
    if (found == participants.end()) return shards::Refusal("the target runs an older version");
    RETURN_IF_ERROR((*found)->CheckRequirements(txn_, requirements));
  }
  return Status::Ok();
}

Result<std::string> MoveTarget::Prepare(std::string_view in) {
  Result<shards::Incoming> move = TakeMove(&in);
  RETURN_IF_ERROR(move.status());
  uint64_t steps = 0;
  uint8_t machine_version = 0;
  if (!TakeFields(&in, steps, machine_version)) return shards::Malformed();
  if (move->steps != steps) return shards::Refusal("the target lacks a step");
  if (move->prepared) return Report(*move);
  if (txn_.machine_version() < machine_version)
    return shards::Refusal("the target runs an older version");
  if (txn_.expiry_offset_ms() != move->expiry_offset_ms) {
    return shards::Refusal("the target's clock was set back");
  }
  RETURN_IF_ERROR(CheckRequirements(in));
  RETURN_IF_ERROR(shards::CheckParticipants(features_, txn_, shards::MoveStage::kPrepare));
  move->prepared = true;
  shards::WriteIncoming(txn_, *move);
  shards::SetSlotStates(txn_, move->slots, engine::SlotState::kPrepared);
  return Report(*move);
}

Result<std::string> MoveTarget::Decide(std::string_view in) {
  const std::optional<shards::Outgoing> decision = TakeOutgoing(in);
  if (!decision || !decision->decided()) return shards::Malformed();
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(txn_);
  if (map && map->detached && decision->phase == shards::Outgoing::Phase::kReleased) {
    return shards::Refusal("the target is detached");
  }
  const std::optional<shards::Incoming> move = shards::ReadIncoming(txn_);
  // A target that was rolled back must not let the source delete the only copy.
  if (txn_.machine_version() >= engine::kShardRepairs && map && !IsSameMove(move, *decision) &&
      decision->phase == shards::Outgoing::Phase::kReleased) {
    const int slot = decision->slots.Ranges().front().first;
    const shards::Owner owner = map->OwnerOf(slot);
    if (owner.epoch < decision->epoch ||
        (owner.shard == map->own && move && move->slots.Contains(slot))) {
      return shards::Refusal("the target has never received the slots");
    }
  }
  shards::RaiseFence(txn_, decision->from, decision->id);
  if (!move || !IsSameMove(move, *decision)) return std::string();
  if (decision->phase == shards::Outgoing::Phase::kAborted) {
    Discard(*move);
    return std::string();
  }
  if (!move->prepared)
    return shards::Refusal("the slots were released, but the target has not prepared");
  // An earlier time would revive keys that had expired at the source.
  if (txn_.now_ms() - move->shift_ms < decision->decided_ms) {
    return shards::NotYet("the source's clock is ahead");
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
  const std::optional<shards::Incoming> move = shards::ReadIncoming(txn_);
  if (move && !move->prepared) Discard(*move);
}

void MoveTarget::Activate(const shards::Incoming& move, const shards::Outgoing& decision) {
  shards::ShardMap map = shards::ReadShardMap(txn_).value_or(shards::ShardMap());
  map.Assign(move.slots, {map.own, decision.epoch});
  shards::WriteShardMap(txn_, map);
  txn_.RaiseRevision(decision.revision);
  shards::SetSlotStates(txn_, move.slots, engine::SlotState::kOwned);
  shards::AddHiddenCounts(txn_, move.counts, -1);
  shards::EraseIncoming(txn_);
  for (shards::Participant* participant : shards::ParticipantsOf(features_))
    participant->OnEnded(move, true);
}

void MoveTarget::Discard(const shards::Incoming& move) {
  shards::SetSlotStates(txn_, move.slots, engine::SlotState::kDropping);
  shards::EraseIncoming(txn_);
  for (shards::Participant* participant : shards::ParticipantsOf(features_))
    participant->OnEnded(move, false);
}

}  // namespace metastore::sharding
