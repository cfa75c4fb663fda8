#include "features/sharding/node/planner.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <map>
#include <numeric>
#include <utility>

namespace metastore::sharding {
namespace {

using shards::ShardId;

// All slots together get this fraction of the data's size as weight of their own.
constexpr uint64_t kDataPerSlotWeight = 32;
// A shard stops giving once its surplus is below this fraction of a share.
constexpr int64_t kSharePerSlack = 10'000;

// A slot that exceeds an equal share fills one shard, and the others share the rest.
std::vector<int64_t> SlotWeights(const std::vector<uint64_t>& bytes, size_t shards) {
  const uint64_t total = std::accumulate(bytes.begin(), bytes.end(), uint64_t{0});
  const uint64_t base = std::max<uint64_t>(1, total / kDataPerSlotWeight / kSlots);
  std::vector<int64_t> weights;
  weights.reserve(bytes.size());
  for (const uint64_t size : bytes) weights.push_back(static_cast<int64_t>(size + base));

  std::vector<int64_t> descending = weights;
  std::ranges::sort(descending, std::greater());
  int64_t rest = std::accumulate(weights.begin(), weights.end(), int64_t{0});
  auto sharers = static_cast<int64_t>(shards);
  for (auto heaviest = descending.begin(); *heaviest > rest / sharers; --sharers) {
    rest -= *heaviest++;
  }
  for (int64_t& weight : weights) weight = std::min(weight, rest / sharers);
  return weights;
}

class Planner {
 public:
  Planner(const shards::ShardMap& map, const std::vector<uint64_t>& bytes,
          const std::vector<ShardId>& active)
      : map_(map), bytes_(bytes), weights_(SlotWeights(bytes, active.size())) {
    share_ = std::accumulate(weights_.begin(), weights_.end(), int64_t{0}) /
             static_cast<int64_t>(active.size());
    for (const ShardId shard : active) {
      int64_t& surplus = surplus_[shard] = -share_;
      for (const int slot : map.SlotsOf(shard).Slots()) surplus += WeightOf(slot);
    }
  }

  bool IsBalanced() const {
    return std::ranges::all_of(surplus_, [this](const auto& shard) {
      return std::abs(shard.second) * 100 <= share_ * kBalancePercent;
    });
  }

  void Drain(ShardId from) {
    for (const int slot : HighestFirst(from)) Give(slot, from, TargetFor(slot));
  }

  // Each slot that it gives narrows the gap between the two shards, so plans cannot go in circles.
  void ShedSurplus(ShardId from) {
    int64_t& surplus = surplus_.at(from);
    for (const int slot : HighestFirst(from)) {
      if (surplus <= share_ / kSharePerSlack) return;
      const int64_t weight = WeightOf(slot);
      if (weight > 2 * surplus) continue;
      const ShardId to = TargetFor(slot);
      if (weight >= surplus - surplus_.at(to)) continue;
      Give(slot, from, to);
      surplus -= weight;
    }
  }

  std::vector<Transfer> Transfers() const {
    std::vector<Transfer> list;
    list.reserve(transfers_.size());
    for (const auto& [ends, transfer] : transfers_) list.push_back(transfer);
    return list;
  }

 private:
  int64_t WeightOf(int slot) const { return weights_[static_cast<size_t>(slot)]; }

  std::vector<int> HighestFirst(ShardId shard) const {
    std::vector<int> slots = map_.SlotsOf(shard).Slots();
    std::ranges::reverse(slots);
    return slots;
  }

  // The last target while the slot fits there, and then the emptiest shard.
  ShardId TargetFor(int slot) {
    const auto last = surplus_.find(last_target_);
    if (last != surplus_.end() && WeightOf(slot) <= -2 * last->second) return last_target_;
    return std::ranges::min_element(surplus_, {}, [](const auto& shard) { return shard.second; })
        ->first;
  }

  void Give(int slot, ShardId from, ShardId to) {
    Transfer& transfer = transfers_[{from, to}];
    transfer.from = from;
    transfer.to = last_target_ = to;
    transfer.slots.Add(slot);
    transfer.bytes += bytes_[static_cast<size_t>(slot)];
    surplus_.at(to) += WeightOf(slot);
  }

  const shards::ShardMap& map_;
  const std::vector<uint64_t>& bytes_;
  const std::vector<int64_t> weights_;
  int64_t share_ = 0;
  std::map<ShardId, int64_t> surplus_;  // of the active shards; negative below their share
  ShardId last_target_ = UINT32_MAX;
  std::map<std::pair<ShardId, ShardId>, Transfer> transfers_;
};

}  // namespace

std::vector<Transfer> PlanTransfers(const shards::ShardMap& map, const std::vector<uint64_t>& bytes,
                                    PlanGoal goal) {
  CHECK_EQ(bytes.size(), static_cast<size_t>(kSlots));
  std::vector<ShardId> active;
  for (const shards::Shard& shard : map.shards) {
    if (shard.status == shards::ShardStatus::kActive) active.push_back(shard.id);
  }
  if (active.empty()) return {};
  Planner planner(map, bytes, active);
  for (const shards::Shard& shard : map.shards) {
    if (shard.status != shards::ShardStatus::kActive) planner.Drain(shard.id);
  }
  if (goal == PlanGoal::kBalance && !planner.IsBalanced()) {
    for (const ShardId shard : active) planner.ShedSurplus(shard);
  }
  return planner.Transfers();
}

}  // namespace metastore::sharding
