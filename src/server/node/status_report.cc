#include "server/node/status_report.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "base/text/encodings.h"
#include "base/text/json.h"
#include "base/version.h"
#include "server/node/topology.h"
#include "server/shards/shard_health.h"

namespace metastore::server {
namespace {

constexpr size_t kMaxCommandBytes = 160;
constexpr size_t kMaxClientNameBytes = 64;
constexpr size_t kMaxSlotListBytes = 40;

struct Cell {
  std::string text;
  std::string_view tone = {};  // a CSS class of the page
  double fraction = -1;        // drawn as a bar unless negative
};
using Row = std::vector<Cell>;

struct Table {
  std::string_view id;
  std::string_view title;
  std::vector<std::string> columns = {};  // empty for names and values
  std::vector<Row> rows = {};
};

std::string Truncated(const std::string& text, size_t max_bytes) {
  return text.size() <= max_bytes ? text : text.substr(0, max_bytes) + "...";
}

std::string Count(uint64_t number) {
  std::string text = std::to_string(number);
  for (size_t at = text.size(); at > 3; at -= 3) text.insert(at - 3, 1, ',');
  return text;
}

std::string Bytes(uint64_t bytes) {
  if (bytes < 1024) return fmt::format("{} B", bytes);
  double value = static_cast<double>(bytes) / 1024;
  const char* prefix = "KMGTPE";
  for (; value >= 1024; value /= 1024) ++prefix;
  return fmt::format("{:.1f} {}iB", value, *prefix);
}

std::string Period(int64_t seconds) {
  if (seconds < 120) return fmt::format("{} s", std::max<int64_t>(0, seconds));
  if (seconds < 2 * 3600) return fmt::format("{} min", seconds / 60);
  if (seconds < 2 * 86400) return fmt::format("{} h", seconds / 3600);
  return fmt::format("{} days", seconds / 86400);
}

std::string Milliseconds(double us) { return fmt::format("{:.2f} ms", us / 1000); }

double Fraction(uint64_t part, uint64_t whole) {
  return whole == 0 ? 0 : std::min(1.0, static_cast<double>(part) / static_cast<double>(whole));
}

Cell Usage(uint64_t bytes, uint64_t total_bytes) {
  return {Bytes(bytes) + " of " + Bytes(total_bytes), "", Fraction(bytes, total_bytes)};
}

Table Alarms(const Overview& overview) {
  Table table = {"alarms", "Alarms"};
  for (const replica::Alarm& alarm : overview.alarms) {
    table.rows.push_back(Row{{alarm.name, "bad"}, {alarm.message}});
  }
  return table;
}

// Of the member's own clients.
std::optional<uint64_t> CommandsPerSecond(const Overview& overview, raft::NodeId id) {
  if (id == overview.raft.id) return overview.stats.commands_per_s;
  for (const replica::PeerInfo& peer : overview.raft.peers) {
    if (peer.id == id) return peer.commands_per_s;
  }
  return std::nullopt;
}

std::string ClusterThroughput(const Overview& overview) {
  uint64_t sum = 0;
  bool is_complete = true;
  for (const MemberOverview& member : overview.members) {
    const std::optional<uint64_t> per_s = CommandsPerSecond(overview, member.id);
    sum += per_s.value_or(0);
    is_complete = is_complete && per_s.has_value();
  }
  return (is_complete ? "" : "at least ") + Count(sum);
}

Table Summary(const Overview& overview) {
  uint64_t keys = 0;
  for (const engine::KeyCounts& counts : overview.databases) keys += counts.keys;
  Table table = {"summary", "Summary"};
  table.rows = {
      Row{{"Cluster commands/s"}, {ClusterThroughput(overview)}},
      Row{{"Commands/s"}, {Count(overview.stats.commands_per_s)}},
      Row{{"Keys"}, {Count(keys)}},
      Row{{"Clients"}, {Count(overview.clients)}},
      Row{{"Resident memory"}, {Bytes(overview.memory.resident_bytes)}},
      Row{{"Commit index"}, {Count(overview.raft.commit_index)}},
      Row{{"Applied index"}, {Count(overview.raft.applied_index)}},
  };
  return table;
}

Table Members(const Overview& overview) {
  Table table = {
      "members",
      "Members",
      {"Node", "Role", "State", "Client address", "Peer address", "Lag (entries)", "Commands/s"}};
  for (const MemberOverview& member : overview.members) {
    const auto client = AddressOf(overview.raft, member.id, /*by_tls=*/false);
    const std::optional<uint64_t> per_s = CommandsPerSecond(overview, member.id);
    table.rows.push_back({
        {std::to_string(member.id) + (member.id == overview.raft.id ? " (this node)" : "")},
        {std::string(member.role), member.id == overview.raft.leader ? "accent" : "plain"},
        member.up ? Cell{"up", "good"} : Cell{"down", "bad"},
        {client ? fmt::format("{}:{}", client->host, client->port) : "-"},
        {member.peer_address},
        {member.lag_entries ? Count(*member.lag_entries) : "unknown"},
        {per_s ? Count(*per_s) : "unknown"},
    });
  }
  return table;
}

// A shard's members are as its leader last reported them, also if the whole shard has failed since.
Table Shards(const sharding::Report& report) {
  Table table = {"shards", "Shards", {"Shard", "Status", "Leader", "Members", "Slots", "Ranges"}};
  for (const sharding::ShardReport& shard : report.shards) {
    const bool is_own = shard.id == report.own;
    if (shard.status == shards::ShardStatus::kRemoved && !is_own) continue;
    const auto& nodes = shard.topology.nodes;
    const auto down = std::ranges::count(nodes, true, &replica::TopologyNode::down);
    table.rows.push_back({
        {std::to_string(shard.id) + (is_own ? " (this shard)" : "")},
        {std::string(sharding::NameOf(shard.status)),
         shard.status == shards::ShardStatus::kActive ? "plain" : "accent"},
        {LeaderAddress(shard, /*by_tls=*/false)},
        down == 0 ? Cell{Count(nodes.size())}
                  : Cell{fmt::format("{}, {} down", nodes.size(), down), "bad"},
        {Count(shard.slots.size()), "", Fraction(shard.slots.size(), kSlots)},
        {shard.slots.empty() ? "-" : Truncated(shard.slots.ToString(), kMaxSlotListBytes), "code"},
    });
  }
  return table;
}

Table SlotMoves(const sharding::Report& report) {
  Table table = {"moves", "Slot moves"};
  const auto add = [&table](std::string name, std::string text) {
    table.rows.push_back(Row{{std::move(name)}, {std::move(text)}});
  };
  if (report.pending_slots > 0)
    add("Waiting in all shards", Count(report.pending_slots) + " slots");
  if (const auto& move = report.outgoing) {
    add(fmt::format("To shard {}", move->to),
        fmt::format("{} slots, {}, {}", Count(move->slots.size()), Bytes(move->bytes),
                    sharding::NameOf(move->phase)));
  }
  if (const auto& move = report.incoming) {
    add(fmt::format("From shard {}", move->from),
        fmt::format("{} slots, {} received, {}", Count(move->slots.size()),
                    Bytes(static_cast<uint64_t>(move->counts.bytes)),
                    move->prepared ? "prepared" : "copying"));
  }
  const shards::MoveHistory& past = report.moves;
  if (past.released > 0) {
    add("Given away", fmt::format("{} slots, {}; moves: {}", Count(past.released_slots),
                                  Bytes(past.released_bytes), Count(past.released)));
    add("Last freeze", fmt::format("{} ms", past.last_freeze_ms));
  }
  if (past.aborted > 0) add("Aborted moves", Count(past.aborted));
  if (!past.last_error.empty()) add("Last error", Truncated(past.last_error, kMaxCommandBytes));
  return table;
}

Table Snapshots(const Overview& overview) {
  // In the order of SnapshotProgress::Phase.
  constexpr std::string_view kPhases[] = {"preparing", "sending", "waiting for disk space",
                                          "receiving", "installing"};
  Table table = {"snapshots", "Snapshot transfers"};
  for (const replica::SnapshotProgress& snapshot : overview.raft.snapshots) {
    table.rows.push_back({
        {fmt::format("{} node {}", snapshot.is_incoming() ? "From" : "To", snapshot.peer)},
        {std::string(kPhases[static_cast<size_t>(snapshot.phase)]), "accent"},
        Usage(snapshot.done_bytes, snapshot.total_bytes),
    });
  }
  return table;
}

Table LiveImport(const Overview& overview) {
  Table table = {
      "import", "Live import", {"Source", "State", "Snapshot", "Keys loaded", "Offset", "Lag"}};
  for (size_t i = 0; overview.live_import && i < overview.live_import->progress.size(); ++i) {
    const follow::Progress& progress = overview.live_import->progress[i];
    const bool is_complete = progress.copy == follow::Copy::kComplete;
    Cell snapshot = {is_complete ? "complete" : Bytes(progress.snapshot_read_bytes)};
    if (!is_complete && progress.snapshot_total_bytes != 0) {
      snapshot = Usage(progress.snapshot_read_bytes, progress.snapshot_total_bytes);
    }
    table.rows.push_back({
        {overview.live_import->SourceName(i)},
        {std::string(progress.Phase()), progress.error.empty() ? "accent" : "bad"},
        snapshot,
        {Count(progress.snapshot_keys)},
        {Count(progress.offset)},
        {progress.lag_bytes < 0 ? "unknown" : Bytes(static_cast<uint64_t>(progress.lag_bytes))},
    });
  }
  return table;
}

Table Latency(const Overview& overview) {
  Table table = {"latency", "Latency since start", {"Kind", "Count", "p50", "p99"}};
  const auto add = [&table](const char* kind, const Histogram& histogram) {
    const auto percentile = [&histogram](double percent) {
      return Cell{histogram.count == 0 ? "-"
                                       : Milliseconds(PercentileUs(histogram.buckets, percent))};
    };
    table.rows.push_back({{kind}, {Count(histogram.count)}, percentile(50), percentile(99)});
  };
  add("read", overview.stats.read_latency);
  add("write", overview.stats.write_latency);
  add("fsync", overview.raft.log_sync_latency);
  return table;
}

Table Disk(const Overview& overview) {
  const int64_t backup_s = std::max(overview.backup.stored_ms, overview.backup.scheduled_ms) / 1000;
  std::string backup = backup_s == 0 ? "none" : Period(overview.now_s - backup_s) + " ago";
  if (overview.backup.started_ms != 0) backup = "in progress";
  Table table = {"disk", "Disk"};
  table.rows = {
      Row{{"Volume"},
          Usage(overview.disk_size_bytes - overview.disk_free_bytes, overview.disk_size_bytes)},
      Row{{"Data files"}, {Bytes(overview.engine.sst_bytes + overview.engine.blob_bytes)}},
      Row{{"Raft log"}, {Bytes(overview.raft.log_disk_bytes)}},
      Row{{"Last backup"}, {backup}},
  };
  return table;
}

Table Caches(const Overview& overview) {
  Table table = {"caches", "Caches", {"Cache", "Used", "Hits"}};
  for (const CacheOverview& cache : overview.caches) {
    const uint64_t lookups = cache.hits + cache.misses;
    table.rows.push_back({
        {std::string(cache.name)},
        Usage(cache.bytes, static_cast<uint64_t>(cache.capacity_bytes)),
        {lookups == 0 ? "-" : fmt::format("{:.1f}%", 100 * Fraction(cache.hits, lookups))},
    });
  }
  return table;
}

Table SlowCommands(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  Table table = {"slow", "Slow commands", {"When", "Duration", "Client", "Name", "Command"}};
  for (const SlowLog::Entry& entry : slow) {
    std::string command;
    for (const std::string& arg : entry.command.args) {
      command.append(command.empty() ? "" : " ").append(arg);
    }
    table.rows.push_back({
        {Period(overview.now_s - entry.unix_s) + " ago"},
        {Milliseconds(static_cast<double>(entry.command.ns) / 1000)},
        {entry.client_address},
        {Truncated(entry.client_name, kMaxClientNameBytes), "code"},
        {Truncated(command, kMaxCommandBytes), "code"},
    });
  }
  return table;
}

std::vector<Table> TablesOf(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  std::vector<Table> tables = {Alarms(overview), Summary(overview), Members(overview)};
  if (overview.sharding.has_map) {
    tables.insert(tables.end(), {Shards(overview.sharding), SlotMoves(overview.sharding)});
  }
  tables.insert(tables.end(), {Snapshots(overview), LiveImport(overview), Latency(overview),
                               Disk(overview), Caches(overview), SlowCommands(overview, slow)});
  return tables;
}

std::string Headline(const Overview& overview) {
  const replica::ReplicaInfo& info = overview.raft;
  const std::string shard =
      overview.sharding.has_map ? fmt::format(" of shard {}", overview.sharding.own) : "";
  return fmt::format("node {}{}, {} in term {}, up {}, version {}", info.id, shard,
                     raft::RoleName(info.role), info.term, Period(overview.uptime_s), kVersion);
}

std::string TableText(const Table& table) {
  if (table.rows.empty()) return fmt::format("\n{}: none\n", table.title);
  std::vector<std::vector<std::string>> lines;
  if (!table.columns.empty()) lines.push_back(table.columns);
  for (const Row& row : table.rows) {
    lines.emplace_back();
    for (const Cell& cell : row) lines.back().push_back(PrintableAscii(cell.text));
  }
  std::vector<size_t> widths(lines.front().size());
  for (const auto& line : lines) {
    for (size_t i = 0; i + 1 < line.size(); ++i) widths[i] = std::max(widths[i], line[i].size());
  }
  std::string text = fmt::format("\n{}\n", table.title);
  for (const auto& line : lines) {
    for (size_t i = 0; i < line.size(); ++i) text += fmt::format("  {:{}}", line[i], widths[i]);
    text += '\n';
  }
  return text;
}

std::string Quoted(std::string_view text) {
  std::string json;
  AppendJsonString(PrintableAscii(text), JsonStyle::kAscii, &json);
  return json;
}

std::string CellJson(const Cell& cell) {
  JsonObject json;
  json.AddText("text", PrintableAscii(cell.text));
  if (!cell.tone.empty()) json.AddText("tone", cell.tone);
  if (cell.fraction >= 0) json.AddJson("fraction", fmt::format("{:.4f}", cell.fraction));
  return json.Finish();
}

std::string TableJson(const Table& table) {
  JsonObject json;
  json.AddText("id", table.id);
  json.AddText("title", table.title);
  json.AddJson("columns", JsonArray(table.columns, Quoted));
  json.AddJson("rows",
               JsonArray(table.rows, [](const Row& row) { return JsonArray(row, CellJson); }));
  return json.Finish();
}

std::string BucketsJson(const Histogram& histogram) {
  return JsonArray(histogram.buckets, [](uint64_t count) { return std::to_string(count); });
}

}  // namespace

std::string StatusText(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  std::string text = fmt::format("metaStore {}\n", Headline(overview));
  for (const Table& table : TablesOf(overview, slow)) text += TableText(table);
  return text;
}

std::string StatusJson(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  return fmt::format(
      R"({{"headline":{},"id":{},"leader":{},"term":{},"alarms":{},"tables":{},)"
      R"("histograms":{{"read":{},"write":{},"fsync":{}}}}})",
      Quoted(Headline(overview)), overview.raft.id, overview.raft.leader, overview.raft.term,
      overview.alarms.size(), JsonArray(TablesOf(overview, slow), TableJson),
      BucketsJson(overview.stats.read_latency), BucketsJson(overview.stats.write_latency),
      BucketsJson(overview.raft.log_sync_latency));
}

}  // namespace metastore::server
