// The sections of INFO about the process, its clients and their commands.
#include <sys/resource.h>
#include <sys/utsname.h>
#include <unistd.h>

#include <algorithm>

#include "base/version.h"
#include "commands/slots/script_slots.h"
#include "config/config.h"
#include "replica/jobs/board.h"
#include "replica/scripts/supervisor.h"
#include "server/node/announced_modules.h"
#include "server/node/announced_role.h"
#include "server/node/disk_readers.h"
#include "server/report/info.h"
#include "server/report/sections.h"

namespace metastore::server {
namespace {

double Seconds(const struct timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

std::string Listener(const Source& s, std::string_view kind, int port) {
  std::string text = fmt::format("name={}", kind);
  for (const std::string& address : s.server.config().settings()->bind) text += ",bind=" + address;
  return text + ",port=" + std::to_string(port);
}

}  // namespace

void ServerSection(const Source& s, Report* out) {
  struct utsname system = {};
  ::uname(&system);
  const int64_t uptime = s.server.uptime_s();
  out->Field("redis_version", kRedisVersion);
  out->Field("redis_git_sha1", "00000000");
  out->Field("redis_git_dirty", 0);
  out->Field("redis_build_id", "0");
  out->Field("redis_mode", AnnouncedMode(*s.server.settings(), s.port));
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
  out->Field("tcp_port", s.port == ClientPort::kSentinel
                             ? s.server.config().settings()->sentinel_port
                             : data_port);
  out->Field("http_port", s.server.http_port.load());
  out->Field("server_time_usec", s.server.clock().WallMs() * 1000);
  out->Field("uptime_in_seconds", uptime)
      .Gauge("Seconds since the start of the process.", "uptime_seconds");
  out->Field("uptime_in_days", uptime / 86400);
  out->Field("config_file", s.server.config().file());
  out->Field("io_threads_active", s.server.loops() > 1 ? 1 : 0);
  out->Field("availability_zone", s.server.config().settings()->availability_zone);
  if (redis_port != 0) out->Field("listener0", Listener(s, "tcp", redis_port));
  const std::string unixsocket = s.server.config().settings()->unixsocket;
  if (!unixsocket.empty()) out->Field("listener1", "name=unix,bind=" + unixsocket);
  if (tls_port != 0) out->Field("listener2", Listener(s, "tls", tls_port));
}

void ClientsSection(const Source& s, Report* out) {
  out->Field("connected_clients", s.server.clients().count())
      .Gauge("RESP clients connected.")
      .Show("summary", "Clients");
  out->Field("cluster_connections",
             std::count_if(s.replica.peers.begin(), s.replica.peers.end(),
                           [](const auto& peer) { return peer.linked_since_ms != 0; }));
  out->Field("maxclients", s.server.settings()->maxclients);
  out->Field("blocked_clients", s.server.blocked_clients.load());
  out->Field("total_blocking_keys", s.stats().blocking_keys);
  out->Field("total_blocking_keys_on_nokey", s.stats().group_blocking_keys);
  out->Field("tracking_clients", s.server.tracking_totals.clients.load());
  if (out->is_whole()) return;
  uint64_t max_input = 0, max_output = 0;
  s.server.clients().VisitAll([&](const Session& client) {
    max_input = std::max(max_input, client.usage.query_capacity.get());
    max_output = std::max(max_output, client.usage.output_memory.get());
  });
  out->Field("client_recent_max_input_buffer", max_input);
  out->Field("client_recent_max_output_buffer", max_output);
  out->Field("clients_in_timeout_table", s.stats().timed_waits);
}

void StatsSection(const Source& s, Report* out) {
  const StatsSnapshot& stats = s.stats();
  out->Field("total_connections_received", stats.connections_received)
      .Counter("Connections accepted.", "connections_received_total");
  out->Field("total_commands_processed", stats.commands_processed)
      .Counter("Commands taken.", "commands_processed_total");
  out->Field("instantaneous_ops_per_sec", stats.commands_per_s).Show("summary", "Commands/s");
  out->Field("total_net_input_bytes", stats.bytes_in)
      .Counter("Bytes received from clients.", "net_input_bytes_total");
  out->Field("total_net_output_bytes", stats.bytes_out)
      .Counter("Bytes sent to clients.", "net_output_bytes_total");
  const auto kilobytes = [](uint64_t bytes) {
    return fmt::format("{:.2f}", static_cast<double>(bytes) / 1024);
  };
  out->Field("instantaneous_input_kbps", kilobytes(stats.bytes_in_per_s));
  out->Field("instantaneous_output_kbps", kilobytes(stats.bytes_out_per_s));
  out->Field("rejected_connections", stats.connections_rejected)
      .Counter("Connections refused at a limit.", "connections_rejected_total");
  out->Field("sync_full", s.server.SinceReset(s.replica, &replica::ReplicaInfo::snapshots_sent));
  out->Field("expired_keys", s.server.SinceReset(s.replica, &replica::ReplicaInfo::expired_keys))
      .WithTotal(s.replica.expired_keys)
      .Counter("Keys deleted because they expired.", "expired_keys_total");
  out->Field("expired_subkeys",
             s.server.SinceReset(s.replica, &replica::ReplicaInfo::expired_fields))
      .WithTotal(s.replica.expired_fields)
      .Counter("Fields of hashes deleted because they expired.", "expired_fields_total");
  const replica::jobs::Board& board = s.server.replica().job_board();
  out->metrics.Type("backlog", "gauge",
                    "Background work that is waiting, in the unit of each job.");
  for (const replica::jobs::Board::Row& row : board.rows) {
    out->Field("backlog_" + std::string(row.job), row.backlog.load())
        .Sample("backlog", "task", row.job);
  }
  out->Field("total_disk_reads", s.server.disk_readers().total())
      .Counter("Reads that left their I/O thread to wait for the disk.", "disk_reads_total");
  out->Field("pending_disk_reads", s.server.disk_readers().pending())
      .Gauge("Reads that are waiting for the disk.", "disk_reads_pending");
  out->Field("writes_throttled_ms", static_cast<uint64_t>(board.throttled_ns / 1'000'000))
      .WithTotal(static_cast<double>(board.throttled_ns) / 1e9)
      .Counter("Time for which writes were held so that background work could catch up.",
               "writes_throttled_seconds_total");
  out->Field("evicted_clients", stats.evicted_clients);
  out->Field("keyspace_hits", stats.keyspace_hits)
      .Counter("Keys that reads found.", "keyspace_hits_total");
  out->Field("keyspace_misses", stats.keyspace_misses)
      .Counter("Keys that reads did not find.", "keyspace_misses_total");
  const Subscriptions& subscriptions = s.server.subscriptions();
  out->Field("pubsub_channels", subscriptions.Count(ChannelKind::kPlain));
  out->Field("pubsub_patterns", subscriptions.Count(ChannelKind::kPattern));
  out->Field("pubsubshard_channels", subscriptions.Count(ChannelKind::kShard));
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
  out->Field("total_error_replies", stats.error_replies)
      .Counter("Replies that are errors.", "error_replies_total");
  for (std::string_view reason : {"auth", "cmd", "key", "channel"}) {
    out->Field("acl_access_denied_" + std::string(reason),
               s.server.acl_log().Refused(reason == "cmd" ? "command" : reason));
  }
  out->Field("acl_access_denied_db", s.server.acl_log().Refused("database"));
  out->Field("client_query_buffer_limit_disconnections", stats.query_limit_disconnections);
  out->Field("client_output_buffer_limit_disconnections", stats.output_limit_disconnections);
  out->Field("total_http_requests", stats.http_requests)
      .Counter("HTTP requests taken.", "http_requests_total");
  out->Field("total_loop_turns", stats.turns)
      .Counter("Iterations of the io event loops.", "loop_turns_total");
  out->Field("total_batches", stats.batches)
      .Counter("Batches of commands handed to the replica.", "batches_total");
}

void ScriptsSection(const Source& s, Report* out) {
  replica::ScriptSupervisor* scripts = s.server.replica().scripts();
  if (scripts == nullptr) return;
  if (const std::optional<replica::RunningScript> running = scripts->Running()) {
    out->Field("running_script", running->name);
    out->Field("running_script_ms", (s.server.clock().BootNs() - running->began_ns) / 1'000'000);
  }
  out->Field("running_read_only_scripts", scripts->reads().size());
  out->Field("aborted_scripts", scripts->log().aborted());
}

void CpuSection(const Source& /*s*/, Report* out) {
  struct rusage self = {}, children = {};
  ::getrusage(RUSAGE_SELF, &self);
  ::getrusage(RUSAGE_CHILDREN, &children);
  out->Field("used_cpu_sys", fmt::format("{:.6f}", Seconds(self.ru_stime)));
  out->Field("used_cpu_user", fmt::format("{:.6f}", Seconds(self.ru_utime)));
  out->Field("used_cpu_sys_children", fmt::format("{:.6f}", Seconds(children.ru_stime)));
  out->Field("used_cpu_user_children", fmt::format("{:.6f}", Seconds(children.ru_utime)));
}

void ModulesSection(const Source&, Report* out) {
  for (const commands::Module& module : commands::Modules()) {
    out->Field("module", fmt::format("name={},ver={},api=1,filters=0,usedby=[],using=[],options=[]",
                                     module.name, kModuleVersion));
  }
}

void CommandStatsSection(const Source& s, Report* out) {
  for (uint32_t i = 0; i < s.stats().commands.size(); ++i) {
    const CommandStats& stats = s.stats().commands[i];
    if (stats.calls == 0 && stats.rejected == 0) continue;
    double per_call =
        stats.calls == 0 ? 0 : static_cast<double>(stats.usec) / static_cast<double>(stats.calls);
    out->Line(fmt::format(
        "cmdstat_{}:calls={},usec={},usec_per_call={:.2f},rejected_calls={},failed_calls={}",
        s.server.commands().at(i).full_name, stats.calls, stats.usec, per_call, stats.rejected,
        stats.failed));
  }
}

void ErrorStatsSection(const Source& s, Report* out) {
  for (const auto& [kind, count] : s.stats().errors) {
    out->Line(fmt::format("errorstat_{}:count={}", kind, count));
  }
}

void LatencyStatsSection(const Source& s, Report* out) {
  for (uint32_t i = 0; i < s.stats().commands.size(); ++i) {
    const LatencyBuckets& times = s.stats().commands[i].times;
    if (PercentileUs(times, 100) == 0) continue;
    out->Line(fmt::format("latency_percentiles_usec_{}:p50={:.3f},p99={:.3f},p99.9={:.3f}",
                          s.server.commands().at(i).full_name, PercentileUs(times, 50),
                          PercentileUs(times, 99), PercentileUs(times, 99.9)));
  }
}

void ClusterSection(const Source& s, Report* out) {
  out->Field("cluster_enabled", s.server.settings()->cluster_enabled ? 1 : 0);
  if (!s.server.settings()->cluster_enabled) return;
  out->Field("cluster_strict_violations",
             s.server.replica().interest().Shared<commands::StrictViolations>().count.load());
  out->Field(
      "cluster_undeclared_slot_scripts",
      s.server.replica().interest().Shared<commands::StrictViolations>().undeclared_slots.load());
}

}  // namespace metastore::server
