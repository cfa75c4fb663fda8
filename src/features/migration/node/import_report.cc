// Describes a live import for operators. Its state is replicated, so every node reports the same.

#include <fmt/format.h>

#include <algorithm>

#include "engine/core/cluster_settings.h"
#include "features/migration/node/node_side.h"
#include "features/migration/node/standby/service.h"
#include "features/migration/state/records.h"
#include "server/node/server.h"

namespace metastore::migration {

std::optional<Import> ReadImportForReport(const engine::View& view) {
  std::optional<Import> current = ReadImport(view);
  if (!current) return current;
  for (ImportProgress& progress : current->progress) {
    if (view.wall_ms() - progress.updated_ms > kMaxLagSampleAgeMs) progress.lag_bytes = -1;
  }
  return current;
}

namespace {

// Redis's fields for a replica, totalled over the sources, and then the details of each source.
std::vector<std::string> ImportInfoLines(const Import& current, int64_t now_ms) {
  bool up = true;
  bool loading = false;
  uint64_t offset = 0;
  int64_t updated_ms = now_ms;
  for (const ImportProgress& progress : current.progress) {
    up &= progress.Phase() == "streaming";
    loading |= progress.Phase() == "loading";
    offset += progress.SettledOffset();
    updated_ms = std::min(updated_ms, progress.updated_ms);
  }
  std::vector<std::string> lines = {
      "role:slave",
      fmt::format("master_host:{}", current.plan.sources[0].host),
      fmt::format("master_port:{}", current.plan.sources[0].port),
      fmt::format("master_link_status:{}", up ? "up" : "down"),
      fmt::format("master_last_io_seconds_ago:{}", up ? (now_ms - updated_ms) / 1000 : -1),
      fmt::format("master_sync_in_progress:{:d}", loading),
      fmt::format("slave_read_repl_offset:{}", offset),
      fmt::format("slave_repl_offset:{}", offset),
      "slave_priority:0",
      "slave_read_only:1",
      "connected_slaves:0",
      fmt::format("master_replid:{:0>40}", current.progress[0].replication_id),
      fmt::format("master_repl_offset:{}", offset),
      fmt::format("import_sources:{}", current.progress.size()),
  };
  if (current.plan.skips_unsupported) lines.emplace_back("import_skips_unsupported:1");
  for (size_t i = 0; i < current.progress.size(); ++i) {
    const ImportProgress& progress = current.progress[i];
    lines.push_back(fmt::format(
        "import_source{}:host={},port={},state={},offset={},lag_bytes={},snapshots={},"
        "snapshot_keys={},snapshot_read_bytes={},snapshot_total_bytes={},"
        "stale_keys={},recopied_keys={},index_refusals={}",
        i, current.plan.sources[i].host, current.plan.sources[i].port, progress.Phase(),
        progress.SettledOffset(), progress.lag_bytes, progress.snapshots, progress.snapshot_keys,
        progress.snapshot_read_bytes, progress.snapshot_total_bytes, progress.stale.offsets.size(),
        progress.recopied_keys, progress.index_refusals));
    const auto add = [&](std::string_view name, std::string text) {
      // Clients parse a value that contains '=' as a list of fields.
      std::replace(text.begin(), text.end(), '=', '?');
      if (!text.empty()) lines.push_back(fmt::format("import_{}{}:{}", name, i, text));
    };
    add("error", progress.error);
    add("recopy_cause", progress.stale_cause);
    add("index_refusal", progress.index_refusal);
  }
  return lines;
}

void AddImportAlarms(const Import& current, std::vector<replica::Alarm>* alarms) {
  // Alarm names are metric labels, so each appears once, for the first source that it applies to.
  const auto add = [&](LinkState state, const char* name, const char* what, const char* remedy) {
    for (size_t i = 0; i < current.progress.size(); ++i) {
      const ImportProgress& progress = current.progress[i];
      if (progress.link != state || progress.error.empty()) continue;
      alarms->push_back({name, fmt::format("The import from {} {}: {}. {}", current.SourceName(i),
                                           what, progress.error, remedy)});
      return;
    }
  };
  add(LinkState::kFailed, "import_failed", "has stopped",
      "Fix the cause and repeat REPLICAOF, with FLUSH to copy all data again.");
  add(LinkState::kDown, "import_link_down", "is reconnecting",
      "Check the source, the credentials and the TLS options.");
}

void ImportMetrics(const Import& current, server::Metrics& text) {
  const auto gauge = [&](std::string_view name, std::string_view help, auto value_of) {
    text.Type(name, "gauge", help);
    for (size_t i = 0; i < current.progress.size(); ++i) {
      text.Sample(name, server::Label("source", current.SourceName(i)),
                  static_cast<double>(value_of(current.progress[i])));
    }
  };
  gauge("import_streaming", "1 while the command stream of a REPLICAOF source is applied.",
        [](const ImportProgress& progress) { return progress.Phase() == "streaming"; });
  gauge("import_offset_bytes", "Replication offset applied from the source.",
        [](const ImportProgress& progress) { return progress.SettledOffset(); });
  gauge("import_lag_bytes", "Bytes that the source is ahead; -1: unknown.",
        [](const ImportProgress& progress) { return progress.lag_bytes; });
  gauge("import_snapshot_keys", "Keys loaded from the source's latest snapshot.",
        [](const ImportProgress& progress) { return progress.snapshot_keys; });
}

server::Table LiveImport(const std::optional<Import>& current) {
  server::Table table = {
      "import", "Live import", {"Source", "State", "Snapshot", "Keys loaded", "Offset", "Lag"}};
  for (size_t i = 0; current && i < current->progress.size(); ++i) {
    const ImportProgress& progress = current->progress[i];
    const bool is_complete = progress.copy == Copy::kComplete;
    server::Cell snapshot = {is_complete ? "complete"
                                         : server::Bytes(progress.snapshot_read_bytes)};
    if (!is_complete && progress.snapshot_total_bytes != 0) {
      snapshot = server::Usage(progress.snapshot_read_bytes, progress.snapshot_total_bytes);
    }
    table.rows.push_back({
        {current->SourceName(i)},
        {std::string(progress.Phase()), progress.error.empty() ? "accent" : "bad"},
        snapshot,
        {server::Count(progress.snapshot_keys)},
        {server::Count(progress.SettledOffset())},
        {progress.lag_bytes < 0 ? "unknown"
                                : server::Bytes(static_cast<uint64_t>(progress.lag_bytes))},
    });
  }
  return table;
}

}  // namespace

void Describe(server::Server& server, server::Report* report) {
  const auto* const standbys = server.Find<StandbyService>();
  if (standbys != nullptr && report->Begin("diagnosis")) standbys->Diagnose(report);
  if (!report->Begin("replication")) return;
  if (standbys != nullptr) standbys->Describe(report);
  server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const std::optional<Import> current = ReadImportForReport(*view);
  report->tables.push_back(LiveImport(current));
  if (engine::ReadClusterSettings(*view).read_only) {
    report->alarms.push_back({"read_only",
                              "The cluster refuses all writes, as after a rollback. If no other "
                              "server has taken over, run CONFIG SET read-only no."});
  }
  if (!current) return;
  report->alarms.push_back({"importing",
                            "A live import refuses the writes of clients. Let metaStore migrate "
                            "finish it, or run REPLICAOF NO ONE."});
  for (const std::string& line : ImportInfoLines(*current, view->wall_ms())) {
    report->Line(line);
  }
  AddImportAlarms(*current, &report->alarms);
  ImportMetrics(*current, report->metrics);
}

}  // namespace metastore::migration
