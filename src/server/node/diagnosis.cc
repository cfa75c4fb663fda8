#include "server/node/diagnosis.h"

#include <fmt/core.h>

#include <algorithm>

#include "base/text/encodings.h"
#include "config/config.h"
#include "server/node/overview.h"
#include "server/shards/shard_health.h"

namespace metastore::server {
namespace {

// "HOST PORT TLS_PORT", or nothing before the member has announced itself.
std::string AnnouncedAddress(const replica::ReplicaInfo& info, raft::NodeId id) {
  const replica::TopologyNode* node = replica::FindNode(info.cluster->topology, id);
  return node == nullptr ? "" : fmt::format("{} {} {}", node->host, node->port, node->tls_port);
}

}  // namespace

std::vector<std::string> DiagnosisLines(Server& server) {
  const Overview overview = CollectOverview(server);
  const replica::ReplicaInfo& info = overview.raft;
  const auto settings = server.config().settings();
  std::vector<std::string> lines;
  const auto add = [&lines](const std::string& name, const auto& value) {
    lines.push_back(fmt::format("{}:{}", name, value));
  };
  add("node_id", info.id);
  add("learner", info.learner ? 1 : 0);
  for (const MemberOverview& member : overview.members) {
    add(fmt::format("member_{}", member.id), AnnouncedAddress(info, member.id));
  }
  for (const replica::PeerInfo& peer : info.peers) {
    if (peer.round_trip_us) add(fmt::format("round_trip_us_{}", peer.id), *peer.round_trip_us);
  }
  const std::vector<std::string>& secrets = settings->cluster_secrets;
  add("peer_listen", settings->peer_listen.empty() ? info.address : settings->peer_listen);
  add("peers_need_secret", secrets.empty() || std::ranges::count(secrets, "none") > 0 ? 0 : 1);
  add("fsyncs", info.log_sync_latency.count);
  add("fsync_p50_us", static_cast<int64_t>(PercentileUs(info.log_sync_latency.buckets, 50)));
  add("fsync_p99_us", static_cast<int64_t>(PercentileUs(info.log_sync_latency.buckets, 99)));
  add("disk_size_bytes", overview.disk_size_bytes);
  add("disk_free_bytes", overview.disk_free_bytes);
  add("data_bytes", overview.engine.sst_bytes + overview.engine.blob_bytes);
  add("resident_bytes", overview.memory.resident_bytes);
  add("memory_limit_bytes", MemoryLimit());
  if (overview.backup.scheduled_ms != 0) {
    add("backup_age_s", std::max<int64_t>(0, overview.now_s - overview.backup.scheduled_ms / 1000));
  }
  for (const replica::Alarm& alarm : overview.alarms) {
    add("alarm_" + alarm.name, PrintableAscii(alarm.message));
  }
  const std::vector<std::string> of_shards = ShardDiagnosisLines(*server.replica().NewView());
  lines.insert(lines.end(), of_shards.begin(), of_shards.end());
  return lines;
}

}  // namespace metastore::server
