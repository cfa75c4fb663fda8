#include "server/report/status_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/text/encodings.h"
#include "base/text/json.h"
#include "base/version.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "server/node/topology.h"
#include "server/report/peer_pages.h"
#include "server/report/verdict.h"

namespace metastore::server {
namespace {

constexpr size_t kMaxCommandBytes = 160;
constexpr size_t kMaxClientNameBytes = 64;

std::string Milliseconds(double us) { return fmt::format("{:.2f} ms", us / 1000); }

Table Alarms(const Overview& overview) {
  Table table = {"alarms", "Alarms"};
  for (const replica::Alarm& alarm : overview.alarms) {
    table.rows.push_back(Row{{alarm.name, "bad"}, {alarm.message}});
  }
  return table;
}

// Of the member's own clients.
std::optional<uint64_t> CommandsPerSecond(const Overview& overview, raft::NodeId id) {
  if (id == overview.replica.id) return overview.stats().commands_per_s;
  for (const replica::PeerInfo& peer : overview.replica.peers) {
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
      Row{{"Keys"}, {Count(keys)}},
  };
  return table;
}

Table Members(const Overview& overview) {
  Table table = {
      "members",
      "Members",
      {"Node", "Role", "State", "Client address", "Peer address", "Lag (entries)", "Commands/s"}};
  for (const MemberOverview& member : overview.members) {
    const auto client = AddressOf(overview.replica, member.id, /*by_tls=*/false);
    const std::optional<uint64_t> per_s = CommandsPerSecond(overview, member.id);
    table.rows.push_back({
        {std::to_string(member.id) + (member.id == overview.replica.id ? " (this node)" : "")},
        {std::string(member.role), member.id == overview.replica.leader ? "accent" : "plain"},
        member.up ? Cell{"up", "good"} : Cell{"down", "bad"},
        {client ? fmt::format("{}:{}", client->host, client->port) : "-"},
        {member.peer_address},
        {member.lag_entries ? Count(*member.lag_entries) : "unknown"},
        {per_s ? Count(*per_s) : "unknown"},
    });
  }
  return table;
}

Table Snapshots(const Overview& overview) {
  // In the order of SnapshotProgress::Phase.
  constexpr std::string_view kPhases[] = {"preparing", "sending", "waiting for disk space",
                                          "receiving", "installing"};
  Table table = {"snapshots", "Snapshot transfers"};
  for (const replica::SnapshotProgress& snapshot : overview.replica.snapshots) {
    table.rows.push_back({
        {fmt::format("{} node {}", snapshot.is_incoming() ? "From" : "To", snapshot.peer)},
        {std::string(kPhases[static_cast<size_t>(snapshot.phase)]), "accent"},
        Usage(snapshot.done_bytes, snapshot.total_bytes),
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
  add("read", overview.stats().read_latency);
  add("write", overview.stats().write_latency);
  add("fsync", overview.replica.log_sync_latency);
  return table;
}

Table Disk(const Overview& overview) {
  Table table = {"disk", "Disk"};
  table.rows = {
      Row{{"Volume"},
          Usage(overview.disk_size_bytes - overview.disk_free_bytes, overview.disk_size_bytes)},
      Row{{"Raft log"}, {Bytes(overview.replica.log_disk_bytes)}},
  };
  return table;
}

Table Memory(const Overview& overview) {
  const uint64_t budget = UsableBytes(*overview.server.config().settings());
  Table table = {"memory", "Memory"};
  table.rows.push_back({{"Resident"}, Usage(overview.memory().resident_bytes, budget)});
  for (const MemoryPart& part : overview.report.memory) {
    table.rows.push_back(
        {{std::string(part.label)}, {Bytes(part.bytes), {}, Fraction(part.bytes, budget)}});
  }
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
  constexpr size_t kLeadingTables = 3;
  std::vector<Table> tables = {
      Alarms(overview),    Summary(overview), Members(overview),
      Snapshots(overview), Latency(overview), Disk(overview),
      Memory(overview),    Caches(overview),  SlowCommands(overview, slow)};
  std::vector<Table> added;
  for (const Table& table : overview.report.tables) {
    const auto same = std::ranges::find(tables, table.id, &Table::id);
    if (same == tables.end()) {
      added.push_back(table);
    } else {
      same->rows.insert(same->rows.end(), table.rows.begin(), table.rows.end());
    }
  }
  tables.insert(tables.begin() + kLeadingTables, added.begin(), added.end());
  return tables;
}

std::string Headline(const Overview& overview) {
  const replica::ReplicaInfo& info = overview.replica;
  const std::string held = fmt::format(", state machine held at {}", info.machine_version);
  return fmt::format("node {}{}, {} in term {}, up {}, version {}{}", info.id,
                     overview.report.place, raft::RoleName(info.role), info.term,
                     Period(overview.server.uptime_s()), kVersion,
                     info.version_is_held ? held : "");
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

// In the order of the table of members.
std::string MembersJson(const Overview& overview) {
  PeerPages* const pages = overview.server.Find<PeerPages>();
  if (pages != nullptr) pages->Refresh(overview.server);
  return JsonArray(overview.members, [&](const MemberOverview& member) {
    JsonObject json;
    json.AddNumber("id", member.id);
    if (const std::optional<uint64_t> per_s = CommandsPerSecond(overview, member.id)) {
      json.AddNumber("commands_per_s", *per_s);
    }
    const auto client = AddressOf(overview.replica, member.id, /*by_tls=*/false);
    const std::string host =
        client ? client->host : member.peer_address.substr(0, member.peer_address.rfind(':'));
    const std::string url = pages != nullptr ? pages->UrlOf(member.id, host) : "";
    if (!url.empty()) json.AddText("url", PrintableAscii(url));
    return json.Finish();
  });
}

std::string MemoryPartJson(const MemoryPart& part) {
  return fmt::format(R"({{"label":{},"size":{},"bytes":{}}})", Quoted(part.label),
                     Quoted(Bytes(part.bytes)), part.bytes);
}

}  // namespace

std::string StatusText(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  std::string text = fmt::format("metaStore {}\nVerdict: {}\n", Headline(overview),
                                 VerdictOf(overview.alarms).text);
  for (const Table& table : TablesOf(overview, slow)) text += TableText(table);
  return text;
}

std::string StatusJson(const Overview& overview, std::span<const SlowLog::Entry> slow) {
  return fmt::format(
      R"({{"headline":{},"id":{},"leader":{},"term":{},"alarms":{},"tables":{},)"
      R"("verdict":{},"now_ms":{},"members":{},"memory":{},)"
      R"("histograms":{{"read":{},"write":{},"fsync":{}}}}})",
      Quoted(Headline(overview)), overview.replica.id, overview.replica.leader,
      overview.replica.term, overview.alarms.size(), JsonArray(TablesOf(overview, slow), TableJson),
      Quoted(VerdictOf(overview.alarms).text), overview.server.clock().WallMs(),
      MembersJson(overview), JsonArray(overview.report.memory, MemoryPartJson),
      BucketsJson(overview.stats().read_latency), BucketsJson(overview.stats().write_latency),
      BucketsJson(overview.replica.log_sync_latency));
}

}  // namespace metastore::server
