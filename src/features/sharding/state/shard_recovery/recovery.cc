#include "features/sharding/state/shard_recovery/recovery.h"

#include <algorithm>
#include <optional>

#include "engine/core/slot_states.h"
#include "features/backup/state/records.h"
#include "features/sharding/state/shard_recovery/attach.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "machine/shards/items.h"
#include "machine/shards/recovery_requests.h"

namespace metastore::sharding {

std::vector<replica::ItemType> ShardRecovery::ItemTypes() const {
  return {{shards::kRecoveryItem, replica::Touches::kAllKeys, shards::CheckOneArgument}};
}

void ShardRecovery::Apply(const replica::Item& item, bool /*own*/, std::string* reply) {
  const Status status = ApplyRequest(item.args[0]);
  shards::WriteItemReply(status.ok() ? Result<std::string>(std::string()) : status, reply);
  host().size_rebased = true;
}

Status ShardRecovery::ApplyRequest(std::string_view in) {
  shards::RecoveryRequest request = shards::RecoveryRequest::kDetach;
  if (!TakeFields(&in, request) || txn().machine_version() < engine::kSharding) {
    return shards::Malformed();
  }
  switch (request) {
    case shards::RecoveryRequest::kDetach: {
      raft::Term term = 0;
      if (!TakeFields(&in, term)) break;
      Detach(txn(), term);
      return Status::Ok();
    }
    case shards::RecoveryRequest::kHold:
      return Hold(in);
    case shards::RecoveryRequest::kStage:
      return ApplyAttachStage(txn(), in);
    case shards::RecoveryRequest::kCommit:
      return ApplyAttachCommit(txn(), host().features, in);
    case shards::RecoveryRequest::kAdmit:
      return ApplyAttachAdmit(txn(), host().features, in);
  }
  return shards::Malformed();
}

Status ShardRecovery::Hold(std::string_view in) {
  uint64_t id = 0;
  int64_t duration_ms = 0;
  if (!TakeFields(&in, id, duration_ms) || duration_ms < 0 || duration_ms > shards::kMaxHoldMs) {
    return shards::Malformed();
  }
  backup::RecoveryRecord record = backup::ReadRecovery(txn());
  const int64_t now_ms = txn().now_ms();
  std::erase_if(record.holds,
                [&](const auto& hold) { return hold.first == id || hold.second <= now_ms; });
  if (duration_ms > 0) {
    if (record.holds.size() >= backup::kMaxHolds)
      return shards::NotYet("too many backups are starting");
    record.holds[id] = now_ms + duration_ms;
  }
  backup::WriteRecovery(txn(), record);
  return Status::Ok();
}

Status ShardRecovery::CheckMove(const engine::View& view, shards::MoveStage stage) const {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (map && map->detached) return shards::Refusal("the shard is detached");
  if (stage != shards::MoveStage::kFreeze && stage != shards::MoveStage::kRelease) {
    return Status::Ok();
  }
  const auto is_in_force = [&view](const auto& hold) { return hold.second > view.now_ms(); };
  if (std::ranges::none_of(backup::ReadRecovery(view).holds, is_in_force)) return Status::Ok();
  return shards::NotYet("a backup is starting");
}

void ShardRecovery::OnDecided(const shards::Outgoing& move) {
  backup::RecoveryRecord record = backup::ReadRecovery(txn());
  backup::Decisions& last = record.decisions[move.to];
  (move.phase == shards::Outgoing::Phase::kReleased ? last.released : last.aborted) = move.id;
  backup::WriteRecovery(txn(), record);
}

std::vector<replica::RecordType> ShardRecovery::RecordTypes() const {
  return {{backup::kRecoveryKey, replica::IsSingle<backup::RecoveryRecord::Decode>,
           "the shard's recovery record does not decode"}};
}

std::vector<std::string> ShardRecovery::CheckAgainstKeys(
    const engine::View& view, const engine::DatabaseMap& databases) const {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (!map || databases.slots == nullptr) return {};
  if (map->detached && !databases.slots->Readable().empty()) {
    return {"the shard is detached, but serves slots"};
  }
  if (!map->detached && databases.slots->Any(engine::SlotState::kUnverified)) {
    return {"the shard is attached, but has slots that were never verified"};
  }
  return {};
}

}  // namespace metastore::sharding
