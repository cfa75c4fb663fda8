#include "server/shards/shard_health.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "base/text/encodings.h"
#include "engine/core/slot_states.h"

namespace metastore::server {
namespace {

using sharding::Report;
using sharding::ShardReport;

bool IsRemoved(const ShardReport& shard) { return shard.status == shards::ShardStatus::kRemoved; }

bool HasSlotsToGive(const engine::View& view) {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (!map) return false;
  const SlotSet own = map->SlotsOf(map->own);
  return std::ranges::any_of(map->orders, [&](const shards::MoveOrder& order) {
    return map->Pending(order).Overlaps(own);
  });
}

// Empty unless a move has waited too long for the other shard.
std::string DescribeStuckMove(const Report& report, int64_t now_ms) {
  if (const auto& move = report.incoming;
      move && move->prepared && now_ms - move->touched_ms > kStuckMoveMs) {
    return fmt::format(
        "Commands for {} slots are waiting for shard {} to decide its move {}. Start or reconnect "
        "a "
        "majority of that shard.",
        move->slots.size(), move->from, move->id);
  }
  if (const auto& move = report.outgoing;
      move && move->decided() && now_ms - move->decided_ms > kStuckMoveMs) {
    return fmt::format(
        "Shard {} has not acknowledged that move {} was {}. Start or reconnect a majority of that "
        "shard.",
        move->to, move->id, sharding::NameOf(move->phase));
  }
  return "";
}

// Merging maps only raises the directory's version and the slots' epochs, so a node that has
// received another's map has at least that node's sum.
uint64_t ProgressOf(const shards::ShardMap& map) {
  uint64_t sum = map.directory_version;
  for (const shards::OwnedRange& range : map.owners) {
    sum += range.owner.epoch * static_cast<uint64_t>(range.last - range.first + 1);
  }
  return sum;
}

}  // namespace

const ShardReport* OwnShard(const Report& report) {
  const auto own = std::ranges::find(report.shards, report.own, &ShardReport::id);
  return own != report.shards.end() ? &*own : nullptr;
}

size_t CountShards(const Report& report) {
  return report.shards.size() -
         static_cast<size_t>(std::ranges::count_if(report.shards, IsRemoved));
}

std::string LeaderAddress(const ShardReport& shard, bool by_tls) {
  const replica::TopologyNode* leader = shard.leader();
  return leader == nullptr ? "-" : fmt::format("{}:{}", leader->host, leader->PortFor(by_tls));
}

void AddShardAlarms(const engine::View& view, const Report& report,
                    std::vector<replica::Alarm>* alarms) {
  if (!report.has_map) return;
  const engine::SlotStates* states = engine::SlotStatesOf(view);
  if (report.detached || (states != nullptr && states->Any(engine::SlotState::kUnverified))) {
    alarms->push_back({"shard_detached",
                       "This shard was restored, and serves no slots until it has compared them "
                       "with the other shards. Start all shards and run metaStore shard attach."});
  }
  if (std::string stuck = DescribeStuckMove(report, view.now_ms()); !stuck.empty()) {
    alarms->push_back({"shard_move_stuck", std::move(stuck)});
  }
  if (!report.moves.last_error.empty() && HasSlotsToGive(view)) {
    alarms->push_back(
        {"shard_move_aborted",
         fmt::format("The last slot move was aborted ({} in all): {}. It is retried; if that keeps "
                     "failing, remove the cause or run SHARD CANCEL.",
                     report.moves.aborted, report.moves.last_error)});
  }
}

std::vector<std::string> ShardInfoLines(const Report& report, bool by_tls) {
  std::vector<std::string> lines;
  const auto add = [&lines](std::string_view name, const auto& value) {
    lines.push_back(fmt::format("{}:{}", name, value));
  };
  const ShardReport* own = OwnShard(report);
  add("shard_id", report.own);
  add("shard_count", CountShards(report));
  add("shard_detached", report.detached ? 1 : 0);
  add("shard_slots", own != nullptr ? own->slots.size() : 0);
  add("shard_keys", report.keys);
  add("shard_bytes", report.bytes);
  add("shard_pending_slots", report.pending_slots);
  add("shard_moves_released", report.moves.released);
  add("shard_moves_aborted", report.moves.aborted);
  add("shard_moved_slots", report.moves.released_slots);
  add("shard_moved_bytes", report.moves.released_bytes);
  add("shard_last_freeze_ms", report.moves.last_freeze_ms);
  // Parsers of INFO split a value that contains both of these characters.
  std::string error = PrintableAscii(report.moves.last_error);
  std::ranges::replace(error, '=', ' ');
  add("shard_last_move_error", error);
  if (const auto& move = report.outgoing) {
    add("shard_outgoing",
        fmt::format("id={},to={},phase={},slots={},bytes={}", move->id, move->to,
                    sharding::NameOf(move->phase), move->slots.size(), move->bytes));
  }
  if (const auto& move = report.incoming) {
    add("shard_incoming", fmt::format("id={},from={},prepared={},slots={},keys={},bytes={}",
                                      move->id, move->from, move->prepared ? 1 : 0,
                                      move->slots.size(), move->counts.keys, move->counts.bytes));
  }
  for (const ShardReport& shard : report.shards) {
    if (IsRemoved(shard)) continue;
    const auto& nodes = shard.topology.nodes;
    add(fmt::format("shard{}", shard.id),
        fmt::format("status={},slots={},leader={},nodes={},down={}", sharding::NameOf(shard.status),
                    shard.slots.size(), LeaderAddress(shard, by_tls), nodes.size(),
                    std::ranges::count(nodes, true, &replica::TopologyNode::down)));
  }
  return lines;
}

std::vector<std::string> ShardDiagnosisLines(const engine::View& view) {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (!map) return {};
  const Report report = Report::Of(view);
  const shards::Shard* own = map->Find(map->own);
  const bool is_moving = report.pending_slots > 0 || report.outgoing || report.incoming;
  std::vector<std::string> lines = {
      fmt::format("shard_id:{}", map->own),
      fmt::format("shard_status:{}", own != nullptr ? sharding::NameOf(own->status) : ""),
      fmt::format("shard_slots:{}", map->SlotsOf(map->own).size()),
      fmt::format("shard_bytes:{}", report.bytes),
      fmt::format("shard_is_moving:{}", is_moving ? 1 : 0),
      fmt::format("shard_pending_slots:{}", report.pending_slots),
      fmt::format("shard_map_progress:{}", ProgressOf(*map))};
  // The addresses in a restored map may belong to the cluster from which the backup was taken.
  if (map->detached) return lines;
  for (const shards::Shard& shard : map->shards) {
    if (shard.id == map->own || shard.status == shards::ShardStatus::kRemoved) continue;
    for (const replica::TopologyNode& node : shard.topology.nodes) {
      lines.push_back(fmt::format("shard_member_{}_{}:{} {} {}", shard.id, node.id, node.host,
                                  node.port, node.tls_port));
    }
  }
  return lines;
}

}  // namespace metastore::server
