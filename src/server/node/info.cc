#include "server/node/info.h"

#include <spdlog/fmt/fmt.h>
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>
#include <initializer_list>
#include <iterator>

#include "base/memory.h"
#include "base/parse.h"
#include "base/version.h"
#include "commands/slots/script_slots.h"
#include "config/config.h"
#include "config/memory_total.h"
#include "config/option_values.h"
#include "machine/evict/limit.h"
#include "machine/evict/node_state.h"
#include "machine/feature.h"
#include "machine/shared_state/outbox.h"
#include "migration/follow/service.h"
#include "replica/jobs/board.h"
#include "replica/scripts/supervisor.h"
#include "server/consistency/local_reads.h"
#include "server/node/announced_modules.h"
#include "server/node/announced_role.h"
#include "server/node/data_estimates.h"
#include "server/node/diagnosis.h"
#include "server/node/import_report.h"
#include "server/node/server.h"
#include "server/node/topology.h"
#include "server/offload/disk_readers.h"
#include "server/options/shard_forwarding.h"
#include "server/shards/shard_health.h"
#include "types/core/keyspace.h"
#include "types/core/logical_size.h"

namespace metastore::server {
namespace {

// One INFO under way: what several sections need is read once.
struct Source {
  Server& server;
  replica::ReplicaInfo replica;
  StatsSnapshot stats;
  MemoryInfo memory;
  bool by_tls = false;  // how the client came that asks
  bool by_sentinel_port = false;
};

class Text {
 public:
  template <class Value>
  void Field(std::string_view name, const Value& value) {
    text_ += fmt::format("{}:{}\r\n", name, value);
  }
  void Bytes(std::string_view name, uint64_t bytes) {
    Field(name, bytes);
    Field(fmt::format("{}_human", name), Human(bytes));
  }
  void Ratio(std::string_view name, uint64_t a, uint64_t b, std::string_view unit = "") {
    const double ratio = static_cast<double>(a) / static_cast<double>(std::max<uint64_t>(1, b));
    Field(name, fmt::format("{:.2f}{}", unit == "%" ? 100 * ratio : ratio, unit));
  }
  // What is mapped is not always resident, so the difference may be below 0, as in Redis.
  void Difference(std::string_view name, uint64_t a, uint64_t b) {
    Field(name, static_cast<int64_t>(a - b));
  }
  // Figures of what there is not here. Monitoring asks for them by name, and one that is missing
  // leaves a gap in its graphs.
  void Zeros(std::initializer_list<std::string_view> names) {
    for (std::string_view name : names) Field(name, 0);
  }
  void Line(std::string_view line) { text_.append(line).append("\r\n"); }
  const std::string& text() const { return text_; }

 private:
  static std::string Human(uint64_t bytes) {
    if (bytes < 1024) return fmt::format("{}B", bytes);
    double value = static_cast<double>(bytes);
    for (char unit : {'K', 'M', 'G', 'T', 'P'}) {
      value /= 1024;
      if (value < 1024) return fmt::format("{:.2f}{}", value, unit);
    }
    return fmt::format("{}B", bytes);
  }
  std::string text_;
};

double Seconds(const struct timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

std::string Listener(const Source& s, std::string_view kind, int port) {
  std::string text = fmt::format("name={}", kind);
  for (const std::string& address : s.server.config().settings()->bind) text += ",bind=" + address;
  return text + ",port=" + std::to_string(port);
}

void ServerSection(const Source& s, Text* out) {
  struct utsname system = {};
  ::uname(&system);
  const int64_t uptime = s.server.uptime_s();
  out->Field("redis_version", AnnouncedRedisVersion(s.server));
  out->Field("redis_git_sha1", "00000000");
  out->Field("redis_git_dirty", 0);
  out->Field("redis_build_id", "0");
  out->Field("redis_mode", AnnouncedMode(s.server.limits(), s.by_sentinel_port));
  out->Field("metastore_version", kVersion);
  out->Field("os", fmt::format("{} {} {}", system.sysname, system.release, system.machine));
  out->Field("arch_bits", sizeof(void*) * 8);
  out->Field("monotonic_clock", "POSIX clock_gettime");
  out->Field("multiplexing_api", "epoll");
  out->Field("gcc_version", __VERSION__);
  out->Field("process_id", ::getpid());
  out->Field("run_id", s.server.run_id());
  const int tls_port = s.server.tls_port.load();
  const int redis_port = s.server.redis_port.load();
  const int data_port = redis_port != 0 ? redis_port : tls_port;
  out->Field("tcp_port",
             s.by_sentinel_port ? s.server.config().settings()->sentinel_port : data_port);
  out->Field("http_port", s.server.http_port.load());
  out->Field("server_time_usec", s.server.clock().WallMs() * 1000);
  out->Field("uptime_in_seconds", uptime);
  out->Field("uptime_in_days", uptime / 86400);
  out->Field("config_file", s.server.config().file());
  out->Field("io_threads_active", s.server.loops() > 1 ? 1 : 0);
  if (redis_port != 0) out->Field("listener0", Listener(s, "tcp", redis_port));
  const std::string unixsocket = s.server.config().settings()->unixsocket;
  if (!unixsocket.empty()) out->Field("listener1", "name=unix,bind=" + unixsocket);
  if (tls_port != 0) out->Field("listener2", Listener(s, "tls", tls_port));
}

void ClientsSection(const Source& s, Text* out) {
  out->Field("connected_clients", s.server.clients().count());
  out->Field("cluster_connections",
             std::count_if(s.replica.peers.begin(), s.replica.peers.end(),
                           [](const auto& peer) { return peer.linked_since_ms != 0; }));
  out->Field("maxclients", s.server.limits().maxclients);
  out->Field("blocked_clients", s.server.blocked_clients.load());
  out->Field("total_blocking_keys", s.stats.blocking_keys);
  out->Field("total_blocking_keys_on_nokey", s.stats.group_blocking_keys);
  out->Field("tracking_clients", s.server.tracking_totals.clients.load());
  uint64_t max_input = 0, max_output = 0;
  s.server.clients().VisitAll([&](const Session& client) {
    max_input = std::max(max_input, client.query_capacity.get());
    max_output = std::max(max_output, client.output_memory.get());
  });
  out->Field("client_recent_max_input_buffer", max_input);
  out->Field("client_recent_max_output_buffer", max_output);
  out->Field("clients_in_timeout_table", s.stats.timed_waits);
}

void MemorySection(const Source& s, Text* out) {
  const MemoryInfo& memory = s.memory;
  const engine::EngineStats engine = s.server.replica().EngineStats();
  s.server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = s.server.replica().NewView();
  const engine::ClusterSettings shared = engine::ReadClusterSettings(*view);
  const auto logical = static_cast<uint64_t>(evict::UsedBytes(*view, shared));
  // Dashboards and alerts divide this by maxmemory.
  out->Bytes("used_memory", shared.maxmemory_bytes > 0 ? logical : memory.allocated_bytes);
  out->Bytes("used_memory_logical", logical);
  out->Field("used_memory_logical_complete",
             int{s.server.replica().interest().machine_version() >= engine::kCurrentRedis &&
                 !types::Census::Load(*view)});
  out->Bytes("used_memory_rss", memory.resident_bytes);
  out->Bytes("used_memory_peak", memory.peak_resident_bytes);
  out->Ratio("used_memory_peak_perc", memory.resident_bytes, memory.peak_resident_bytes, "%");
  const uint64_t dataset = DatasetBytes(memory, engine);
  out->Field("used_memory_overhead", memory.allocated_bytes - dataset);
  out->Field("used_memory_startup", s.server.startup_memory_bytes());
  out->Field("used_memory_dataset", dataset);
  out->Ratio("used_memory_dataset_perc", dataset, memory.allocated_bytes, "%");
  out->Bytes("used_memory_lua", 0);  // a script's state ends with it
  const ScriptTotals scripts = StoredScripts(*view);
  out->Field("number_of_cached_scripts", scripts.count);
  out->Bytes("used_memory_scripts", scripts.source_bytes);
  out->Field("allocator_allocated", memory.allocated_bytes);
  out->Field("allocator_active", memory.active_bytes);
  out->Field("allocator_resident", memory.resident_bytes);
  out->Bytes("total_system_memory", memory.system_bytes);
  out->Bytes("total_memory_budget",
             MemoryTotal(WithClusterSettings(*s.server.config().settings(), shared)));
  out->Bytes("maxmemory", static_cast<uint64_t>(shared.maxmemory_bytes));
  out->Field("maxmemory_policy", shared.maxmemory_policy);
  out->Field("mem_usage_table", s.server.replica().eviction().usage.memory_bytes());
  out->Field("mem_clients_normal", s.server.client_memory.load());
  out->Ratio("allocator_frag_ratio", memory.active_bytes, memory.allocated_bytes);
  out->Difference("allocator_frag_bytes", memory.active_bytes, memory.allocated_bytes);
  out->Ratio("allocator_rss_ratio", memory.resident_bytes, memory.active_bytes);
  out->Difference("allocator_rss_bytes", memory.resident_bytes, memory.active_bytes);
  out->Field("rss_overhead_ratio", "1.00");
  out->Field("rss_overhead_bytes", 0);
  out->Ratio("mem_fragmentation_ratio", memory.resident_bytes, memory.allocated_bytes);
  out->Difference("mem_fragmentation_bytes", memory.resident_bytes, memory.allocated_bytes);
  out->Field("mem_aof_buffer", s.replica.pending_bytes);
  out->Zeros({"mem_not_counted_for_evict", "mem_replication_backlog",
              "mem_total_replication_buffers", "mem_clients_slaves", "mem_cluster_links",
              "active_defrag_running", "lazyfree_pending_objects", "lazyfreed_objects"});
  out->Field("mem_allocator", AllocatorName());
  out->Field("engine_memtable_bytes", engine.memtable_bytes);
  out->Field("engine_block_cache_bytes", engine.block_cache_bytes);
  out->Field("engine_block_cache_hits", engine.block_cache_hits);
  out->Field("engine_block_cache_misses", engine.block_cache_misses);
  out->Field("engine_page_cache_bytes", engine.page_cache_bytes);
  out->Field("engine_page_cache_hits", engine.page_cache_hits);
  out->Field("engine_page_cache_misses", engine.page_cache_misses);
  out->Field("engine_record_cache_bytes", engine.record_cache_bytes);
  out->Field("engine_record_cache_hits", engine.record_cache_hits);
  out->Field("engine_record_cache_misses", engine.record_cache_misses);
  out->Field("engine_table_reader_bytes", engine.table_reader_bytes);
  out->Field("inflight_bytes", s.replica.pending_bytes);
}

// Redis's words for what is here the Raft log, where every acknowledged write is on disk, and for
// backups.
void PersistenceSection(const Source& s, Text* out) {
  const engine::EngineStats engine = s.server.replica().EngineStats();
  const replica::BackupInfo backup = s.server.replica().backups().Summary();
  out->Field("loading", s.replica.loading ? 1 : 0);
  out->Field("async_loading", 0);
  out->Field("rdb_changes_since_last_save", backup.changes_since);
  out->Field("rdb_bgsave_in_progress", backup.started_ms != 0 ? 1 : 0);
  out->Field("rdb_last_save_time", backup.last_ms / 1000);
  out->Field("rdb_last_bgsave_status", backup.last_failed ? "err" : "ok");
  out->Field("rdb_last_bgsave_time_sec", backup.last_took_ms < 0 ? -1 : backup.last_took_ms / 1000);
  out->Field("rdb_current_bgsave_time_sec",
             backup.started_ms == 0 ? -1 : (s.server.clock().WallMs() - backup.started_ms) / 1000);
  out->Field("aof_enabled", 1);
  out->Field("aof_rewrite_in_progress", 0);
  out->Field("aof_rewrite_scheduled", 0);
  out->Field("aof_last_rewrite_time_sec", -1);
  out->Field("aof_current_rewrite_time_sec", -1);
  out->Field("aof_last_bgrewrite_status", "ok");
  // A failed write ends the process; what a client can meet is a disk below its reserve.
  out->Field("aof_last_write_status", s.server.DiskNearlyFull() ? "err" : "ok");
  // Redis's base is the data that its log goes on from.
  out->Field("aof_current_size", engine.sst_bytes + engine.blob_bytes + s.replica.log_disk_bytes);
  out->Field("aof_base_size", engine.sst_bytes + engine.blob_bytes);
  out->Field("aof_buffer_length", s.replica.pending_bytes);
  out->Zeros({"aof_pending_rewrite", "aof_pending_bio_fsync", "aof_delayed_fsync",
              "rdb_last_cow_size", "aof_last_cow_size", "module_fork_in_progress",
              "module_fork_last_cow_size"});
  out->Field("disk_nearly_full", s.server.DiskNearlyFull() ? 1 : 0);
  out->Field("backup_held_bytes", backup.held_bytes);
  out->Field("backup_downloads", backup.downloads);
  out->Field("scheduled_backup_last_time", backup.scheduled_ms / 1000);
  out->Field("scheduled_backup_status", backup.scheduled_failed ? "err" : "ok");
  out->Field("scheduled_backup_copied_bytes", backup.scheduled_copied_bytes);
  out->Field("log_archive_enabled", backup.archives_log ? 1 : 0);
  out->Field("log_archive_status", backup.archive_failed ? "err" : "ok");
  out->Field("log_archive_index", backup.archived_index);
  out->Field("engine_sst_bytes", engine.sst_bytes);
  out->Field("engine_blob_bytes", engine.blob_bytes);
  for (size_t level = 0; level < engine.files_per_level.size(); ++level) {
    out->Field(fmt::format("engine_level{}_files", level), engine.files_per_level[level]);
  }
  out->Field("engine_write_stall_usec", engine.write_stall_ns / 1000);
  out->Field("engine_pending_compaction_bytes", engine.pending_compaction_bytes);
  out->Field("engine_write_stopped", engine.write_stopped ? 1 : 0);
}

void StatsSection(const Source& s, Text* out) {
  const StatsSnapshot& stats = s.stats;
  out->Field("total_connections_received", stats.connections_received);
  out->Field("total_commands_processed", stats.commands_processed);
  out->Field("instantaneous_ops_per_sec", stats.commands_per_s);
  out->Field("total_net_input_bytes", stats.bytes_in);
  out->Field("total_net_output_bytes", stats.bytes_out);
  const auto kilobytes = [](uint64_t bytes) {
    return fmt::format("{:.2f}", static_cast<double>(bytes) / 1024);
  };
  out->Field("instantaneous_input_kbps", kilobytes(stats.bytes_in_per_s));
  out->Field("instantaneous_output_kbps", kilobytes(stats.bytes_out_per_s));
  out->Field("rejected_connections", stats.connections_rejected);
  out->Field("sync_full", s.server.SinceReset(s.replica, &replica::ReplicaInfo::snapshots_sent));
  out->Field("expired_keys", s.server.SinceReset(s.replica, &replica::ReplicaInfo::expired_keys));
  out->Field("expired_subkeys",
             s.server.SinceReset(s.replica, &replica::ReplicaInfo::expired_fields));
  const evict::NodeState& eviction = s.server.replica().eviction();
  out->Field("evicted_keys", eviction.evicted_keys - eviction.evicted_keys_at_reset);
  const std::unique_ptr<engine::View> state = s.server.replica().NewView();
  for (const auto& feature : replica::Features()) {
    for (const replica::Statistic& each : feature->Statistics(*state))
      out->Field(each.name, each.value);
  }
  const replica::jobs::Board& board = s.server.replica().job_board();
  for (const replica::jobs::Board::Row& row : board.rows) {
    out->Field("backlog_" + std::string(row.job), row.backlog.load());
  }
  out->Field("total_disk_reads", s.server.disk_readers().total());
  out->Field("pending_disk_reads", s.server.disk_readers().pending());
  out->Field("writes_throttled_ms", static_cast<uint64_t>(board.throttled_ns / 1'000'000));
  out->Field("evicted_clients", stats.evicted_clients);
  out->Field("keyspace_hits", stats.keyspace_hits);
  out->Field("keyspace_misses", stats.keyspace_misses);
  const Subscriptions& subscriptions = s.server.subscriptions();
  out->Field("pubsub_channels", subscriptions.Count(ChannelKind::kPlain));
  out->Field("pubsub_patterns", subscriptions.Count(ChannelKind::kPattern));
  out->Field("pubsubshard_channels", subscriptions.Count(ChannelKind::kShard));
  if (HasOtherShards(s.server)) {
    out->Field("shard_messages_dropped",
               s.server.replica().interest().Shared<shared_state::Outbox>().dropped());
  }
  out->Zeros({"sync_partial_ok", "sync_partial_err", "expired_stale_perc",
              "expired_time_cap_reached_count", "latest_fork_usec", "total_forks",
              "migrate_cached_sockets", "slave_expires_tracked_keys", "active_defrag_hits",
              "active_defrag_misses", "active_defrag_key_hits", "active_defrag_key_misses",
              "unexpected_error_replies"});
  out->Field("tracking_total_keys", s.server.tracking_totals.keys.load());
  out->Field("tracking_total_items", s.server.tracking_totals.items.load());
  out->Field("tracking_total_prefixes", s.server.tracking_totals.prefixes.load());
  out->Field("total_reads_processed", stats.socket_reads);
  out->Field("total_writes_processed", stats.socket_writes);
  out->Field("total_error_replies", stats.error_replies);
  for (std::string_view reason : {"auth", "cmd", "key", "channel"}) {
    out->Field("acl_access_denied_" + std::string(reason),
               s.server.acl_log().Refused(reason == "cmd" ? "command" : reason));
  }
  out->Field("client_query_buffer_limit_disconnections", stats.query_limit_disconnections);
  out->Field("client_output_buffer_limit_disconnections", stats.output_limit_disconnections);
  out->Field("total_http_requests", stats.http_requests);
  out->Field("total_loop_turns", stats.turns);
  out->Field("total_batches", stats.batches);
}

void SyncFields(const replica::ReplicaInfo& info, Text* out) {
  const auto snapshot = std::find_if(info.snapshots.begin(), info.snapshots.end(),
                                     [](const auto& one) { return one.is_incoming(); });
  out->Field("master_sync_in_progress", snapshot != info.snapshots.end() ? 1 : 0);
  if (snapshot == info.snapshots.end()) return;
  out->Field("master_sync_total_bytes", snapshot->total_bytes);
  out->Field("master_sync_read_bytes", snapshot->done_bytes);
  out->Difference("master_sync_left_bytes", snapshot->total_bytes, snapshot->done_bytes);
  out->Ratio("master_sync_perc", 100 * snapshot->done_bytes, snapshot->total_bytes);
}

void ReplicationSection(const Source& s, Text* out) {
  s.server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = s.server.replica().NewView();
  if (const std::optional<follow::Import> current = ReadImportForReport(*view)) {
    for (const std::string& line : ImportInfoLines(*current, view->wall_ms())) out->Line(line);
    return;
  }
  const replica::ReplicaInfo& info = s.replica;
  const bool leads = info.role == raft::Role::kLeader;
  const bool is_master =
      AnnouncedRoleOf(info, s.server, s.by_sentinel_port) == AnnouncedRole::kMaster;
  out->Field("role", is_master ? "master" : "slave");
  if (!is_master) {
    const replica::PeerInfo* leader = FindPeer(info, info.leader);
    const ClientAddress address =
        AddressOf(info, info.leader, s.by_tls).value_or(ClientAddress{"?", 0});
    out->Field("master_host", address.host);
    out->Field("master_port", address.port);
    out->Field("master_link_status", leader != nullptr ? "up" : "down");
    out->Field("master_last_io_seconds_ago", leader != nullptr && leader->last_contact_ms >= 0
                                                 ? leader->last_contact_ms / 1000
                                                 : -1);
    SyncFields(info, out);
    out->Field("slave_read_repl_offset", info.commit_index);
    out->Field("slave_repl_offset", info.applied_index);
    out->Field("slave_priority", info.learner ? 0 : 100);
    // A node that follows takes writes all the same.
    out->Field("slave_read_only", 0);
    out->Field("replica_announced", 1);
  }
  // As in Redis only replicas that can be reached; not before they have announced their address.
  std::vector<NodeView> replicas;
  if (leads) replicas = ReplicasOf(ViewCluster(info, SlotsMode::kEven, s.by_tls), info.id);
  out->Field("connected_slaves", replicas.size());
  for (size_t i = 0; i < replicas.size(); ++i) {
    const NodeView& node = replicas[i];
    const replica::PeerInfo* peer = FindPeer(info, node.id);
    std::string_view state = "online";
    if (peer != nullptr && peer->state == "snapshot") state = "send_bulk";
    if (node.down || node.last_contact_ms < 0) state = "offline";
    out->Line(fmt::format("slave{}:ip={},port={},state={},offset={},lag={}", i, node.host,
                          node.port, state, node.match_index,
                          node.last_contact_ms < 0 ? -1 : node.last_contact_ms / 1000));
  }
  out->Field("master_failover_state", info.transferring_leadership ? "failover-in-progress"
                                      : info.failover_pending      ? "waiting-for-sync"
                                                                   : "no-failover");
  out->Field("master_replid", s.server.run_id());
  out->Field("master_replid2", std::string(40, '0'));
  out->Field("master_repl_offset", info.commit_index);
  out->Field("second_repl_offset", -1);
  // The backlog is the Raft log. Like all offsets here, its start and length count entries.
  out->Field("repl_backlog_active", 1);
  out->Field("repl_backlog_size", s.server.config().settings()->log_retain_bytes);
  out->Field("repl_backlog_first_byte_offset", info.log_first);
  out->Field("repl_backlog_histlen", info.log_last == 0 ? 0 : info.log_last + 1 - info.log_first);
}

void RaftSection(const Source& s, Text* out) {
  const replica::ReplicaInfo& info = s.replica;
  out->Field("raft_role", raft::RoleName(info.role));
  out->Field("raft_id", info.id);
  out->Field("raft_leader", info.leader);
  out->Field("raft_term", info.term);
  if (s.server.outbound != nullptr) out->Field("raft_cluster_id", s.server.outbound->cluster());
  out->Field("raft_commit_index", info.commit_index);
  out->Field("raft_applied_index", info.applied_index);
  out->Field("raft_staleness_ms", StalenessMs(s.server).value_or(-1));
  out->Field("raft_log_first", info.log_first);
  out->Field("raft_log_last", info.log_last);
  out->Field("raft_log_syncs", info.log_syncs);
  out->Field("raft_log_bytes_written", info.log_bytes_written);
  out->Field("raft_pending_batches", info.pending_batches);
  out->Field("raft_pending_bytes", info.pending_bytes);
  out->Field("raft_snapshots_sent", info.snapshots_sent);
  out->Field("raft_snapshots_installed", info.snapshots_installed);
  out->Field("raft_snapshots_failed", info.snapshots_failed);
  out->Field("raft_proposals_failed", info.proposals_not_applied + info.proposals_unknown);
  out->Field("raft_leader_changes", info.leader_changes);
  out->Field("raft_state_machine_version", info.machine_version);
  out->Field("raft_state_compared_index", info.state_compared_index);
  out->Field("raft_state_differs", info.state_differs);
  out->Field("raft_clocks_differ", info.clocks_differ);
  out->Field("raft_expiry_offset_ms", info.expiry_offset_ms);
  out->Field("raft_options_differ", info.options_differ);
  out->Field("raft_command_memory", info.command_memory_bytes);
  out->Field("raft_alarms", info.alarms.size());
  for (const replica::Alarm& alarm : info.alarms) {
    out->Line(fmt::format("raft_alarm_{}:{}", alarm.name, alarm.message));
  }
  out->Field("raft_peers", info.peers.size());
  for (const replica::PeerInfo& peer : info.peers) {
    out->Line(fmt::format("raft_peer{}:address={},state={},match={},last_contact_ms={},learner={}",
                          peer.id, peer.address, peer.state, peer.match_index, peer.last_contact_ms,
                          peer.learner ? 1 : 0));
  }
}

void ScriptsSection(const Source& source, Text* out) {
  replica::ScriptSupervisor* scripts = source.server.replica().scripts();
  if (scripts == nullptr) return;
  if (const std::optional<replica::RunningScript> running = scripts->Running()) {
    out->Field("running_script", running->name);
    out->Field("running_script_ms",
               (source.server.clock().BootNs() - running->began_ns) / 1'000'000);
  }
  out->Field("running_read_only_scripts", scripts->reads().size());
  out->Field("aborted_scripts", scripts->log().aborted());
}

void CpuSection(const Source&, Text* out) {
  struct rusage self = {}, children = {};
  ::getrusage(RUSAGE_SELF, &self);
  ::getrusage(RUSAGE_CHILDREN, &children);
  out->Field("used_cpu_sys", fmt::format("{:.6f}", Seconds(self.ru_stime)));
  out->Field("used_cpu_user", fmt::format("{:.6f}", Seconds(self.ru_utime)));
  out->Field("used_cpu_sys_children", fmt::format("{:.6f}", Seconds(children.ru_stime)));
  out->Field("used_cpu_user_children", fmt::format("{:.6f}", Seconds(children.ru_utime)));
}

void ModulesSection(const Source& s, Text* out) {
  for (const commands::Module& module : AnnouncedModules(s.server)) {
    out->Field("module", fmt::format("name={},ver={},api=1,filters=0,usedby=[],using=[],options=[]",
                                     module.name, kModuleVersion));
  }
}

void CommandStatsSection(const Source& s, Text* out) {
  for (uint32_t i = 0; i < s.stats.commands.size(); ++i) {
    const CommandStats& stats = s.stats.commands[i];
    if (stats.calls == 0 && stats.rejected == 0) continue;
    double per_call =
        stats.calls == 0 ? 0 : static_cast<double>(stats.usec) / static_cast<double>(stats.calls);
    out->Line(fmt::format(
        "cmdstat_{}:calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}",
        s.server.commands().at(i).full_name, stats.calls, stats.usec, per_call, stats.rejected,
        stats.failed));
  }
}

void ErrorStatsSection(const Source& s, Text* out) {
  for (const auto& [kind, count] : s.stats.errors) {
    out->Line(fmt::format("errorstat_{}:count={}", kind, count));
  }
}

void LatencyStatsSection(const Source& s, Text* out) {
  for (uint32_t i = 0; i < s.stats.commands.size(); ++i) {
    const LatencyBuckets& times = s.stats.commands[i].times;
    if (PercentileUs(times, 100) == 0) continue;
    out->Line(fmt::format("latency_percentiles_usec_{}:p50={:.3f},p99={:.3f},p99.9={:.3f}",
                          s.server.commands().at(i).full_name, PercentileUs(times, 50),
                          PercentileUs(times, 99), PercentileUs(times, 99.9)));
  }
}

void ClusterSection(const Source& s, Text* out) {
  out->Field("cluster_enabled", s.server.limits().cluster_enabled ? 1 : 0);
  if (!s.server.limits().cluster_enabled) return;
  out->Field("cluster_strict_violations",
             s.server.replica().interest().Shared<commands::StrictViolations>().count.load());
}

void ShardsSection(const Source& s, Text* out) {
  s.server.replica().AwaitShown();
  const sharding::Report report = sharding::Report::Of(*s.server.replica().NewView());
  for (const std::string& line : ShardInfoLines(report, s.by_tls)) out->Line(line);
}

// Estimated from the first keys in hash order; 0 if none of them has a TTL.
int64_t AverageTtlMs(const engine::View& view, int db) {
  constexpr uint64_t kSampledKeys = 32;
  int64_t average = 0, count = 0;
  types::Scan(view, db, 0, kSampledKeys, [&](std::string_view, const types::Header& header) {
    if (!header.deadline_ms || *header.deadline_ms <= view.now_ms()) return;
    average += (*header.deadline_ms - view.now_ms() - average) / ++count;
  });
  return average;
}

void KeyspaceSection(const Source& s, Text* out) {
  s.server.replica().AwaitShown();
  std::unique_ptr<engine::View> view = s.server.replica().NewView();
  for (int db = 0; db < engine::kDatabases; ++db) {
    engine::KeyCounts counts = types::DatabaseCounts(*view, db);
    if (counts.keys == 0) continue;
    out->Line(fmt::format("db{}:keys={},expires={},avg_ttl={},subexpiry={}", db, counts.keys,
                          counts.expiring, counts.expiring == 0 ? 0 : AverageTtlMs(*view, db),
                          HashesWithExpiringFields(*view, db)));
  }
}

void SentinelSection(const Source& s, Text* out) {
  const replica::ReplicaInfo& info = s.replica;
  const ClusterView view = ViewCluster(info, SlotsMode::kLeader, s.by_tls);
  const bool has_leader = info.leader != raft::kNoNode;
  const NodeView* master = view.Find(has_leader ? info.leader : view.leader);
  out->Field("sentinel_masters", master != nullptr ? 1 : 0);
  out->Zeros({"sentinel_tilt", "sentinel_running_scripts", "sentinel_scripts_queue_length"});
  if (master == nullptr) return;
  out->Line(fmt::format("master0:name={},status={},address={}:{},slaves={},sentinels={}",
                        s.server.config().settings()->sentinel_master_name,
                        has_leader ? "ok" : "odown", master->host, master->port,
                        view.nodes.size() - 1, view.nodes.size()));
}

void DiagnosisSection(const Source& s, Text* out) {
  for (const std::string& line : DiagnosisLines(s.server)) out->Line(line);
}

struct Section {
  std::string_view name;
  std::string_view title;
  bool in_default;
  void (*write)(const Source&, Text*);
  bool in_all = true;
};
// In Redis's order.
constexpr Section kSections[] = {
    {"server", "Server", true, ServerSection},
    {"clients", "Clients", true, ClientsSection},
    {"memory", "Memory", true, MemorySection},
    {"persistence", "Persistence", true, PersistenceSection},
    {"stats", "Stats", true, StatsSection},
    {"replication", "Replication", true, ReplicationSection},
    {"raft", "Raft", true, RaftSection},
    {"scripts", "Scripts", false, ScriptsSection},
    {"cpu", "CPU", true, CpuSection},
    {"modules", "Modules", true, ModulesSection},
    {"commandstats", "Commandstats", false, CommandStatsSection},
    {"errorstats", "Errorstats", true, ErrorStatsSection},
    {"latencystats", "Latencystats", false, LatencyStatsSection},
    {"cluster", "Cluster", true, ClusterSection},
    {"shards", "Shards", false, ShardsSection},
    {"keyspace", "Keyspace", true, KeyspaceSection},
    {"diagnosis", "Diagnosis", false, DiagnosisSection, false},
};

constexpr Section kSentinelSections[] = {
    {"server", "Server", true, ServerSection},       {"clients", "Clients", true, ClientsSection},
    {"stats", "Stats", true, StatsSection},          {"cpu", "CPU", true, CpuSection},
    {"sentinel", "Sentinel", true, SentinelSection},
};

bool Wanted(const Section& section, std::span<const std::string_view> names) {
  if (names.empty()) return section.in_default;
  return std::any_of(names.begin(), names.end(), [&section](std::string_view name) {
    if (EqualsIgnoreCase(name, "all") || EqualsIgnoreCase(name, "everything"))
      return section.in_all;
    if (EqualsIgnoreCase(name, "default")) return section.in_default;
    return EqualsIgnoreCase(name, section.name);
  });
}

}  // namespace

uint64_t DatasetBytes(const MemoryInfo& memory, const engine::EngineStats& engine) {
  return std::min(memory.allocated_bytes, engine.memtable_bytes + engine.block_cache_bytes +
                                              engine.record_cache_bytes + engine.page_cache_bytes);
}

std::string InfoText(Server& server, std::span<const std::string_view> sections, bool by_tls,
                     bool by_sentinel_port) {
  Source source{server,         server.replica().Info(),
                server.Stats(), ReadMemoryInfo(server.replica().EngineStats().record_cache_bytes),
                by_tls,         by_sentinel_port};
  using Sections = std::span<const Section>;
  Text text;
  for (const Section& section : by_sentinel_port ? Sections(kSentinelSections) : kSections) {
    if (!Wanted(section, sections)) continue;
    if (!text.text().empty()) text.Line("");
    text.Line(fmt::format("# {}", section.title));
    section.write(source, &text);
  }
  return text.text();
}

std::string_view AnnouncedRedisVersion(Server& server) {
  const replica::Replica& replica = server.replica();
  const bool is_current = replica.interest().machine_version() >= engine::kCurrentRedis ||
                          replica.Info().machine_version >= engine::kCurrentRedis;
  return is_current ? kRedisVersion : kFirstScriptRedisVersion.text;
}

}  // namespace metastore::server
