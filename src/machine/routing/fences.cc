#include "machine/routing/fences.h"

#include <optional>

#include "base/check.h"
#include "base/coding.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "machine/shards/items.h"
#include "raft/membership.h"

namespace metastore::routing {
namespace {

using engine::Family;

constexpr std::string_view kFencePrefix = "+fence:";

std::string KeyOf(const LaneRound& fence) {
  std::string key(kFencePrefix);
  PutBig64(&key, fence.node);
  PutBig32(&key, fence.lane);
  return key;
}

std::optional<LaneRound> Decode(std::string_view name, std::string_view value) {
  LaneRound fence;
  const bool valid = TakeBig64(&name, &fence.node) && TakeBig32(&name, &fence.lane) &&
                     TakeFields(&value, fence.incarnation, fence.round);
  return valid && name.empty() && value.empty() ? std::optional(fence) : std::nullopt;
}

}  // namespace

void AddRound(uint64_t round, replica::BatchBuilder* batch) {
  std::string number;
  PutVarint(&number, round);
  const std::string_view args[] = {number};
  batch->Add(shards::kResumeItem, /*protocol=*/2, /*db=*/0, args);
}

replica::RecordType Fences::Records() {
  return {
      kFencePrefix,
      [](replica::SystemRecord record) { return Decode(record.name, record.value).has_value(); },
      "a fence for held writes does not decode"};
}

void Fences::Load(const engine::View& view) {
  fences_.clear();
  const auto it = view.NewIterator(Family::kSystem, kFencePrefix, engine::PrefixEnd(kFencePrefix));
  for (it->Seek(kFencePrefix); it->Valid(); it->Next()) {
    const std::optional<LaneRound> fence =
        Decode(it->key().substr(kFencePrefix.size()), it->value());
    CHECK_MSG(fence.has_value(), std::string(Records().problem));
    fences_[{fence->node, fence->lane}] = *fence;
  }
}

bool Fences::Enter(engine::Txn& txn, const LaneRound& round) {
  const auto fence = fences_.find({round.node, round.lane});
  if (fence == fences_.end()) return false;
  if (fence->second == round) return true;
  Lift(txn, fence);
  return false;
}

void Fences::Raise(engine::Txn& txn, const LaneRound& round, const raft::Membership* members) {
  for (auto it = fences_.begin(); it != fences_.end();) {
    const LaneRound& other = it->second;
    const bool is_dead = other.node == round.node
                             ? other.incarnation != round.incarnation
                             : members != nullptr && !raft::IsMember(*members, other.node);
    it = is_dead ? Lift(txn, it) : std::next(it);
  }
  fences_[{round.node, round.lane}] = round;
  std::string value;
  PutFields(&value, round.incarnation, round.round);
  txn.Put(Family::kSystem, KeyOf(round), std::move(value));
}

Fences::ByLane::iterator Fences::Lift(engine::Txn& txn, ByLane::iterator fence) {
  txn.Delete(Family::kSystem, KeyOf(fence->second));
  return fences_.erase(fence);
}

}  // namespace metastore::routing
