#include "types/core/revision.h"

#include <algorithm>
#include <optional>
#include <string>

#include "engine/core/system_keys.h"
#include "types/core/revision_floor.h"

namespace metastore::types {
namespace {

constexpr int kAllDatabases = 0xff;

std::string KeyOf(int db) { return std::string(engine::kRevisionKey) + static_cast<char>(db); }

}  // namespace

uint64_t DatabaseRevision(const engine::View& view, int db) {
  return engine::ReadRevision(view, KeyOf(db));
}

void ReviseDatabase(engine::Txn& txn, int db) {
  txn.Put(engine::Family::kSystem, KeyOf(db), engine::EncodeRevision(txn.last_revision()));
}

void ReviseAllKeys(engine::Txn& txn) {
  txn.NewRevision();
  for (int db = 0; db < engine::kDatabases; ++db) ReviseDatabase(txn, db);
  ReviseDatabase(txn, kAllDatabases);
}

uint64_t LastRevisionOfAll(const engine::View& view) {
  const uint64_t revision = DatabaseRevision(view, kAllDatabases);
  return revision == engine::kFirstRevision ? 0 : revision;
}

uint64_t RevisionOf(const engine::View& view, int db, std::string_view key) {
  const std::optional<Record> record = Find(view, db, key);
  if (!record) return 0;
  return RevisionFloor(view, db).RevisionOf(key, record->header());
}

}  // namespace metastore::types
