#include "features/sharding/cli/shard_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <string>

#include "base/algorithms/crc16.h"

namespace metastore::sharding {
namespace {

// A shard is too large if it exceeds the mean by both of these.
constexpr int64_t kMaxExcessPercent = 50;
constexpr int64_t kMaxExcessBytes = 64 << 20;

// The examined node with the newest map speaks for its shard. Null: none was examined.
using Speakers = std::map<int64_t, const doctor::Node*>;

Speakers ChooseSpeakers(const std::vector<doctor::Node>& members) {
  Speakers speakers;
  for (const doctor::Node& node : members) {
    const doctor::Node*& speaker = speakers[node.shard.value_or(0)];
    if (!node.error.empty()) continue;
    if (speaker == nullptr || node.Number(kMapProgress) > speaker->Number(kMapProgress)) {
      speaker = &node;
    }
  }
  return speakers;
}

// Whether all shards have the same map and nothing moves, so that their figures add up.
bool IsAtRest(const Speakers& speakers) {
  const doctor::Node* first = speakers.begin()->second;
  return std::ranges::all_of(speakers, [first](const auto& entry) {
    const doctor::Node* node = entry.second;
    return node != nullptr && node->Number("shard_is_moving") == 0 &&
           node->Number(kMapProgress) == first->Number(kMapProgress);
  });
}

doctor::Verdict CheckShards(const Speakers& speakers) {
  doctor::Verdict verdict = {"shards", fmt::format("{0} of {0} answer", speakers.size())};
  for (const auto& [shard, node] : speakers) {
    if (node == nullptr) {
      verdict.findings.push_back(
          {fmt::format("no member of shard {} was examined", shard),
           "Its slots are unavailable while it is down. Start a majority of its members."});
    } else if (node->Field("shard_status") == "joining") {
      verdict.findings.push_back({fmt::format("shard {} has not finished joining", shard),
                                  "Run metaStore shard add again."});
    } else if (node->Field("shard_status") == "leaving" && node->Number("shard_is_moving") == 0) {
      verdict.findings.push_back({fmt::format("shard {} has not finished leaving", shard),
                                  "Run metaStore shard remove again."});
    }
  }
  return verdict;
}

doctor::Verdict CheckMap(const Speakers& speakers) {
  doctor::Verdict verdict = {"slot map", "all shards that answer agree"};
  int64_t owned = 0;
  int64_t pending = 0;
  for (const auto& [shard, node] : speakers) {
    if (node == nullptr) continue;
    owned += node->Number("shard_slots");
    pending = std::max(pending, node->Number("shard_pending_slots"));
    if (!node->has_stale_map) continue;
    verdict.findings.push_back(
        {fmt::format("shard {} has an older slot map than the others", shard),
         "Check that it has a leader, and that the shards reach each other's client ports."});
  }
  if (IsAtRest(speakers) && owned != kSlots) {
    verdict.findings.push_back(
        {fmt::format("the shards claim {} slots in all, instead of {}", owned, kSlots),
         "Run metaStore shard status, which names a shard to attach or to give up."});
  }
  if (pending > 0) verdict.measured += fmt::format("; {} slots are waiting to move", pending);
  return verdict;
}

doctor::Verdict CheckBalance(const Speakers& speakers) {
  if (!IsAtRest(speakers)) return {"balance", "not judged while slots move or a shard is missing"};
  Speakers active = speakers;
  std::erase_if(active,
                [](const auto& entry) { return entry.second->Field("shard_status") != "active"; });
  int64_t total_bytes = 0;
  for (const auto& [shard, node] : active) total_bytes += node->Number("shard_bytes");
  const int64_t mean_bytes = total_bytes / std::max<int64_t>(1, std::ssize(active));
  doctor::Verdict verdict = {"balance",
                             fmt::format("{} MiB per shard on average", mean_bytes >> 20)};
  for (const auto& [shard, node] : active) {
    const int64_t bytes = node->Number("shard_bytes");
    if (node->Number("shard_slots") == 0) {
      verdict.findings.push_back(
          {fmt::format("shard {} has no slots", shard), "Run metaStore shard rebalance."});
    } else if (bytes - mean_bytes >
               std::max(kMaxExcessBytes, mean_bytes / 100 * kMaxExcessPercent)) {
      verdict.findings.push_back({fmt::format("shard {} holds {} MiB, and the mean is {} MiB",
                                              shard, bytes >> 20, mean_bytes >> 20),
                                  "Run metaStore shard rebalance. It cannot divide a slot, so "
                                  "avoid very large hash tags."});
    }
  }
  return verdict;
}

}  // namespace

void JudgeShards(const std::vector<doctor::Node>& members, std::vector<doctor::Verdict>* verdicts) {
  const Speakers speakers = ChooseSpeakers(members);
  verdicts->insert(verdicts->end(),
                   {CheckShards(speakers), CheckMap(speakers), CheckBalance(speakers)});
}

}  // namespace metastore::sharding
