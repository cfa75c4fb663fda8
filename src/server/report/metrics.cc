// The metrics that are no field of INFO: most have labels or are histograms.
#include <algorithm>

#include "base/parse.h"
#include "base/redis_version.h"
#include "base/version.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "server/report/overview.h"
#include "server/report/verdict.h"

namespace metastore::server {
namespace {

void NodeMetrics(const Overview& overview, Metrics& text) {
  text.Type("build_info", "gauge", "Always 1; the labels give the version.");
  text.Sample("build_info",
              fmt::format(R"({{version="{}",redis_version="{}"}})", kVersion, kRedisVersion),
              uint64_t{1});
  text.Gauge("memory_limit_bytes", "Memory that the process may use.",
             NodeMemory(*overview.server.config().settings()));
  if (overview.certificate_expiry_s != 0) {
    text.Gauge("tls_certificate_expiry_timestamp_seconds",
               "Earliest expiry in the chain of the loaded certificate.",
               static_cast<uint64_t>(overview.certificate_expiry_s));
  }
  ServiceVerdict verdict = VerdictOf(overview.alarms);
  for (char& c : verdict.text) c = c == ' ' ? '_' : ToLowerAscii(c);
  text.Type("serving", "gauge", "0 while ordinary reads or writes are refused or held.");
  text.Sample("serving", Label("verdict", verdict.text), uint64_t{verdict.serves});
  text.Type("alarm", "gauge", "1 for each alarm that the status page shows.");
  for (const replica::Alarm& alarm : overview.alarms) {
    text.Sample("alarm", Label("name", alarm.name), uint64_t{1});
  }
}

void ReplicationMetrics(const Overview& overview, Metrics& text) {
  const replica::ReplicaInfo& raft = overview.replica;
  text.Type("raft_log_fsync_seconds", "histogram", "Time to write and fsync a log append.");
  text.Buckets("raft_log_fsync_seconds", "", raft.log_sync_latency);
  text.Type("raft_proposals_failed_total", "counter",
            "Write batches answered with CLUSTERDOWN (not_applied) or UNKNOWNOUTCOME (unknown).");
  text.Sample("raft_proposals_failed_total", Label("outcome", "not_applied"),
              raft.proposals_not_applied);
  text.Sample("raft_proposals_failed_total", Label("outcome", "unknown"), raft.proposals_unknown);
  text.Type("raft_peer_up", "gauge", "1 if the peer is connected and was heard from recently.");
  for (const MemberOverview& member : overview.members) {
    if (member.id == raft.id) continue;
    text.Sample("raft_peer_up", Label("peer", member.id), uint64_t{member.up});
  }
  text.Type("raft_peer_state_health", "gauge",
            "A peer's state: 0 sound or unknown, 1 damaged, 2 waiting for its repair.");
  for (const replica::PeerInfo& peer : raft.peers) {
    text.Sample("raft_peer_state_health", Label("peer", peer.id),
                static_cast<int>(peer.state_health));
  }
  text.Type("raft_peer_lag_entries", "gauge", "Committed entries that a peer lacks (leader only).");
  for (const MemberOverview& member : overview.members) {
    if (raft.leader != raft.id || member.id == raft.id || !member.lag_entries) continue;
    text.Sample("raft_peer_lag_entries", Label("peer", member.id), *member.lag_entries);
  }
}

void SnapshotMetrics(const replica::ReplicaInfo& raft, Metrics& text) {
  text.Gauge("raft_snapshots_in_progress", "Snapshots being sent or received.",
             raft.snapshots.size());
  const auto each = [&](std::string_view name, std::string_view help, auto field) {
    text.Type(name, "gauge", help);
    for (const replica::SnapshotProgress& snapshot : raft.snapshots) {
      const char* direction = snapshot.is_incoming() ? "in" : "out";
      text.Sample(name, fmt::format(R"({{peer="{}",direction="{}"}})", snapshot.peer, direction),
                  snapshot.*field);
    }
  };
  each("raft_snapshot_size_bytes", "Size of a snapshot in progress.",
       &replica::SnapshotProgress::total_bytes);
  each("raft_snapshot_transferred_bytes", "Transferred part of a snapshot in progress.",
       &replica::SnapshotProgress::done_bytes);
}

void StorageMetrics(const Overview& overview, Metrics& text) {
  const auto by_database = [&](std::string_view name, std::string_view help, auto field) {
    text.Type(name, "gauge", help);
    for (size_t db = 0; db < overview.databases.size(); ++db) {
      if (db != 0 && overview.databases[db].keys == 0) continue;
      text.Sample(name, Label("db", db), static_cast<uint64_t>(overview.databases[db].*field));
    }
  };
  by_database("keys", "Keys by database.", &engine::KeyCounts::keys);
  by_database("expiring_keys", "Keys with a TTL by database.", &engine::KeyCounts::expiring);
  by_database("database_bytes", "Logical size by database.", &engine::KeyCounts::bytes);
  if (overview.disk_size_bytes != 0) {
    text.Gauge("disk_size_bytes", "Size of the data volume.", overview.disk_size_bytes);
    text.Gauge("disk_free_bytes", "Available space on the data volume.", overview.disk_free_bytes);
  }
  text.Gauge("raft_log_disk_bytes", "Size of the log's files.", overview.replica.log_disk_bytes);
}

void CacheMetrics(const Overview& overview, Metrics& text) {
  text.Type("cache_capacity_bytes", "gauge", "Configured size of each cache.");
  for (const CacheOverview& cache : overview.caches) {
    text.Sample("cache_capacity_bytes", Label("cache", cache.name),
                static_cast<uint64_t>(cache.capacity_bytes));
  }
}

}  // namespace

std::string MetricsText(Server& server) {
  const Overview overview = CollectOverview(server);
  const StatsSnapshot& stats = overview.stats();
  const replica::ReplicaInfo& raft = overview.replica;
  Metrics text = overview.report.metrics;

  text.Type("command_calls_total", "counter", "Calls by command.");
  for (uint32_t i = 0; i < stats.commands.size(); ++i) {
    if (stats.commands[i].calls == 0) continue;
    text.Sample("command_calls_total",
                fmt::format("{{command=\"{}\"}}", server.commands().at(i).full_name),
                stats.commands[i].calls);
  }
  // Scripts can invent error codes, so only these become labels.
  text.Type("commands_refused_total", "counter", "Commands refused with that error code.");
  for (const char* code : {"MISCONF", "OOM", "READONLY"}) {
    const auto found = stats.errors.find(code);
    text.Sample("commands_refused_total", Label("error", code),
                found == stats.errors.end() ? 0 : found->second);
  }
  text.Type("command_latency_seconds", "histogram",
            "Time from accepting a command to answering it.");
  text.Buckets("command_latency_seconds", "read", stats.read_latency);
  text.Buckets("command_latency_seconds", "write", stats.write_latency);
  text.Type("http_request_duration_seconds", "histogram",
            "Time from the head of an HTTP request to the start of its response.");
  text.Buckets("http_request_duration_seconds", "", stats.http_latency);
  text.Type("http_responses_total", "counter", "HTTP responses, by status code.");
  // A counter that appears with its first event has no rate for that event.
  std::map<int, uint64_t> responses = stats.http_responses;
  for (const int status : {200, 401, 403, 500, 503}) responses.try_emplace(status);
  for (const auto& [status, count] : responses) {
    text.Sample("http_responses_total", Label("code", status), count);
  }

  text.Gauge("raft_is_leader", "1 on the leader.", raft.role == raft::Role::kLeader ? 1 : 0);
  text.Gauge("raft_apply_lag", "Committed entries not yet applied.",
             raft.commit_index - std::min(raft.applied_index, raft.commit_index));
  text.Type("raft_peer_match_index", "gauge", "Highest index known on a peer (leader only).");
  for (const replica::PeerInfo& peer : raft.peers) {
    text.Sample("raft_peer_match_index", fmt::format("{{peer=\"{}\"}}", peer.id),
                uint64_t{peer.match_index});
  }

  NodeMetrics(overview, text);
  ReplicationMetrics(overview, text);
  SnapshotMetrics(raft, text);
  StorageMetrics(overview, text);
  CacheMetrics(overview, text);
  return text.Take();
}

}  // namespace metastore::server
