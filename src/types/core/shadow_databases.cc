#include "types/core/shadow_databases.h"

#include <algorithm>
#include <string>
#include <vector>

#include "engine/core/uncharged.h"
#include "types/core/database_change.h"
#include "types/core/keyspace_rows.h"
#include "types/core/logical_size.h"
#include "types/core/revision.h"
#include "types/core/watch.h"

namespace metastore::types {

using engine::Family;
using engine::kDatabases;

std::optional<engine::DatabaseMap> ShadowDatabases(const engine::View& view) {
  if (view.machine_version() < engine::kWayBack) return std::nullopt;
  const engine::UnpaidWork unpaid(view);
  std::string prefixes;
  if (!view.Get(Family::kSystem, kShadowsKey, &prefixes)) return std::nullopt;
  engine::DatabaseMap map = view.databases();
  CHECK_EQ(prefixes.size(), map.prefix.size());
  std::ranges::copy(prefixes, map.prefix.begin());
  return map;
}

bool CreateShadowDatabases(engine::Txn& txn) {
  const std::vector<uint8_t> unused = UnusedPrefixes(txn);
  // Publishing flushes each database, which takes a prefix too. A census would miss the shadows.
  if (unused.size() < size_t{2} * kDatabases || Census::Load(txn)) return false;
  txn.Put(Family::kSystem, kShadowsKey, std::string(unused.begin(), unused.begin() + kDatabases));
  return true;
}

void DropShadowDatabases(engine::Txn& txn) {
  const std::optional<engine::DatabaseMap> shadows = ShadowDatabases(txn);
  if (!shadows) return;
  for (const uint8_t prefix : shadows->prefix) {
    if (txn.Counts(prefix).keys > 0) RetirePrefix(txn, prefix);
  }
  txn.Delete(Family::kSystem, kShadowsKey);
}

void PublishShadowDatabases(engine::Txn& txn) {
  const std::optional<engine::DatabaseMap> shadows = ShadowDatabases(txn);
  if (!shadows) return;
  for (int db = 0; db < kDatabases; ++db) {
    FlushDatabase(txn, db);
    if (txn.Counts(shadows->prefix[db]).keys == 0) continue;
    DatabaseChange change(txn, db == 0);
    NoteSwap(txn, db);
    engine::DatabaseMap map = txn.databases();
    map.prefix[db] = shadows->prefix[db];
    txn.SetDatabases(map);
    txn.NewRevision();
    ReviseDatabase(txn, db);
    txn.observers().Notify(&engine::KeyObserver::OnSwap, db, db);
    change.Finish();
    txn.events().TouchDatabase(db);
  }
  txn.Delete(Family::kSystem, kShadowsKey);
}

}  // namespace metastore::types
