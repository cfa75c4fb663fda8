// INFO diagnosis: what `metaStore doctor` reads from each node.

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/os/files.h"
#include "base/text/encodings.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/memory_total.h"
#include "config/options.h"
#include "disk/layout.h"
#include "server/node/generated_secrets.h"
#include "server/report/overview.h"
#include "server/report/strain.h"

namespace metastore::server {
namespace {

// "HOST PORT TLS_PORT", or nothing before the member has announced itself.
std::string AnnouncedAddress(const replica::ReplicaInfo& info, raft::NodeId id) {
  const replica::TopologyNode* node = replica::FindNode(info.cluster->topology, id);
  return node == nullptr ? "" : fmt::format("{} {} {}", node->host, node->port, node->tls_port);
}

bool RefusesNowaitReads(const std::string& path) {
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  char byte = 0;
  // EAGAIN only means that the byte is not cached.
  const bool refuses = os::ReadCached(fd, &byte, 1, 0) < 0 && errno != EAGAIN;
  ::close(fd);
  return refuses;
}

}  // namespace

void DiagnosisSection(const Source& s, Report* out) {
  const Overview overview = CollectOverview(s.server);
  const replica::ReplicaInfo& info = overview.replica;
  const auto settings = s.server.config().settings();
  out->Field("node_id", info.id);
  out->Field("learner", info.learner ? 1 : 0);
  out->Field("has_requirepass", int{!settings->requirepass.empty()});
  if (info.version_is_held) out->Field("held_version", info.machine_version);
  for (const MemberOverview& member : overview.members) {
    out->Field(fmt::format("member_{}", member.id), AnnouncedAddress(info, member.id));
  }
  for (const replica::PeerInfo& peer : info.peers) {
    if (peer.round_trip_us)
      out->Field(fmt::format("round_trip_us_{}", peer.id), *peer.round_trip_us);
  }
  const std::vector<std::string>& secrets = settings->cluster_secrets;
  out->Field("peer_listen", settings->peer_listen.empty() ? info.address : settings->peer_listen);
  const GeneratedSecrets* generated = s.server.Find<GeneratedSecrets>();
  const bool admits_strangers = (secrets.empty() || std::ranges::count(secrets, "none") > 0) &&
                                ((generated != nullptr && generated->is_upgrading()) ||
                                 (!settings->protected_mode && s.server.users()->AreOpen()));
  out->Field("peers_need_secret", admits_strangers ? 0 : 1);
  // A flag or a variable would override the rewritten file at the next start.
  const auto& given = s.server.config().loaded().given;
  const auto secret = given.find(FindOption("cluster-secret"));
  const bool from_file = secret == given.end() ? !s.server.config().file().empty() : secret->second;
  out->Field("cluster_secret_from_file", from_file ? 1 : 0);
  out->Field("fsyncs", info.log_sync_latency.count);
  out->Field("fsync_p50_us", static_cast<int64_t>(PercentileUs(info.log_sync_latency.buckets, 50)));
  out->Field("fsync_p99_us", static_cast<int64_t>(PercentileUs(info.log_sync_latency.buckets, 99)));
  out->Field("disk_size_bytes", overview.disk_size_bytes);
  out->Field("disk_free_bytes", overview.disk_free_bytes);
  out->Field("disk_reserve_bytes", settings->disk_reserve_bytes);
  out->Field(
      "lacks_rwf_nowait",
      RefusesNowaitReads(engine::PathOf(settings->data_dir, engine::Part::kIdentity)) ? 1 : 0);
  out->Field("data_bytes", overview.engine().sst_bytes + overview.engine().blob_bytes);
  out->Field("resident_bytes", overview.memory().resident_bytes);
  out->Field("memory_limit_bytes", NodeMemory(*settings));
  const StrainHistory::Recent strain = StrainHistory::OfProcess().Summarize();
  out->Field("recent_lookups", strain.lookups);
  out->Field("bytes_per_lookup", strain.excess_bytes_per_lookup);
  out->Field("least_debt_bytes", strain.least_debt_bytes);
  out->Field("stalled_percent", strain.stalled_percent);
  out->Field("table_bytes", overview.engine().sst_bytes);
  for (const replica::Alarm& alarm : overview.alarms) {
    out->Field("alarm_" + alarm.name, PrintableAscii(alarm.message));
  }
}

}  // namespace metastore::server
