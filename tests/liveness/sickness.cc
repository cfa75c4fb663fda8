#include "tests/liveness/sickness.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

namespace metastore::replica::timed {
namespace {

enum class Kind : uint8_t { kLargeFramesLost, kStalledConnection, kOneWayLoss, kSlowProcessor };

Sickness Throttle(World& world, raft::NodeId id) {
  Machine& machine = world.machine(id);
  machine.period_ns = kMaxPeriodNs - static_cast<int64_t>(world.random.Uniform(300)) * kMs;
  for (raft::NodeId other = 1; other <= world.size(); ++other) {
    if (other == id) continue;
    const Machine& faster = world.machine(other);
    machine.apply_ns_per_byte = std::max(machine.apply_ns_per_byte, 2 * faster.apply_ns_per_byte);
    machine.script_ns = std::max(machine.script_ns, faster.script_ns * 3 / 2);
  }
  return {.description = fmt::format("node {} runs every {} ms", id, machine.period_ns / kMs),
          .is_noticed = true};
}

}  // namespace

Sickness Sicken(World& world, raft::NodeId id, const std::set<raft::NodeId>& partners) {
  Random& random = world.random;
  const auto kind = static_cast<Kind>(random.Uniform(4));
  if (kind == Kind::kSlowProcessor) return Throttle(world, id);
  Sickness sickness;
  if (!partners.empty() && !random.OneIn(3)) {
    sickness.partner =
        *std::next(partners.begin(), static_cast<int>(random.Uniform(partners.size())));
  }
  sickness.is_noticed = sickness.partner == raft::kNoNode;
  const bool outgoing = random.OneIn(2);
  const bool both_ways = kind == Kind::kLargeFramesLost && random.OneIn(2);
  const size_t max_frame_bytes = 300 + random.Uniform(8000);
  const uint64_t channel = random.Uniform(wire::kChannels);
  const auto harm = [&](raft::NodeId from, raft::NodeId to) {
    if (kind == Kind::kLargeFramesLost) world.link(from, to).max_frame_bytes = max_frame_bytes;
    if (kind == Kind::kStalledConnection) world.link(from, to).blocked |= 1U << channel;
    if (kind == Kind::kOneWayLoss) world.SetCut(from, to, true);
  };
  for (raft::NodeId peer = 1; peer <= world.size(); ++peer) {
    if (peer == id || (sickness.partner != raft::kNoNode && peer != sickness.partner)) continue;
    if (outgoing || both_ways) harm(id, peer);
    if (!outgoing || both_ways) harm(peer, id);
  }
  std::string lost = "everything";
  if (kind == Kind::kLargeFramesLost) lost = fmt::format("frames above {}", max_frame_bytes);
  if (kind == Kind::kStalledConnection) lost = fmt::format("channel {}", channel);
  sickness.description =
      fmt::format("node {} loses {}, out {}, in {}, with node {}", id, lost, outgoing || both_ways,
                  !outgoing || both_ways, sickness.partner);
  return sickness;
}

}  // namespace metastore::replica::timed
