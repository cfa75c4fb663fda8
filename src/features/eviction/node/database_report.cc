#include "features/eviction/node/database_report.h"

#include "engine/core/eviction_policy.h"
#include "features/eviction/limit.h"
#include "server/node/server.h"
#include "types/core/keyspace.h"

namespace metastore::eviction {

void DescribeDatabases(server::Server& server, server::Report* out) {
  if (!out->Begin("databases")) return;
  server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const engine::ClusterSettings settings = engine::ReadClusterSettings(*view);
  const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings.maxmemory_policy);
  if (settings.limited_databases != 0)
    out->metrics.Type("database_limit_bytes", "gauge", "The option maxmemory-databases.");
  std::string near;
  for (int db = 0; db < engine::kDatabases; ++db) {
    const engine::KeyCounts counts = types::DatabaseCounts(*view, db);
    const int64_t limit = LimitBytes(settings, db);
    if (counts.keys == 0 && limit == 0) continue;
    out->Line(fmt::format("database_{}:keys={},expires={},bytes={},limit={}", db, counts.keys,
                          counts.expiring, counts.bytes, limit));
    if (limit == 0) continue;
    out->metrics.Sample("database_limit_bytes", server::Label("db", db), limit);
    // A cache is meant to be full.
    const bool is_cache =
        policy.evicts() && (!policy.only_volatile || counts.expiring > counts.keys / 2);
    if (const int64_t used = UsedBytes(*view, settings, db);
        used > limit - limit / 5 && !is_cache) {
      near += fmt::format("Database {} holds {} of {}. ", db,
                          server::Bytes(static_cast<uint64_t>(used)),
                          server::Bytes(static_cast<uint64_t>(limit)));
    }
  }
  if (near.empty()) return;
  out->alarms.push_back({"database_nearly_full",
                         near + "Delete keys (see metaStore space) or raise maxmemory-databases.",
                         /*fails_probes=*/false});
}

}  // namespace metastore::eviction
