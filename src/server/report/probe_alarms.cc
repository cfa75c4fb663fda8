#include "server/report/probe_alarms.h"

#include "machine/shards/published.h"
#include "server/node/server.h"

namespace metastore::server {

replica::ReplicaInfo InfoForProbes(Server& server) {
  replica::ReplicaInfo info = server.replica().Info();
  const auto map = shards::PublishedOf(server.replica().interest()).map();
  if (map != nullptr && map->detached) {
    info.alarms.push_back(
        {"shard_detached",
         "This shard was restored or rolled back, and serves no slots until it has compared them "
         "with the other shards. Start all shards and run metaStore shard attach."});
  }
  const int64_t expiry_s = server.certificate_expiry_s();
  if (expiry_s != 0 && expiry_s <= server.clock().WallMs() / 1000) {
    info.alarms.push_back({"certificate_expiry", kCertificateExpired});
  }
  return info;
}

}  // namespace metastore::server
