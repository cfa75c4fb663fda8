#include "server/report/probe_alarms.h"

#include "disk/damage.h"
#include "disk/storage.h"
#include "engine/core/cluster_settings.h"
#include "machine/shards/published.h"
#include "server/node/server.h"
#include "types/core/keyspace.h"

namespace metastore::server {

namespace {

bool HasKeys(const engine::View& view) {
  const bool has_stream = !engine::ReadClusterSettings(view).change_stream.empty();
  return types::DatabaseCounts(view, 0).keys > (has_stream ? 1 : 0);
}

}  // namespace

replica::ReplicaInfo InfoForProbes(Server& server) {
  replica::ReplicaInfo info = server.replica().Info();
  const auto map = shards::PublishedOf(server.replica().interest()).map();
  if (map != nullptr && map->detached) {
    info.alarms.push_back(
        {"shard_detached",
         "This shard was restored or rolled back, and serves no slots until it has compared them "
         "with the other shards. Run metaStore shard attach, with a shard that kept running as "
         "--url."});
  }
  // An empty group is waiting to be added.
  if (map == nullptr && server.settings()->needs_shard_map &&
      HasKeys(*server.replica().NewView())) {
    info.alarms.push_back({"not_a_shard",
                           "This group has keys but serves none, because it has cluster-slots "
                           "assigned and no shard map. "
                           "If other shards are running, restore a later backup of this one. "
                           "Otherwise set cluster-slots even."});
  }
  if (engine::storage::IsAwaited()) {
    info.alarms.push_back({"storage_unavailable",
                           "The storage is unavailable: no file of the data directory can be "
                           "written and read. The node serves again when its volume is back."});
  }
  const engine::Damage& damage = engine::Damage::OfProcess();
  if (damage.Has(engine::Damage::kState)) {
    info.alarms.push_back(
        {"state_damaged",
         "The state is damaged: " + damage.Finding(engine::Damage::kState) +
             ". The node replaces it when a leader has a good copy and repairs-per-day allows it. "
             "If no member has one, restore a backup with metaStore restore."});
  }
  if (damage.Has(engine::Damage::kLog)) {
    info.alarms.push_back(
        {"log_damaged",
         "The Raft log is damaged: " + damage.Finding(engine::Damage::kLog) +
             ". The node discards that part once it is applied, flushed and "
             "archived. If this lasts, check the quorum, the free space and backup-dir."});
  } else if (damage.Has(engine::Damage::kIdentity)) {
    info.alarms.push_back(
        {"log_damaged", "The node cannot restart until it has written IDENTITY again: " +
                            damage.Finding(engine::Damage::kIdentity)});
  }
  // The discards go on, because a node with a damaged log may be unable to restart.
  if (constexpr int64_t kMaxLogFindings = 2; damage.log_findings() > kMaxLogFindings) {
    info.alarms.push_back({"log_damage_recurs",
                           "The log or the identity has been damaged several times since this "
                           "node started. Check its disk and memory.",
                           /*fails_probes=*/false});
  }
  const int64_t expiry_s = server.certificate_expiry_s();
  if (expiry_s != 0 && expiry_s <= server.clock().WallMs() / 1000) {
    info.alarms.push_back({"certificate_expiry", kCertificateExpired});
  }
  return info;
}

}  // namespace metastore::server
