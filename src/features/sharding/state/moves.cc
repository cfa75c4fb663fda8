#include "features/sharding/state/moves.h"

#include <optional>
#include <utility>

#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "features/sharding/state/move_source.h"
#include "features/sharding/state/move_target.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"

namespace metastore::sharding {
namespace {

Result<std::string> ApplyMoveRequest(engine::Txn& txn, const replica::FeatureSet& features,
                                     std::string_view in, bool own) {
  shards::MoveRequest request = shards::MoveRequest::kBegin;
  if (!TakeFields(&in, request) || txn.machine_version() < engine::kSharding)
    return shards::Malformed();
  MoveSource source(txn, features);
  MoveTarget target(txn, features);
  switch (request) {
    case shards::MoveRequest::kBegin:
      return source.Begin(in, own);
    case shards::MoveRequest::kFreeze:
      return source.Freeze(in);
    case shards::MoveRequest::kRelease:
      return source.Release(in);
    case shards::MoveRequest::kAbort:
      return source.Abort(in);
    case shards::MoveRequest::kForget:
      return source.Forget(in);
    case shards::MoveRequest::kPark:
      return txn.machine_version() < engine::kShardRepairs ? shards::Malformed() : source.Park(in);
    case shards::MoveRequest::kAccept:
      return target.Accept(in);
    case shards::MoveRequest::kPrepare:
      return target.Prepare(in);
    case shards::MoveRequest::kDecide:
      return target.Decide(in);
    case shards::MoveRequest::kGiveUp:
      return target.GiveUp(in);
  }
  return shards::Malformed();
}

// The slots that the records put into a state of an open move.
SlotSet SlotsByRecords(const engine::View& view, engine::SlotState state) {
  const std::optional<shards::Outgoing> out = shards::ReadOutgoing(view);
  const std::optional<shards::Incoming> in = shards::ReadIncoming(view);
  if (out && !out->decided() &&
      state == (out->phase == shards::Outgoing::Phase::kFrozen ? engine::SlotState::kFrozen
                                                               : engine::SlotState::kCopying)) {
    return out->slots;
  }
  if (in &&
      state == (in->prepared ? engine::SlotState::kPrepared : engine::SlotState::kImporting)) {
    return in->slots;
  }
  return {};
}

}  // namespace

void Moves::AbortOutgoing(std::string_view reason) {
  MoveSource(txn(), host().features).AbortCurrent(reason);
}

void Moves::AbortIncoming() { MoveTarget(txn(), host().features).AbortCurrent(); }

std::vector<replica::ItemType> Moves::ItemTypes() const {
  return {{shards::kMoveItem, replica::Touches::kAllKeys, shards::CheckOneArgument}};
}

void Moves::Apply(const replica::Item& item, bool own, std::string* reply) {
  shards::WriteItemReply(ApplyMoveRequest(txn(), host().features, item.args[0], own), reply);
  WatchIfMoving();
  host().size_rebased = true;
}

void Moves::ShareWith(const engine::Interest& interest) {
  auto& published = interest.Shared<shards::Published>();
  std::optional<shards::ShardMap> map = shards::ReadShardMap(txn());
  published.SetMap(map ? std::make_shared<const shards::ShardMap>(std::move(*map)) : nullptr);
  published_ = txn().databases().slots;
  published.SetStates(published_);
}

void Moves::Load() {
  disturbances_ = 0;
  if (const engine::Interest* interest = txn().events().listeners()) ShareWith(*interest);
}

void Moves::OnSettingsChanged() {
  engine::DatabaseMap map = txn().databases();
  const bool strict = engine::SettingsOf(txn()).cluster_strict;
  if (strict == (map.slots != nullptr)) return;
  if (!strict && map.slots->In(engine::SlotState::kOwned) != SlotSet::All()) return;
  map.slots = strict ? engine::SlotStates::Uniform(engine::SlotState::kOwned) : nullptr;
  txn().SetDatabases(map);
  txn().events().SlotStatesChanged();
}

void Moves::BeginEntry() { WatchIfMoving(); }

void Moves::WatchIfMoving() {
  using enum engine::SlotState;
  const engine::SlotStates* const states = engine::SlotStatesOf(txn());
  if (states == nullptr || !(states->Any(kCopying) || states->Any(kFrozen) ||
                             states->Any(kImporting) || states->Any(kDropping))) {
    return;
  }
  txn().observers().Add(this);
  WatchItems();
}

void Moves::OnTouch(int db, std::string_view key) {
  const engine::SlotStates* const states = engine::SlotStatesOf(txn());
  if (states != nullptr && states->Any(engine::SlotState::kFrozen) &&
      states->OfKey(key) == engine::SlotState::kFrozen && !txn().observers().IsOwned(db, key)) {
    Note(kFrozenKeyChanged);
  }
}

void Moves::OnFlush(int db) {
  if (db == 0) Note(kFlushed);
}

void Moves::OnAllRevised() { Note(kAllRevised); }

void Moves::Note(Disturbance disturbance) {
  if ((disturbances_ & disturbance) != 0) return;
  txn().OnRollback([this, before = disturbances_] { disturbances_ = before; });
  disturbances_ |= disturbance;
}

bool Moves::AfterItem() {
  const uint8_t disturbances = std::exchange(disturbances_, 0);
  if ((disturbances & kFlushed) != 0) {
    AbortOutgoing("the source was flushed");
    AbortIncoming();
    shards::AddHiddenCounts(txn(), engine::KeyCounts(engine::SlotStatesOf(txn())->hidden()), -1);
  }
  if ((disturbances & kAllRevised) != 0) AbortOutgoing("RAISEREV ran on the source");
  if ((disturbances & kFrozenKeyChanged) != 0) AbortOutgoing("a frozen key was changed");
  return false;
}

void Moves::EndEntry() { AfterItem(); }

void Moves::AfterCommit() {
  const engine::Interest* const interest = txn().events().listeners();
  if (txn().databases().slots == published_ || interest == nullptr) return;
  published_ = txn().databases().slots;
  interest->Shared<shards::Published>().SetStates(published_);
}

std::vector<replica::RecordType> Moves::RecordTypes() const {
  const auto is_valid = [](replica::SystemRecord record) {
    return shards::IsMoveRecord(record.name, record.value);
  };
  return {{shards::kShardMapKey, replica::IsSingle<shards::ShardMap::Decode>,
           "the shard map does not decode"},
          {shards::kMovePrefix, is_valid, "a record of a slot move does not decode"}};
}

std::vector<std::string> Moves::CheckAgainstKeys(const engine::View& view,
                                                 const engine::DatabaseMap& databases) const {
  using enum engine::SlotState;
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (databases.slots == nullptr) return {};
  std::vector<std::string> problems;
  for (const engine::SlotState state : {kCopying, kFrozen, kImporting, kPrepared}) {
    SlotSet expected = SlotsByRecords(view, state);
    expected -= databases.slots->In(kUnverified);
    if (databases.slots->In(state) == expected) continue;
    problems.emplace_back("the slot states do not match the open moves");
    break;
  }
  SlotSet served = databases.slots->Readable();
  served -= map ? map->SlotsOf(map->own) : SlotSet::All();
  if (!served.empty()) {
    problems.push_back("slots " + served.ToString() + " are served, but belong to another shard");
  }
  return problems;
}

}  // namespace metastore::sharding
