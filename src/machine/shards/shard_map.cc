#include "machine/shards/shard_map.h"

#include <algorithm>
#include <memory>
#include <tuple>
#include <utility>

#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "machine/shards/published.h"

namespace metastore::shards {
namespace {

void Append(OwnedRange range, std::vector<OwnedRange>* ranges) {
  if (!ranges->empty() && ranges->back().owner == range.owner) {
    ranges->back().last = range.last;
  } else {
    ranges->push_back(range);
  }
}

// Both lists cover all slots.
std::vector<OwnedRange> Newest(const std::vector<OwnedRange>& ours,
                               const std::vector<OwnedRange>& theirs) {
  std::vector<OwnedRange> merged;
  auto a = ours.begin();
  auto b = theirs.begin();
  for (int first = 0; first < kSlots;) {
    const int last = std::min(a->last, b->last);
    Append({first, last, b->owner.epoch > a->owner.epoch ? b->owner : a->owner}, &merged);
    if (a->last == last) ++a;
    if (b->last == last) ++b;
    first = last + 1;
  }
  return merged;
}

bool TakeShards(std::string_view* in, std::vector<Shard>* shards) {
  size_t count = 0;
  if (!TakeFields(in, count) || count > kMaxShards) return false;
  shards->resize(count);
  for (Shard& shard : *shards) {
    std::string_view bytes;
    if (!TakeFields(in, shard.id, shard.name, shard.status, shard.incarnation, bytes)) return false;
    std::optional<replica::Topology> topology = replica::DecodeTopology(bytes);
    if (!topology || shard.status > ShardStatus::kRemoved) return false;
    shard.topology = std::move(*topology);
  }
  return std::ranges::adjacent_find(*shards, std::greater_equal(), &Shard::id) == shards->end();
}

bool TakeOwners(std::string_view* in, std::vector<OwnedRange>* owners) {
  size_t count = 0;
  if (!TakeFields(in, count) || count > kSlots) return false;
  owners->resize(count);
  int first = 0;
  for (OwnedRange& range : *owners) {
    uint16_t slots = 0;
    if (!TakeFields(in, slots, range.owner.shard, range.owner.epoch) || slots == 0) return false;
    range.first = first;
    first += slots;
    range.last = first - 1;
  }
  return first == kSlots;
}

bool TakeOrders(std::string_view* in, std::vector<MoveOrder>* orders) {
  size_t count = 0;
  if (!TakeFields(in, count) || count > kMaxOrders) return false;
  orders->resize(count);
  for (MoveOrder& order : *orders) {
    std::string_view bytes;
    if (!TakeFields(in, order.id, bytes, order.to, order.epoch)) return false;
    const std::optional<SlotSet> slots = SlotSet::Decode(bytes);
    if (!slots) return false;
    order.slots = *slots;
  }
  return true;
}

}  // namespace

const Shard* ShardMap::Find(ShardId id) const {
  const auto found = std::ranges::lower_bound(shards, id, {}, &Shard::id);
  return found != shards.end() && found->id == id ? &*found : nullptr;
}

Shard* ShardMap::Find(ShardId id) {
  const auto found = std::ranges::lower_bound(shards, id, {}, &Shard::id);
  return found != shards.end() && found->id == id ? &*found : nullptr;
}

Owner ShardMap::OwnerOf(int slot) const {
  return std::ranges::lower_bound(owners, slot, {}, &OwnedRange::last)->owner;
}

SlotSet ShardMap::SlotsOf(ShardId shard) const {
  SlotSet slots;
  for (const OwnedRange& range : owners) {
    if (range.owner.shard == shard) slots.Add(range.first, range.last);
  }
  return slots;
}

uint64_t ShardMap::HighestEpoch() const {
  uint64_t highest = 0;
  for (const OwnedRange& range : owners) highest = std::max(highest, range.owner.epoch);
  return highest;
}

SlotSet ShardMap::Pending(const MoveOrder& order) const {
  SlotSet pending;
  for (const SlotSet::Range& wanted : order.slots.Ranges()) {
    auto range = std::ranges::lower_bound(owners, wanted.first, {}, &OwnedRange::last);
    for (; range != owners.end() && range->first <= wanted.last; ++range) {
      if (range->owner.shard == order.to || range->owner.epoch > order.epoch) continue;
      pending.Add(std::max(range->first, wanted.first), std::min(range->last, wanted.last));
    }
  }
  return pending;
}

void ShardMap::Assign(const SlotSet& slots, Owner owner) {
  std::vector<OwnedRange> assigned;
  int first = 0;
  for (const SlotSet::Range& range : slots.Ranges()) {
    if (first < range.first) assigned.push_back({first, range.first - 1, {}});
    assigned.push_back({range.first, range.last, owner});
    first = range.last + 1;
  }
  if (first < kSlots) assigned.push_back({first, kSlots - 1, {}});
  owners = Newest(owners, assigned);
}

void ShardMap::Merge(const ShardMap& other) {
  owners = Newest(owners, other.owners);
  const bool newer_directory = other.directory_version > directory_version;
  if (newer_directory) {
    directory_version = other.directory_version;
    orders = other.orders;
  }
  for (const Shard& theirs : other.shards) {
    Shard* const ours = Find(theirs.id);
    if (ours == nullptr) {
      shards.insert(std::ranges::lower_bound(shards, theirs.id, {}, &Shard::id), theirs);
      continue;
    }
    if (newer_directory) {
      ours->name = theirs.name;
      ours->status = theirs.status;
    }
    if (std::tie(theirs.incarnation, theirs.topology.epoch) >
        std::tie(ours->incarnation, ours->topology.epoch)) {
      ours->incarnation = theirs.incarnation;
      ours->topology = theirs.topology;
    }
  }
}

std::string ShardMap::Encode() const {
  std::string out;
  PutFields(&out, cluster, secret, own, detached, directory_version, shards.size());
  for (const Shard& shard : shards) {
    PutFields(&out, shard.id, shard.name, shard.status, shard.incarnation,
              replica::EncodeTopology(shard.topology));
  }
  PutFields(&out, owners.size());
  for (const OwnedRange& range : owners) {
    PutFields(&out, range.last - range.first + 1, range.owner.shard, range.owner.epoch);
  }
  PutFields(&out, orders.size());
  for (const MoveOrder& order : orders) {
    PutFields(&out, order.id, order.slots.Encode(), order.to, order.epoch);
  }
  return out;
}

std::optional<ShardMap> ShardMap::Decode(std::string_view bytes) {
  ShardMap map;
  if (!TakeFields(&bytes, map.cluster, map.secret, map.own, map.detached, map.directory_version) ||
      !TakeShards(&bytes, &map.shards) || !TakeOwners(&bytes, &map.owners) ||
      !TakeOrders(&bytes, &map.orders) || !bytes.empty()) {
    return std::nullopt;
  }
  return map;
}

std::optional<ShardMap> ReadShardMap(const engine::View& view) {
  std::string value;
  if (!view.Get(engine::Family::kSystem, kShardMapKey, &value)) return std::nullopt;
  std::optional<ShardMap> map = ShardMap::Decode(value);
  CHECK_MSG(map.has_value(), "the stored shard map is damaged");
  Shard* const own = map->Find(map->own);
  if (own != nullptr && view.Get(engine::Family::kSystem, engine::kTopologyKey, &value)) {
    own->topology = replica::DecodeTopology(value).value_or(own->topology);
  }
  return map;
}

void WriteShardMap(engine::Txn& txn, const ShardMap& map) {
  // Replicas store their topology at different points, so the one that ReadShardMap found must not
  // reach the digest.
  ShardMap stored = map;
  if (Shard* const own = stored.Find(stored.own)) own->topology = {};
  txn.Put(engine::Family::kSystem, kShardMapKey, stored.Encode());
  if (const engine::Interest* interest = txn.events().listeners()) {
    interest->Shared<Published>().SetMap(std::make_shared<const ShardMap>(map));
  }
}

}  // namespace metastore::shards
