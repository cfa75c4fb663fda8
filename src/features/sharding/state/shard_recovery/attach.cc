#include "features/sharding/state/shard_recovery/attach.h"

#include <algorithm>
#include <optional>
#include <string>

#include "features/backup/state/records.h"
#include "features/coordination/state/raise_revision.h"
#include "features/sharding/state/move_source.h"
#include "features/sharding/state/move_target.h"
#include "machine/shards/items.h"
#include "machine/shards/published.h"

namespace metastore::shard_recovery {
namespace {

using engine::SlotState;
using shards::Incoming;
using shards::Outgoing;
using shards::Refusal;
using shards::ShardMap;

// The moves of an incarnation have IDs above this, and those of earlier ones stay below it. Targets
// can therefore refuse an old member that has not yet learned of its replacement.
uint64_t MoveIdsBefore(const shards::Shard& shard) { return shard.incarnation << 44; }

std::optional<Attachment> TakeAttachment(std::string_view in) {
  std::string_view encoded;
  return TakeFields(&in, encoded) ? Attachment::Decode(encoded) : std::nullopt;
}

bool Activates(const Attachment& attachment, const std::optional<Incoming>& move) {
  return move && move->prepared && move->id == attachment.activates;
}

// Gives the incoming move the decision that its source no longer can.
Status EndIncoming(engine::Txn& txn, const replica::FeatureSet& features,
                   const Attachment& attachment, const Incoming& move) {
  Outgoing decision;
  decision.id = move.id;
  decision.from = move.from;
  decision.to = attachment.map.own;
  decision.slots = move.slots;
  decision.phase =
      Activates(attachment, move) ? Outgoing::Phase::kReleased : Outgoing::Phase::kAborted;
  decision.revision = attachment.source_revision;
  // Its epoch of 0 leaves the owners to the attachment's map.
  return shards::MoveTarget(txn, features).Decide(shards::EncodeFields(decision.Encode())).status();
}

// Turns the unverified slots into those that the shard serves, and leftovers.
void TakeSlots(engine::Txn& txn, const SlotSet& owned, const engine::KeyCounts& unverified,
               const engine::KeyCounts& dropped) {
  SlotSet gone = engine::SlotStatesOf(txn)->In(SlotState::kUnverified);
  gone |= engine::SlotStatesOf(txn)->Readable();
  gone -= owned;
  shards::SetSlotStates(txn, gone, SlotState::kDropping);
  shards::SetSlotStates(txn, owned, SlotState::kOwned);
  shards::AddHiddenCounts(txn, dropped);
  shards::AddHiddenCounts(txn, unverified, -1);
}

}  // namespace

SlotSet SlotsToDrop(const engine::View& view) {
  const std::optional<Attachment> attachment = Attachment::Decode(ReadRecovery(view).staged);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (!attachment || states == nullptr) return {};
  SlotSet slots = states->In(SlotState::kUnverified);
  if (const auto move = shards::ReadIncoming(view); Activates(*attachment, move)) {
    slots |= move->slots;
  }
  slots -= attachment->map.SlotsOf(attachment->map.own);
  return slots;
}

Status Stage(engine::Txn& txn, std::string_view in) {
  std::optional<Attachment> attachment = TakeAttachment(in);
  if (!attachment) return shards::Malformed();
  const std::optional<ShardMap> map = shards::ReadShardMap(txn);
  if (!map || !map->detached || engine::SlotStatesOf(txn) == nullptr) {
    return Refusal("this group is not a detached shard");
  }
  if (map->own != attachment->map.own) return Refusal("the plan is for another shard");
  if (attachment->map.secret.empty()) attachment->map.secret = map->secret;
  RecoveryRecord record = ReadRecovery(txn);
  record.staged = attachment->Encode();
  WriteRecovery(txn, record);
  return Status::Ok();
}

Status Commit(engine::Txn& txn, const replica::FeatureSet& features, std::string_view in) {
  std::string_view cluster, counted_slots;
  engine::KeyCounts dropped;
  if (!TakeFields(&in, cluster, counted_slots, dropped.keys, dropped.expiring, dropped.spread,
                  dropped.bytes)) {
    return shards::Malformed();
  }
  const std::optional<ShardMap> current = shards::ReadShardMap(txn);
  if (current && !current->detached && current->cluster == cluster) return Status::Ok();
  const std::optional<Attachment> attachment = Attachment::Decode(ReadRecovery(txn).staged);
  if (!attachment || attachment->map.cluster != cluster ||
      SlotsToDrop(txn).Encode() != counted_slots) {
    return Refusal("another attach has interfered; run the command again");
  }
  const ShardMap& map = attachment->map;
  const SlotSet owned = map.SlotsOf(map.own);
  const std::optional<Incoming> incoming = shards::ReadIncoming(txn);
  const bool activates = Activates(*attachment, incoming);
  if (incoming && !activates) RETURN_IF_ERROR(EndIncoming(txn, features, *attachment, *incoming));
  shards::MoveSource(txn, features).AbortCurrent("the shard was restored");
  shards::EraseOutgoing(txn);
  if (engine::SlotStatesOf(txn)->In(SlotState::kDropping).Overlaps(owned)) {
    return shards::NotYet("the remains of an earlier move are being deleted");
  }

  shards::WriteShardMap(txn, map);
  if (activates) RETURN_IF_ERROR(EndIncoming(txn, features, *attachment, *incoming));
  shards::MoveHistory history = shards::ReadMoveHistory(txn);
  history.last_id = std::max(history.last_id, MoveIdsBefore(*map.Find(map.own)));
  history.last_error.clear();
  shards::WriteMoveHistory(txn, history);
  for (const shards::Shard& shard : map.shards) {
    shards::RaiseFence(txn, shard.id, MoveIdsBefore(shard));
  }

  RecoveryRecord record = ReadRecovery(txn);
  TakeSlots(txn, owned, record.unverified, dropped);
  record.unverified = {};
  record.staged.clear();
  WriteRecovery(txn, record);
  coordination::RaiseRevision(txn, attachment->raised_revision);
  return Status::Ok();
}

Status Admit(engine::Txn& txn, const replica::FeatureSet& features, std::string_view in) {
  const std::optional<Attachment> attachment = TakeAttachment(in);
  if (!attachment) return shards::Malformed();
  std::optional<ShardMap> map = shards::ReadShardMap(txn);
  if (!map || map->detached || map->cluster != attachment->map.cluster ||
      map->own != attachment->map.own) {
    return Refusal("the plan is for another shard");
  }
  map->Merge(attachment->map);
  shards::WriteShardMap(txn, *map);
  for (const shards::Shard& shard : map->shards) {
    shards::RaiseFence(txn, shard.id, MoveIdsBefore(shard));
  }
  if (const std::optional<Outgoing> move = shards::ReadOutgoing(txn)) {
    if (std::ranges::count(attachment->returning, move->to) > 0) {
      shards::MoveSource(txn, features).AbortCurrent("the target was restored");
    }
  }
  const std::optional<Incoming> move = shards::ReadIncoming(txn);
  if (!move || std::ranges::count(attachment->returning, move->from) == 0) return Status::Ok();
  return EndIncoming(txn, features, *attachment, *move);
}

}  // namespace metastore::shard_recovery
