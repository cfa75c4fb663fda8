#include "features/eviction/node/database_report.h"

#include <fmt/format.h>

#include "engine/core/eviction_policy.h"
#include "features/eviction/limit.h"
#include "server/node/server.h"
#include "types/core/keyspace.h"

namespace metastore::eviction {
namespace {

server::Cell Size(int64_t used, int64_t limit) {
  if (limit == 0) return {server::Bytes(static_cast<uint64_t>(used))};
  return server::Usage(static_cast<uint64_t>(used), static_cast<uint64_t>(limit));
}

// As apply decides it (limit.h).
bool RefusesData(const engine::View& view, const engine::ClusterSettings& settings, int db) {
  const int64_t limit = LimitBytes(settings, db);
  return limit > 0 && UsedBytes(view, settings, db) > limit && !CanEvict(view, settings, db);
}

void AddAlarms(const engine::View& view, const engine::ClusterSettings& settings,
               server::Report* out) {
  const engine::EvictionPolicy policy = engine::EvictionPolicy::Named(settings.maxmemory_policy);
  const std::string refusal = fmt::format(
      "Writes that add data are refused, because maxmemory-policy {} has nothing to evict. ",
      settings.maxmemory_policy);
  const std::string remedy = "Delete keys (see metaStore space) or raise maxmemory";
  if (RefusesData(view, settings, kAllDatabases)) {
    const std::string size = Size(UsedBytes(view, settings), settings.maxmemory_bytes).text;
    out->alarms.push_back(
        {"maxmemory_reached", "The data takes " + size + ". " + refusal + remedy + "."});
  }
  std::string full, near;
  for (int db = 0; db < engine::kDatabases; ++db) {
    const int64_t limit = LimitBytes(settings, db);
    if (limit == 0) continue;
    const engine::KeyCounts counts = types::DatabaseCounts(view, db);
    const int64_t used = UsedBytes(view, settings, db);
    // A cache is meant to be full.
    const bool is_cache =
        policy.evicts() && (!policy.only_volatile || counts.expiring > counts.keys / 2);
    if (used <= limit - limit / 5 || is_cache) continue;
    (RefusesData(view, settings, db) ? full : near) +=
        fmt::format("Database {} holds {}. ", db, Size(used, limit).text);
  }
  if (!full.empty())
    out->alarms.push_back({"database_full", full + refusal + remedy + "-databases."});
  if (!near.empty()) out->alarms.push_back({"database_nearly_full", near + remedy + "-databases."});
}

}  // namespace

void DescribeDatabases(server::Server& server, server::Report* out) {
  if (!out->Begin("databases")) return;
  server.replica().AwaitShown();
  const std::unique_ptr<engine::View> view = server.replica().NewView();
  const engine::ClusterSettings settings = engine::ReadClusterSettings(*view);
  if (settings.limited_databases != 0)
    out->metrics.Type("database_limit_bytes", "gauge", "The option maxmemory-databases.");
  server::Table table = {
      "databases", "Space by database", {"Database", "Keys", "With TTL", "Size"}};
  for (int db = 0; db < engine::kDatabases; ++db) {
    const engine::KeyCounts counts = types::DatabaseCounts(*view, db);
    const int64_t limit = LimitBytes(settings, db);
    if (counts.keys == 0 && limit == 0) continue;
    out->Line(fmt::format("database_{}:keys={},expires={},bytes={},limit={}", db, counts.keys,
                          counts.expiring, counts.bytes, limit));
    if (limit != 0) out->metrics.Sample("database_limit_bytes", server::Label("db", db), limit);
    table.rows.push_back({{std::to_string(db)},
                          {server::Count(static_cast<uint64_t>(counts.keys))},
                          {server::Count(static_cast<uint64_t>(counts.expiring))},
                          Size(counts.bytes, limit)});
  }
  out->tables.push_back(std::move(table));
  AddAlarms(*view, settings, out);
}

}  // namespace metastore::eviction
