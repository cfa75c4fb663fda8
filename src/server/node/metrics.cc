#include "server/node/metrics.h"

#include <spdlog/fmt/fmt.h>

#include <algorithm>

#include "base/redis_version.h"
#include "base/version.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "config/option_values.h"
#include "machine/evict/limit.h"
#include "machine/evict/node_state.h"
#include "machine/feature.h"
#include "replica/jobs/board.h"
#include "server/consistency/local_reads.h"
#include "server/node/overview.h"
#include "server/offload/disk_readers.h"
#include "server/shards/shard_health.h"

namespace metastore::server {
namespace {

// Values come from the server, never from clients, and need no escaping.
template <class Value>
std::string Label(std::string_view name, const Value& value) {
  return fmt::format("{{{}=\"{}\"}}", name, value);
}

class Text {
 public:
  void Type(std::string_view name, std::string_view type, std::string_view help) {
    out_ += fmt::format("# HELP metastore_{} {}\n# TYPE metastore_{} {}\n", name, help, name, type);
  }
  void Sample(std::string_view name, std::string_view labels, double value) {
    out_ += fmt::format("metastore_{}{} {}\n", name, labels, value);
  }
  void Sample(std::string_view name, std::string_view labels, uint64_t value) {
    out_ += fmt::format("metastore_{}{} {}\n", name, labels, value);
  }
  void Counter(std::string_view name, std::string_view help, uint64_t value) {
    Type(name, "counter", help);
    Sample(name, "", value);
  }
  void Gauge(std::string_view name, std::string_view help, uint64_t value) {
    Type(name, "gauge", help);
    Sample(name, "", value);
  }
  // An empty `kind` adds no label.
  void Buckets(std::string_view name, std::string_view kind, const Histogram& histogram) {
    const std::string prefix = kind.empty() ? "" : fmt::format("kind=\"{}\",", kind);
    std::string bucket = fmt::format("{}_bucket", name);
    uint64_t below = 0;
    for (int i = 0; i + 1 < kLatencyBuckets; ++i) {
      below += histogram.buckets[static_cast<size_t>(i)];
      double bound_s = static_cast<double>(uint64_t{1} << i) / 1e6;
      Sample(bucket, fmt::format("{{{}le=\"{}\"}}", prefix, bound_s), below);
    }
    Sample(bucket, fmt::format("{{{}le=\"+Inf\"}}", prefix), histogram.count);
    std::string labels = kind.empty() ? "" : Label("kind", kind);
    Sample(fmt::format("{}_sum", name), labels, static_cast<double>(histogram.sum_us) / 1e6);
    Sample(fmt::format("{}_count", name), labels, histogram.count);
  }
  std::string Take() { return std::move(out_); }

 private:
  std::string out_;
};

void NodeMetrics(const Overview& overview, Text& text) {
  text.Type("build_info", "gauge", "Always 1; the labels give the version.");
  text.Sample("build_info",
              fmt::format(R"({{version="{}",redis_version="{}"}})", kVersion, kRedisVersion),
              uint64_t{1});
  text.Gauge("resident_memory_bytes", "Resident set size (RSS).", overview.memory.resident_bytes);
  text.Gauge("memory_limit_bytes", "Memory that the process may use.", MemoryLimit());
  text.Gauge("loading", "1 while replaying the log or installing a snapshot.",
             overview.raft.loading);
  const replica::BackupInfo& backup = overview.backup;
  text.Gauge("last_backup_timestamp_seconds", "Time of the last successful backup; 0: none.",
             static_cast<uint64_t>(std::max(backup.stored_ms, backup.scheduled_ms) / 1000));
  text.Gauge("last_backup_failed", "1 if the last backup attempt failed.",
             backup.last_failed || backup.scheduled_failed);
  text.Gauge("backup_held_bytes", "Disk space that only the last SAVE uses.", backup.held_bytes);
  text.Gauge("log_archive_index", "Last entry in the log archive.", backup.archived_index);
  text.Gauge("log_archive_failed", "1 while new writes are not restorable from the log archive.",
             backup.archive_failed);
  if (overview.certificate_expiry_s != 0) {
    text.Gauge("tls_certificate_expiry_timestamp_seconds",
               "Earliest expiry in the chain of the loaded certificate.",
               static_cast<uint64_t>(overview.certificate_expiry_s));
  }
  text.Type("alarm", "gauge", "1 for each alarm that the status page shows.");
  for (const replica::Alarm& alarm : overview.alarms) {
    text.Sample("alarm", Label("name", alarm.name), uint64_t{1});
  }
}

void JobMetrics(const replica::jobs::Board& board, Text& text) {
  text.Type("backlog", "gauge", "Background work that is waiting, in the unit of each job.");
  for (const replica::jobs::Board::Row& row : board.rows) {
    text.Sample("backlog", Label("task", row.job), row.backlog.load());
  }
  text.Type("writes_throttled_seconds_total", "counter",
            "Time for which writes were held so that background work could catch up.");
  text.Sample("writes_throttled_seconds_total", "", static_cast<double>(board.throttled_ns) / 1e9);
}

void DiskReadMetrics(const DiskReaders& readers, Text& text) {
  text.Type("disk_reads_total", "counter",
            "Reads that left their I/O thread to wait for the disk.");
  text.Sample("disk_reads_total", "", readers.total());
  text.Type("disk_reads_pending", "gauge", "Reads that are waiting for the disk.");
  text.Sample("disk_reads_pending", "", readers.pending());
}

void FeatureMetrics(const engine::View& view, Text& text) {
  for (const auto& feature : replica::Features()) {
    for (const replica::Statistic& each : feature->Statistics(view))
      text.Gauge(each.name, each.help, each.value);
  }
  text.Gauge("once_max_bytes", "Space at which new ONCE tokens are refused.",
             static_cast<uint64_t>(engine::ReadClusterSettings(view).once_max_bytes));
}

void ImportMetrics(const follow::Import& current, Text& text) {
  const auto gauge = [&](std::string_view name, std::string_view help, auto value_of) {
    text.Type(name, "gauge", help);
    for (size_t i = 0; i < current.progress.size(); ++i) {
      text.Sample(name, Label("source", current.SourceName(i)),
                  static_cast<double>(value_of(current.progress[i])));
    }
  };
  gauge("import_streaming", "1 while the command stream of a REPLICAOF source is applied.",
        [](const follow::Progress& progress) { return progress.Phase() == "streaming"; });
  gauge("import_offset_bytes", "Replication offset applied from the source.",
        [](const follow::Progress& progress) { return progress.offset; });
  gauge("import_lag_bytes", "Bytes that the source is ahead; -1: unknown.",
        [](const follow::Progress& progress) { return progress.lag_bytes; });
  gauge("import_snapshot_keys", "Keys loaded from the source's latest snapshot.",
        [](const follow::Progress& progress) { return progress.snapshot_keys; });
}

// An unsharded cluster is shard 0.
void ShardMetrics(const sharding::Report& report, Text& text) {
  const auto of_own = [&](std::string_view name, std::string_view type, std::string_view help,
                          auto value) {
    text.Type(name, type, help);
    text.Sample(name, Label("shard", report.own), value);
  };
  const sharding::ShardReport* own = OwnShard(report);
  const shards::MoveHistory& moves = report.moves;
  text.Gauge("shards", "Shards of the cluster.", CountShards(report));
  text.Gauge("shard_pending_slots", "Slots of all shards that are waiting to move.",
             report.pending_slots);
  of_own("shard_slots", "gauge", "Slots of this node's shard.",
         uint64_t{own != nullptr ? own->slots.size() : 0});
  of_own("shard_bytes", "gauge", "Logical size of the data in those slots.", report.bytes);
  of_own("shard_outgoing_bytes", "gauge", "Logical size of the slots that the shard is sending.",
         report.outgoing ? report.outgoing->bytes : 0);
  of_own("shard_incoming_bytes", "gauge", "Logical size of what has arrived in the open move.",
         static_cast<uint64_t>(report.incoming ? report.incoming->counts.bytes : 0));
  of_own("shard_moves_released_total", "counter", "Moves that gave slots to another shard.",
         moves.released);
  of_own("shard_moves_aborted_total", "counter", "Outgoing moves that were aborted.",
         moves.aborted);
  of_own("shard_moved_slots_total", "counter", "Slots given to other shards.",
         moves.released_slots);
  of_own("shard_moved_bytes_total", "counter", "Logical size of those slots.",
         moves.released_bytes);
  of_own("shard_last_freeze_seconds", "gauge", "Time for which the last move froze its slots.",
         static_cast<double>(moves.last_freeze_ms) / 1e3);
}

void ReplicationMetrics(const Overview& overview, Text& text) {
  const replica::ReplicaInfo& raft = overview.raft;
  text.Gauge("raft_state_machine_version", "Newest version that all members support.",
             raft.machine_version);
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
  text.Type("raft_peer_lag_entries", "gauge", "Committed entries that a peer lacks (leader only).");
  for (const MemberOverview& member : overview.members) {
    if (raft.leader != raft.id || member.id == raft.id || !member.lag_entries) continue;
    text.Sample("raft_peer_lag_entries", Label("peer", member.id), *member.lag_entries);
  }
}

void StalenessMetric(std::optional<int64_t> staleness_ms, Text& text) {
  text.Type("raft_staleness_seconds", "gauge",
            "Upper bound on the staleness of local reads; -1: unknown.");
  text.Sample("raft_staleness_seconds", "",
              staleness_ms ? static_cast<double>(*staleness_ms) / 1e3 : -1.0);
}

void SnapshotMetrics(const replica::ReplicaInfo& raft, Text& text) {
  text.Counter("raft_snapshots_failed_total", "Outgoing snapshots that failed or were cancelled.",
               raft.snapshots_failed);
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

void StorageMetrics(const Overview& overview, Text& text) {
  const auto by_database = [&](std::string_view name, std::string_view help, auto field) {
    text.Type(name, "gauge", help);
    for (size_t db = 0; db < overview.databases.size(); ++db) {
      if (db != 0 && overview.databases[db].keys == 0) continue;
      text.Sample(name, Label("db", db), static_cast<uint64_t>(overview.databases[db].*field));
    }
  };
  by_database("keys", "Keys by database.", &engine::KeyCounts::keys);
  by_database("expiring_keys", "Keys with a TTL by database.", &engine::KeyCounts::expiring);
  if (overview.disk_size_bytes != 0) {
    text.Gauge("disk_size_bytes", "Size of the data volume.", overview.disk_size_bytes);
    text.Gauge("disk_free_bytes", "Available space on the data volume.", overview.disk_free_bytes);
  }
  text.Gauge("raft_log_disk_bytes", "Size of the log's files.", overview.raft.log_disk_bytes);
  const engine::EngineStats& engine = overview.engine;
  text.Gauge("rocksdb_blob_bytes", "Bytes of files that hold large values.", engine.blob_bytes);
  text.Type("rocksdb_files", "gauge", "SST files by level.");
  for (size_t level = 0; level < engine.files_per_level.size(); ++level) {
    text.Sample("rocksdb_files", Label("level", level), engine.files_per_level[level]);
  }
  text.Type("rocksdb_write_stall_seconds_total", "counter", "Time that RocksDB delayed writes.");
  text.Sample("rocksdb_write_stall_seconds_total", "",
              static_cast<double>(engine.write_stall_ns) / 1e9);
}

void CacheMetrics(const Overview& overview, Text& text) {
  const engine::EngineStats& engine = overview.engine;
  text.Counter("rocksdb_block_cache_hits_total", "Blocks found in the cache.",
               engine.block_cache_hits);
  text.Counter("rocksdb_block_cache_misses_total", "Blocks not found in the cache.",
               engine.block_cache_misses);
  text.Gauge("page_cache_bytes", "Bytes in the cache of collection pages.",
             engine.page_cache_bytes);
  text.Counter("page_cache_hits_total", "Pages found in the cache.", engine.page_cache_hits);
  text.Counter("page_cache_misses_total", "Pages not found in the cache.",
               engine.page_cache_misses);
  text.Type("cache_capacity_bytes", "gauge", "Configured size of each cache.");
  for (const CacheOverview& cache : overview.caches) {
    text.Sample("cache_capacity_bytes", Label("cache", cache.name),
                static_cast<uint64_t>(cache.capacity_bytes));
  }
}

}  // namespace

std::string MetricsText(Server& server) {
  const Overview overview = CollectOverview(server);
  const StatsSnapshot& stats = overview.stats;
  const replica::ReplicaInfo& raft = overview.raft;
  const engine::EngineStats& engine = overview.engine;
  Text text;
  text.Gauge("uptime_seconds", "Seconds since the start of the process.",
             static_cast<uint64_t>(server.uptime_s()));
  text.Gauge("connected_clients", "RESP clients connected.", server.clients().count());
  text.Counter("connections_received_total", "Connections accepted.", stats.connections_received);
  text.Counter("connections_rejected_total", "Connections refused at a limit.",
               stats.connections_rejected);
  text.Counter("commands_processed_total", "Commands taken.", stats.commands_processed);
  text.Counter("http_requests_total", "HTTP requests taken.", stats.http_requests);
  text.Counter("error_replies_total", "Replies that are errors.", stats.error_replies);
  text.Counter("keyspace_hits_total", "Keys that reads found.", stats.keyspace_hits);
  text.Counter("keyspace_misses_total", "Keys that reads did not find.", stats.keyspace_misses);
  text.Counter("net_input_bytes_total", "Bytes received from clients.", stats.bytes_in);
  text.Counter("net_output_bytes_total", "Bytes sent to clients.", stats.bytes_out);
  text.Counter("batches_total", "Batches of commands handed to the replica.", stats.batches);
  text.Counter("loop_turns_total", "Iterations of the io event loops.", stats.turns);

  text.Type("command_calls_total", "counter", "Calls by command.");
  for (uint32_t i = 0; i < stats.commands.size(); ++i) {
    if (stats.commands[i].calls == 0) continue;
    text.Sample("command_calls_total",
                fmt::format("{{command=\"{}\"}}", server.commands().at(i).full_name),
                stats.commands[i].calls);
  }
  text.Type("command_latency_seconds", "histogram",
            "Time from accepting a command to answering it.");
  text.Buckets("command_latency_seconds", "read", stats.read_latency);
  text.Buckets("command_latency_seconds", "write", stats.write_latency);

  text.Gauge("raft_node_id", "This node's id.", raft.id);
  text.Gauge("raft_is_leader", "1 on the leader.", raft.role == raft::Role::kLeader ? 1 : 0);
  text.Gauge("raft_leader_id", "The leader that this node knows; 0: none.", raft.leader);
  text.Gauge("raft_term", "Current term.", raft.term);
  text.Gauge("raft_commit_index", "Highest committed index known.", raft.commit_index);
  text.Gauge("raft_applied_index", "Highest applied index.", raft.applied_index);
  text.Gauge("raft_apply_lag", "Committed entries not yet applied.",
             raft.commit_index - std::min(raft.applied_index, raft.commit_index));
  StalenessMetric(StalenessMs(server), text);
  text.Gauge("raft_log_first_index", "First index of the log.", raft.log_first);
  text.Gauge("raft_log_last_index", "Last index of the log.", raft.log_last);
  text.Gauge("raft_pending_batches", "Batches not yet answered.", raft.pending_batches);
  text.Gauge("raft_pending_bytes", "Bytes of batches not yet answered.", raft.pending_bytes);
  text.Counter("raft_log_syncs_total", "fsyncs of the log.", raft.log_syncs);
  text.Counter("raft_log_written_bytes_total", "Bytes written to the log.", raft.log_bytes_written);
  text.Counter("raft_leader_changes_total", "Changes of leader seen.", raft.leader_changes);
  text.Counter("raft_snapshots_sent_total", "Snapshots sent.", raft.snapshots_sent);
  text.Gauge("raft_state_differs", "Peers whose state differed when last compared.",
             raft.state_differs);
  text.Gauge("raft_clocks_differ", "Peers whose clock is more than a second from this one's.",
             raft.clocks_differ);
  text.Gauge("raft_options_differ", "Peers that differ in an option that should be the same.",
             raft.options_differ);
  text.Gauge("raft_alarms", "Conditions that need an operator; INFO raft describes them.",
             raft.alarms.size());
  text.Counter("raft_snapshots_installed_total", "Snapshots installed.", raft.snapshots_installed);
  text.Counter("expired_keys_total", "Keys deleted because they expired.", raft.expired_keys);
  text.Counter("evicted_keys_total", "Keys evicted because of maxmemory.",
               server.replica().eviction().evicted_keys.load());
  const std::unique_ptr<engine::View> data = server.replica().NewView();
  const engine::ClusterSettings shared = engine::ReadClusterSettings(*data);
  text.Gauge("logical_bytes", "Logical size of the data, which maxmemory bounds.",
             static_cast<uint64_t>(evict::UsedBytes(*data, shared)));
  text.Gauge("maxmemory_bytes", "The option maxmemory; 0 means no limit.",
             static_cast<uint64_t>(shared.maxmemory_bytes));
  text.Counter("expired_fields_total", "Fields of hashes deleted because they expired.",
               raft.expired_fields);
  text.Type("raft_peer_match_index", "gauge", "Highest index known on a peer (leader only).");
  for (const replica::PeerInfo& peer : raft.peers) {
    text.Sample("raft_peer_match_index", fmt::format("{{peer=\"{}\"}}", peer.id),
                uint64_t{peer.match_index});
  }

  text.Gauge("rocksdb_memtable_bytes", "Bytes in memtables.", engine.memtable_bytes);
  text.Gauge("rocksdb_sst_bytes", "Bytes of live SST files.", engine.sst_bytes);
  text.Gauge("rocksdb_block_cache_bytes", "Bytes in the block cache.", engine.block_cache_bytes);
  text.Gauge("record_cache_bytes", "Bytes in the cache of records.", engine.record_cache_bytes);
  text.Counter("record_cache_hits_total", "Records and elements found in the cache.",
               engine.record_cache_hits);
  text.Counter("record_cache_misses_total", "Records and elements not found in the cache.",
               engine.record_cache_misses);
  text.Gauge("rocksdb_table_reader_bytes", "Bytes of indexes and filters.",
             engine.table_reader_bytes);
  text.Gauge("rocksdb_pending_compaction_bytes", "Estimated bytes to be compacted.",
             engine.pending_compaction_bytes);
  text.Gauge("rocksdb_write_stopped", "1 while RocksDB stops writes.",
             engine.write_stopped ? 1 : 0);
  text.Gauge("disk_nearly_full", "1 while writes that may grow the data are refused.",
             server.DiskNearlyFull() ? 1 : 0);
  NodeMetrics(overview, text);
  JobMetrics(server.replica().job_board(), text);
  text.Gauge("memory_budget_bytes", "The bound on resident memory that the options give; 0: none.",
             MemoryTotal(WithClusterSettings(*server.config().settings(), shared)));
  DiskReadMetrics(server.disk_readers(), text);
  FeatureMetrics(*server.replica().NewView(), text);
  ReplicationMetrics(overview, text);
  if (overview.live_import) ImportMetrics(*overview.live_import, text);
  ShardMetrics(overview.sharding, text);
  SnapshotMetrics(raft, text);
  StorageMetrics(overview, text);
  CacheMetrics(overview, text);
  return text.Take();
}

}  // namespace metastore::server
