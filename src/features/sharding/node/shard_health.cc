// What monitoring says about a node's shard. All of it follows from the node's own state, so it
// needs neither a quorum nor the other shards. An unsharded cluster is shard 0.

#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "base/text/encodings.h"
#include "engine/core/slot_states.h"
#include "features/sharding/node/node_side.h"
#include "features/sharding/node/report.h"
#include "features/sharding/state/shared_state/outbox.h"
#include "server/node/shard_forwarding.h"

namespace metastore::sharding {
namespace {

// A healthy move spends milliseconds between its freeze and its end.
constexpr int64_t kStuckMoveMs = 10'000;
constexpr size_t kMaxSlotListBytes = 40;
constexpr size_t kMaxErrorBytes = 160;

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
std::string DescribeStuckMove(const engine::View& view, const Report& report) {
  const int64_t now_ms = view.now_ms();
  if (const auto& move = report.incoming;
      move && move->prepared && now_ms - move->touched_ms > kStuckMoveMs) {
    return fmt::format(
        "Commands for {} slots are waiting for shard {} to decide its move {}. Start or reconnect "
        "a "
        "majority of that shard.",
        move->slots.size(), move->from, move->id);
  }
  std::vector<shards::Outgoing> moves = shards::ReadParked(view);
  if (report.outgoing) moves.push_back(*report.outgoing);
  for (const shards::Outgoing& move : moves) {
    if (!move.decided() || now_ms - move.decided_ms <= kStuckMoveMs) continue;
    return fmt::format(
        "Shard {} has not acknowledged that move {} was {}. Start or reconnect a majority of that "
        "shard.",
        move.to, move.id, NameOf(move.phase));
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
  if (std::string stuck = DescribeStuckMove(view, report); !stuck.empty()) {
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

void AddFigures(const Report& report, server::Report* out) {
  const ShardReport* own = OwnShard(report);
  const shards::MoveHistory& moves = report.moves;
  out->Field("shard_id", report.own);
  out->Field("shard_count", CountShards(report)).Gauge("Shards of the cluster.", "shards");
  out->Field("shard_detached", report.detached ? 1 : 0);
  out->Field("shard_pending_slots", report.pending_slots)
      .Gauge("Slots of all shards that are waiting to move.");
  out->labels = server::Label("shard", report.own);
  out->Field("shard_slots", own != nullptr ? own->slots.size() : 0)
      .Gauge("Slots of this node's shard.");
  out->Field("shard_keys", report.keys);
  out->Field("shard_bytes", report.bytes).Gauge("Logical size of the data in those slots.");
  out->Field("shard_moves_released", moves.released)
      .Counter("Moves that gave slots to another shard.", "shard_moves_released_total");
  out->Field("shard_moves_aborted", moves.aborted)
      .Counter("Outgoing moves that were aborted.", "shard_moves_aborted_total");
  out->Field("shard_moved_slots", moves.released_slots)
      .Counter("Slots given to other shards.", "shard_moved_slots_total");
  out->Field("shard_moved_bytes", moves.released_bytes)
      .Counter("Logical size of those slots.", "shard_moved_bytes_total");
  out->Field("shard_last_freeze_ms", moves.last_freeze_ms);
  const auto gauge = [out](std::string_view name, std::string_view help, auto value) {
    out->metrics.Type(name, "gauge", help);
    out->metrics.Sample(name, out->labels, value);
  };
  gauge("shard_outgoing_bytes", "Logical size of the slots that the shard is sending.",
        report.outgoing ? report.outgoing->bytes : 0);
  gauge("shard_incoming_bytes", "Logical size of what has arrived in the open move.",
        report.incoming ? report.incoming->counts.bytes : 0);
  gauge("shard_last_freeze_seconds", "Time for which the last move froze its slots.",
        static_cast<double>(moves.last_freeze_ms) / 1e3);
}

void AddDetails(const Report& report, server::Report* out) {
  const auto add = [out](std::string_view name, const auto& value) { out->Field(name, value); };
  // Parsers of INFO split a value that contains both of these characters.
  std::string error = PrintableAscii(report.moves.last_error);
  std::ranges::replace(error, '=', ' ');
  add("shard_last_move_error", error);
  if (const auto& move = report.outgoing) {
    add("shard_outgoing", fmt::format("id={},to={},phase={},slots={},bytes={}", move->id, move->to,
                                      NameOf(move->phase), move->slots.size(), move->bytes));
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
        fmt::format("status={},slots={},leader={},nodes={},down={}", NameOf(shard.status),
                    shard.slots.size(), LeaderAddress(shard, out->by_tls()), nodes.size(),
                    std::ranges::count(nodes, true, &replica::TopologyNode::down)));
  }
}

// What `metaStore doctor` needs to find and compare the shards.
std::vector<std::string> ShardDiagnosisLines(const engine::View& view, const Report& report) {
  const std::optional<shards::ShardMap> map = shards::ReadShardMap(view);
  if (!map) return {};
  const shards::Shard* own = map->Find(map->own);
  const bool is_moving = report.pending_slots > 0 || report.outgoing || report.incoming;
  std::vector<std::string> lines = {
      fmt::format("shard_id:{}", map->own),
      fmt::format("shard_status:{}", own != nullptr ? NameOf(own->status) : ""),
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

// A shard's members are as its leader last reported them, also if the whole shard has failed since.
server::Table Shards(const Report& report) {
  server::Table table = {
      "shards", "Shards", {"Shard", "Status", "Leader", "Members", "Slots", "Ranges"}};
  for (const ShardReport& shard : report.shards) {
    const bool is_own = shard.id == report.own;
    if (shard.status == shards::ShardStatus::kRemoved && !is_own) continue;
    const auto& nodes = shard.topology.nodes;
    const auto down = std::ranges::count(nodes, true, &replica::TopologyNode::down);
    table.rows.push_back({
        {std::to_string(shard.id) + (is_own ? " (this shard)" : "")},
        {std::string(NameOf(shard.status)),
         shard.status == shards::ShardStatus::kActive ? "plain" : "accent"},
        {LeaderAddress(shard, /*by_tls=*/false)},
        down == 0 ? server::Cell{server::Count(nodes.size())}
                  : server::Cell{fmt::format("{}, {} down", nodes.size(), down), "bad"},
        {server::Count(shard.slots.size()), "", server::Fraction(shard.slots.size(), kSlots)},
        {shard.slots.empty() ? "-" : server::Truncated(shard.slots.ToString(), kMaxSlotListBytes),
         "code"},
    });
  }
  return table;
}

server::Table SlotMoves(const Report& report) {
  server::Table table = {"moves", "Slot moves"};
  const auto add = [&table](std::string name, std::string text) {
    table.rows.push_back(server::Row{{std::move(name)}, {std::move(text)}});
  };
  if (report.pending_slots > 0)
    add("Waiting in all shards", server::Count(report.pending_slots) + " slots");
  if (const auto& move = report.outgoing) {
    add(fmt::format("To shard {}", move->to),
        fmt::format("{} slots, {}, {}", server::Count(move->slots.size()),
                    server::Bytes(move->bytes), NameOf(move->phase)));
  }
  if (const auto& move = report.incoming) {
    add(fmt::format("From shard {}", move->from),
        fmt::format("{} slots, {} received, {}", server::Count(move->slots.size()),
                    server::Bytes(static_cast<uint64_t>(move->counts.bytes)),
                    move->prepared ? "prepared" : "copying"));
  }
  const shards::MoveHistory& past = report.moves;
  if (past.released > 0) {
    add("Given away",
        fmt::format("{} slots, {}; moves: {}", server::Count(past.released_slots),
                    server::Bytes(past.released_bytes), server::Count(past.released)));
    add("Last freeze", fmt::format("{} ms", past.last_freeze_ms));
  }
  if (past.aborted > 0) add("Aborted moves", server::Count(past.aborted));
  if (!past.last_error.empty())
    add("Last error", server::Truncated(past.last_error, kMaxErrorBytes));
  return table;
}

}  // namespace

void Describe(server::Server& server, server::Report* report) {
  if (report->Begin("stats") && server::ShardForwarding::Of(server) != nullptr) {
    report->Field("shard_messages_dropped", server.replica().interest().Shared<Outbox>().dropped());
  }
  if (!report->Begin("diagnosis") && !report->Begin("shards")) return;
  server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const Report shard = Report::Of(*view);
  if (report->Begin("shards")) {
    AddFigures(shard, report);
    AddDetails(shard, report);
  }
  if (!report->Begin("diagnosis") || !shard.has_map) return;
  for (const std::string& line : ShardDiagnosisLines(*view, shard)) report->Line(line);
  AddShardAlarms(*view, shard, &report->alarms);
  report->tables.insert(report->tables.begin(), {Shards(shard), SlotMoves(shard)});
  report->place = fmt::format(" of shard {}", shard.own);
}

}  // namespace metastore::sharding
