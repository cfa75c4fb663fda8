// The sections of INFO about replication.
#include <algorithm>

#include "config/config.h"
#include "server/dispatch/local_reads.h"
#include "server/node/announced_role.h"
#include "server/node/topology.h"
#include "server/report/sections.h"

namespace metastore::server {
namespace {

void SyncFields(const replica::ReplicaInfo& info, Report* out) {
  const auto snapshot = std::find_if(info.snapshots.begin(), info.snapshots.end(),
                                     [](const auto& one) { return one.is_incoming(); });
  out->Field("master_sync_in_progress", snapshot != info.snapshots.end() ? 1 : 0);
  if (snapshot == info.snapshots.end()) return;
  out->Field("master_sync_total_bytes", snapshot->total_bytes);
  out->Field("master_sync_read_bytes", snapshot->done_bytes);
  out->Difference("master_sync_left_bytes", snapshot->total_bytes, snapshot->done_bytes);
  out->Ratio("master_sync_perc", 100 * snapshot->done_bytes, snapshot->total_bytes);
}

}  // namespace

void ReplicationSection(const Source& s, Report* out) {
  const replica::ReplicaInfo& info = s.replica;
  const bool is_master = AnnouncedRoleOf(info, s.server, s.port) == AnnouncedRole::kMaster;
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
    out->Field("slave_priority", info.learner ? 0 : s.server.config().settings()->replica_priority);
    // A node that follows takes writes all the same.
    out->Field("slave_read_only", 0);
    out->Field("replica_announced", 1);
  }
  // As in Redis only replicas that can be reached; not before they have announced their address.
  const std::vector<NodeView> replicas = ConnectedReplicas(info, s.by_tls);
  out->Field("connected_slaves", replicas.size());
  for (size_t i = 0; i < replicas.size(); ++i) {
    const NodeView& node = replicas[i];
    out->Line(fmt::format("slave{}:ip={},port={},state=online,offset={},lag={}", i, node.host,
                          node.port, node.match_index,
                          std::max<int64_t>(0, node.last_contact_ms) / 1000));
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

void RaftSection(const Source& s, Report* out) {
  const replica::ReplicaInfo& info = s.replica;
  out->Field("raft_role", raft::RoleName(info.role));
  out->Field("raft_id", info.id).Gauge("This node's id.", "raft_node_id");
  out->Field("raft_leader", info.leader)
      .Gauge("The leader that this node knows; 0: none.", "raft_leader_id");
  out->Field("raft_term", info.term).Gauge("Current term.");
  if (!s.server.cluster_id.empty()) out->Field("raft_cluster_id", s.server.cluster_id);
  out->Field("raft_commit_index", info.commit_index)
      .Gauge("Highest committed index known.")
      .Show("summary", "Commit index");
  out->Field("raft_applied_index", info.applied_index)
      .Gauge("Highest applied index.")
      .Show("summary", "Applied index");
  const std::optional<int64_t> staleness_ms = StalenessMs(s.server);
  out->Field("raft_staleness_ms", staleness_ms.value_or(-1))
      .WithTotal(staleness_ms ? static_cast<double>(*staleness_ms) / 1e3 : -1.0)
      .Gauge("Upper bound on the staleness of local reads; -1: unknown.", "raft_staleness_seconds");
  out->Field("raft_log_first", info.log_first)
      .Gauge("First index of the log.", "raft_log_first_index");
  out->Field("raft_log_last", info.log_last).Gauge("Last index of the log.", "raft_log_last_index");
  out->Field("raft_log_syncs", info.log_syncs)
      .Counter("fsyncs of the log.", "raft_log_syncs_total");
  out->Field("raft_log_bytes_written", info.log_bytes_written)
      .Counter("Bytes written to the log.", "raft_log_written_bytes_total");
  out->Field("raft_pending_batches", info.pending_batches).Gauge("Batches not yet answered.");
  out->Field("raft_pending_bytes", info.pending_bytes).Gauge("Bytes of batches not yet answered.");
  out->Field("raft_snapshots_sent", info.snapshots_sent)
      .Counter("Snapshots sent.", "raft_snapshots_sent_total");
  out->Field("raft_snapshots_installed", info.snapshots_installed)
      .Counter("Snapshots installed.", "raft_snapshots_installed_total");
  out->Field("raft_snapshots_failed", info.snapshots_failed)
      .Counter("Outgoing snapshots that failed or were cancelled.", "raft_snapshots_failed_total");
  out->Field("raft_proposals_failed", info.proposals_not_applied + info.proposals_unknown);
  out->Field("raft_leader_changes", info.leader_changes)
      .Counter("Changes of leader seen.", "raft_leader_changes_total");
  out->Field("raft_absences", info.absences)
      .Counter("Times this node dropped waiting writes after being away.", "raft_absences_total");
  out->Field("raft_state_machine_version", info.machine_version)
      .Gauge("Newest version that all members support and allow.");
  out->Field("raft_version_held", int{info.version_is_held})
      .Gauge("1 while hold-version keeps the cluster at an older state-machine version.");
  out->Field("raft_state_compared_index", info.state_compared_index);
  out->Field("raft_state_differs", info.state_differs)
      .Gauge("Peers whose state differed when last compared.");
  out->Field("raft_clocks_differ", info.clocks_differ)
      .Gauge("Peers whose clock is more than a second from this one's.");
  out->Field("raft_expiry_offset_ms", info.expiry_offset_ms);
  out->Field("raft_command_memory", info.command_memory_bytes);
  out->Field("raft_alarms", info.alarms.size())
      .Gauge("Conditions that need an operator; INFO raft describes them.");
  for (const replica::Alarm& alarm : info.alarms) {
    out->Line(fmt::format("raft_alarm_{}:{}", alarm.name, alarm.message));
  }
  out->Field("raft_peers", info.peers.size());
  for (const replica::PeerInfo& peer : info.peers) {
    // In the order of StateHealth.
    constexpr std::string_view kHealths[] = {"sound", "damaged", "missing"};
    out->Line(fmt::format(
        "raft_peer{}:address={},state={},match={},last_contact_ms={},learner={},state_health={}",
        peer.id, peer.address, peer.state, peer.match_index, peer.last_contact_ms,
        peer.learner ? 1 : 0, kHealths[static_cast<size_t>(peer.state_health)]));
  }
}

void SentinelSection(const Source& s, Report* out) {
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

}  // namespace metastore::server
