#include "features/sharding/node/report.h"

#include <algorithm>
#include <array>

#include "base/text/json.h"
#include "engine/core/slot_states.h"
#include "engine/core/system_keys.h"
#include "types/core/keyspace_rows.h"

namespace metastore::sharding {
namespace {

shards::ShardMap MapOfSingleGroup(const engine::View& view) {
  shards::ShardMap map;
  shards::Shard& own = map.shards.emplace_back();
  std::string record;
  if (view.Get(engine::Family::kSystem, engine::kTopologyKey, &record)) {
    own.topology = replica::DecodeTopology(record).value_or(replica::Topology());
  }
  return map;
}

std::string_view JsonBool(bool value) { return value ? "true" : "false"; }

std::string JsonOf(const shards::Outgoing& move) {
  JsonObject json;
  json.AddNumber("id", move.id);
  json.AddNumber("to", move.to);
  json.AddText("slots", move.slots.ToString());
  json.AddText("phase", NameOf(move.phase));
  json.AddNumber("bytes", move.bytes);
  return json.Finish();
}

std::string JsonOf(const shards::Incoming& move) {
  JsonObject json;
  json.AddNumber("id", move.id);
  json.AddNumber("from", move.from);
  json.AddText("slots", move.slots.ToString());
  json.AddJson("prepared", JsonBool(move.prepared));
  json.AddNumber("keys", move.counts.keys);
  json.AddNumber("bytes", move.counts.bytes);
  return json.Finish();
}

std::string JsonOf(const shards::MoveHistory& moves) {
  JsonObject json;
  json.AddNumber("released", moves.released);
  json.AddNumber("aborted", moves.aborted);
  json.AddNumber("released_slots", moves.released_slots);
  json.AddNumber("released_bytes", moves.released_bytes);
  json.AddNumber("last_freeze_ms", moves.last_freeze_ms);
  json.AddText("last_error", moves.last_error);
  return json.Finish();
}

std::string JsonOf(const replica::TopologyNode& node, bool by_tls) {
  JsonObject json;
  json.AddNumber("id", node.id);
  json.AddText("host", node.host);
  json.AddNumber("port", node.PortFor(by_tls));
  json.AddJson("down", JsonBool(node.down));
  return json.Finish();
}

std::string JsonOf(const ShardReport& shard, bool by_tls) {
  JsonObject json;
  json.AddNumber("id", shard.id);
  json.AddText("name", shard.name);
  json.AddText("status", NameOf(shard.status));
  json.AddText("slots", shard.slots.ToString());
  json.AddNumber("slot_count", shard.slots.size());
  if (const replica::TopologyNode* leader = shard.leader()) {
    json.AddText("leader", leader->host + ":" + std::to_string(leader->PortFor(by_tls)));
  } else {
    json.AddJson("leader", "null");
  }
  json.AddJson("nodes", JsonArray(shard.topology.nodes,
                                  [by_tls](const auto& node) { return JsonOf(node, by_tls); }));
  return json.Finish();
}

}  // namespace

Report Report::Of(const engine::View& view) {
  const std::optional<shards::ShardMap> stored = shards::ReadShardMap(view);
  const shards::ShardMap map = stored ? *stored : MapOfSingleGroup(view);
  Report report;
  report.has_map = stored.has_value();
  report.own = map.own;
  report.detached = map.detached;
  for (const shards::MoveOrder& order : map.orders) {
    report.pending_slots += map.Pending(order).size();
  }
  report.outgoing = shards::ReadOutgoing(view);
  if (const auto parked = shards::ReadParked(view); !report.outgoing && !parked.empty()) {
    report.outgoing = parked.front();
  }
  report.incoming = shards::ReadIncoming(view);
  report.moves = shards::ReadMoveHistory(view);
  const engine::SlotStates* const states = engine::SlotStatesOf(view);
  const engine::KeyCounts all = view.Counts(types::PrefixOf(view, 0));
  const engine::KeyCounts hidden = states != nullptr ? states->hidden() : engine::KeyCounts();
  report.keys = static_cast<uint64_t>(std::max<int64_t>(0, all.keys - hidden.keys));
  report.bytes = static_cast<uint64_t>(std::max<int64_t>(0, all.bytes - hidden.bytes));
  for (const shards::Shard& shard : map.shards) {
    report.shards.push_back(
        {shard.id, shard.name, shard.status, map.SlotsOf(shard.id), shard.topology});
  }
  return report;
}

std::string Report::ToJson(bool by_tls) const {
  JsonObject json;
  json.AddNumber("shard", own);
  json.AddJson("detached", JsonBool(detached));
  json.AddNumber("pending_slots", pending_slots);
  json.AddJson("outgoing", outgoing ? JsonOf(*outgoing) : "null");
  json.AddJson("incoming", incoming ? JsonOf(*incoming) : "null");
  json.AddJson("moves", JsonOf(moves));
  json.AddNumber("keys", keys);
  json.AddNumber("bytes", bytes);
  json.AddJson("shards",
               JsonArray(shards, [by_tls](const auto& shard) { return JsonOf(shard, by_tls); }));
  return json.Finish();
}

std::string_view NameOf(shards::ShardStatus status) {
  constexpr std::array kNames = {"joining", "active", "leaving", "removed"};
  return kNames.at(static_cast<size_t>(status));
}

std::string_view NameOf(shards::Outgoing::Phase phase) {
  constexpr std::array kNames = {"copying", "frozen", "released", "aborted"};
  return kNames.at(static_cast<size_t>(phase));
}

}  // namespace metastore::sharding
