#include "features/sharding/state/shard_recovery/attach.h"

#include <algorithm>
#include <optional>
#include <string>

#include "engine/core/released_versions.h"
#include "features/backup/state/records.h"
#include "features/coordination/state/raise_revision.h"
#include "features/sharding/state/move_source.h"
#include "features/sharding/state/move_target.h"
#include "features/sharding/state/shared_state/shared_state.h"
#include "machine/shards/items.h"
#include "machine/shards/participant.h"
#include "machine/shards/published.h"
#include "types/core/keyspace_rows.h"

namespace metastore::sharding {
namespace {

using engine::SlotState;
using shards::Incoming;
using shards::Outgoing;
using shards::Refusal;
using shards::ShardMap;

std::optional<shards::Attachment> TakeAttachment(std::string_view* in) {
  std::string_view encoded;
  return TakeFields(in, encoded) ? shards::Attachment::Decode(encoded) : std::nullopt;
}

bool Activates(const shards::Attachment& attachment, const std::optional<Incoming>& move) {
  return move && move->prepared && move->id == attachment.activates;
}

// Gives the incoming move the decision that its source no longer can.
Status EndIncoming(engine::Txn& txn, const replica::FeatureSet& features,
                   const shards::Attachment& attachment, const Incoming& move) {
  Outgoing decision;
  decision.id = move.id;
  decision.from = move.from;
  decision.to = attachment.map.own;
  decision.slots = move.slots;
  decision.phase =
      Activates(attachment, move) ? Outgoing::Phase::kReleased : Outgoing::Phase::kAborted;
  decision.revision = attachment.source_revision;
  // Its epoch of 0 leaves the owners to the attachment's map.
  return MoveTarget(txn, features).Decide(shards::EncodeFields(decision.Encode())).status();
}

// The slots whose release no target has acknowledged, and which the attachment gives back.
SlotSet KeptSlots(const engine::View& view, const shards::Attachment& attachment) {
  SlotSet kept;
  for (const Outgoing& move : shards::ReadUnacknowledged(view)) kept |= move.slots;
  return kept &= attachment.map.SlotsOf(attachment.map.own);
}

// Only a flush changes the keys of hidden slots, and it also changes the database's prefix.
std::string NameOfKept(const engine::View& view, const SlotSet& kept) {
  return kept.empty() ? "" : kept.Encode() + static_cast<char>(types::PrefixOf(view, 0));
}

// Takes the fields `kept` and its counts.
Status TakeKept(const engine::Txn& txn, const shards::Attachment& attachment, std::string_view* in,
                engine::KeyCounts* n) {
  std::string_view name;
  if (!in->empty() && !TakeFields(in, name, n->keys, n->expiring, n->spread, n->bytes)) {
    return shards::Malformed();
  }
  if (name == NameOfKept(txn, KeptSlots(txn, attachment))) return Status::Ok();
  return shards::NotYet("the shard has changed meanwhile");
}

// Serves the kept slots again. What else their moves have released is deleted.
void TakeBack(engine::Txn& txn, const replica::FeatureSet& features,
              const shards::Attachment& attachment, const engine::KeyCounts& counts) {
  const SlotSet kept = KeptSlots(txn, attachment);
  for (const Outgoing& move : shards::ReadUnacknowledged(txn)) {
    if (!move.slots.Overlaps(kept)) continue;
    // Participants drop what they have staged for an incoming move when any move ends.
    MoveTarget(txn, features).AbortCurrent();
    std::ignore = MoveSource(txn, features).Forget(shards::EncodeFields(move.id));
    Incoming back = {.id = move.id, .from = move.to, .slots = move.slots, .counts = {}};
    shards::SetSlotStates(txn, back.slots &= kept, SlotState::kOwned);
    for (shards::Participant* each : shards::ParticipantsOf(features)) each->OnEnded(back, true);
  }
  shards::AddHiddenCounts(txn, counts, -1);
}

Status AwaitDeletion() {
  return shards::NotYet("the remains of an earlier move are being deleted");
}

// Ends the moves from and to the shards that return or are given up.
Status EndMovesWithOthers(engine::Txn& txn, const replica::FeatureSet& features,
                          const shards::Attachment& attachment) {
  if (const std::optional<Outgoing> move = shards::ReadOutgoing(txn)) {
    if (std::ranges::count(attachment.returning, move->to) > 0) {
      MoveSource(txn, features).AbortCurrent("the target was restored");
    }
  }
  const std::optional<Incoming> move = shards::ReadIncoming(txn);
  if (!move || std::ranges::count(attachment.returning, move->from) == 0) return Status::Ok();
  return EndIncoming(txn, features, attachment, *move);
}

// Takes the slots of a lost shard. They start empty, unless this shard has kept or prepared them.
// The map changes last, because it must never contradict the slot states.
Status TakeOver(engine::Txn& txn, const replica::FeatureSet& features,
                const shards::Attachment& attachment, const ShardMap& merged, std::string_view in) {
  engine::KeyCounts kept_counts;
  RETURN_IF_ERROR(TakeKept(txn, attachment, &in, &kept_counts));
  const std::optional<Incoming> move = shards::ReadIncoming(txn);
  if (!Activates(attachment, move)) RETURN_IF_ERROR(EndMovesWithOthers(txn, features, attachment));
  const engine::SlotStates& states = *engine::SlotStatesOf(txn);
  SlotSet gained = merged.SlotsOf(merged.own);
  gained -= states.Readable();
  gained -= states.In(SlotState::kPrepared);
  SlotSet empty = gained;
  empty -= KeptSlots(txn, attachment);
  if (!states.In(SlotState::kElsewhere).ContainsAll(empty)) return AwaitDeletion();
  if (gained.empty()) return Status::Ok();
  TakeBack(txn, features, attachment, kept_counts);
  shards::SetSlotStates(txn, empty, SlotState::kOwned);
  // The lost shard may have issued revisions and fencing tokens for these slots.
  txn.RaiseRevision(attachment.raised_revision);
  return Status::Ok();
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
  const std::optional<shards::Attachment> attachment =
      shards::Attachment::Decode(backup::ReadRecovery(view).staged);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  if (!attachment || states == nullptr) return {};
  SlotSet slots = states->In(SlotState::kUnverified);
  if (const auto move = shards::ReadIncoming(view); Activates(*attachment, move)) {
    slots |= move->slots;
  }
  slots -= attachment->map.SlotsOf(attachment->map.own);
  return slots;
}

std::string DescribeKept(const engine::View& view, std::string_view attachment) {
  const std::optional<shards::Attachment> decoded = shards::Attachment::Decode(attachment);
  const SlotSet kept = decoded ? KeptSlots(view, *decoded) : SlotSet();
  const engine::KeyCounts n = CountKeys(view, kept);
  return shards::EncodeFields(NameOfKept(view, kept), n.keys, n.expiring, n.spread, n.bytes);
}

Status ApplyAttachStage(engine::Txn& txn, std::string_view in) {
  std::optional<shards::Attachment> attachment = TakeAttachment(&in);
  if (!attachment) return shards::Malformed();
  const std::optional<ShardMap> map = shards::ReadShardMap(txn);
  if (!map || !map->detached || engine::SlotStatesOf(txn) == nullptr) {
    return Refusal("this group is not a detached shard");
  }
  if (map->own != attachment->map.own) return Refusal("the plan is for another shard");
  if (attachment->map.secret.empty()) attachment->map.secret = map->secret;
  backup::RecoveryRecord record = backup::ReadRecovery(txn);
  record.staged = attachment->Encode();
  backup::WriteRecovery(txn, record);
  return Status::Ok();
}

Status ApplyAttachCommit(engine::Txn& txn, const replica::FeatureSet& features,
                         std::string_view in) {
  std::string_view cluster, counted_slots;
  engine::KeyCounts dropped;
  if (!TakeFields(&in, cluster, counted_slots, dropped.keys, dropped.expiring, dropped.spread,
                  dropped.bytes)) {
    return shards::Malformed();
  }
  const std::optional<ShardMap> current = shards::ReadShardMap(txn);
  if (current && !current->detached && current->cluster == cluster) return Status::Ok();
  const std::optional<shards::Attachment> attachment =
      shards::Attachment::Decode(backup::ReadRecovery(txn).staged);
  if (!attachment || attachment->map.cluster != cluster ||
      SlotsToDrop(txn).Encode() != counted_slots) {
    return Refusal("another attach has interfered; run the command again");
  }
  const ShardMap& map = attachment->map;
  const SlotSet owned = map.SlotsOf(map.own);
  const std::optional<Incoming> incoming = shards::ReadIncoming(txn);
  const bool activates = Activates(*attachment, incoming);
  if (incoming && !activates) RETURN_IF_ERROR(EndIncoming(txn, features, *attachment, *incoming));
  MoveSource(txn, features).AbortCurrent("the shard was restored");
  engine::KeyCounts kept_counts;
  SlotSet remains = engine::SlotStatesOf(txn)->In(SlotState::kDropping);
  std::string_view copy;
  const bool repairs = txn.machine_version() >= engine::kShardRepairs;
  if (repairs) {
    RETURN_IF_ERROR(TakeKept(txn, *attachment, &in, &kept_counts));
    if (!in.empty() && !TakeFields(&in, copy)) return shards::Malformed();
    const SlotSet kept = KeptSlots(txn, *attachment);
    remains -= kept;
    for (const Outgoing& move : shards::ReadParked(txn)) {
      if (!move.slots.Overlaps(kept)) MoveSource(txn, features).EraseParked(move.id);
    }
  }
  const std::optional<Outgoing> last = repairs ? shards::ReadOutgoing(txn) : std::nullopt;
  if (!last || !last->slots.Overlaps(KeptSlots(txn, *attachment))) {
    shards::EraseOutgoing(txn);
  }
  if (remains.Overlaps(owned)) return AwaitDeletion();
  // Before the map, which gives shard 0 a version above that of any copy.
  // A key that is in the way of the change stream holds back only that option.
  if (!copy.empty()) std::ignore = features.Get<SharedState>().StoreCopy(copy);
  shards::WriteShardMap(txn, map);
  if (activates) RETURN_IF_ERROR(EndIncoming(txn, features, *attachment, *incoming));
  if (repairs) TakeBack(txn, features, *attachment, kept_counts);
  shards::MoveHistory history = shards::ReadMoveHistory(txn);
  history.last_id = std::max(history.last_id, MoveIdsBefore(*map.Find(map.own)));
  history.last_error.clear();
  shards::WriteMoveHistory(txn, history);
  for (const shards::Shard& shard : map.shards) {
    shards::RaiseFence(txn, shard.id, MoveIdsBefore(shard));
  }

  backup::RecoveryRecord record = backup::ReadRecovery(txn);
  TakeSlots(txn, owned, record.unverified, dropped);
  record.unverified = {};
  record.staged.clear();
  backup::WriteRecovery(txn, record);
  coordination::RaiseRevision(txn, attachment->raised_revision);
  return Status::Ok();
}

Status ApplyAttachAdmit(engine::Txn& txn, const replica::FeatureSet& features,
                        std::string_view in) {
  const std::optional<shards::Attachment> attachment = TakeAttachment(&in);
  if (!attachment) return shards::Malformed();
  std::optional<ShardMap> map = shards::ReadShardMap(txn);
  if (!map || map->detached || map->cluster != attachment->map.cluster ||
      map->own != attachment->map.own) {
    return Refusal("the plan is for another shard");
  }
  map->Merge(attachment->map);
  if (txn.machine_version() >= engine::kShardRepairs) {
    RETURN_IF_ERROR(TakeOver(txn, features, *attachment, *map, in));
  }
  shards::WriteShardMap(txn, *map);
  for (const shards::Shard& shard : map->shards) {
    shards::RaiseFence(txn, shard.id, MoveIdsBefore(shard));
  }
  return EndMovesWithOthers(txn, features, *attachment);
}

}  // namespace metastore::sharding
