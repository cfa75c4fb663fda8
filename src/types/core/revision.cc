#include "types/core/revision.h"

#include <algorithm>
#include <optional>
#include <string>

#include "engine/core/system_keys.h"

namespace metastore::types {
namespace {

std::string KeyOf(int db) { return std::string(engine::kRevisionKey) + static_cast<char>(db); }

}  // namespace

uint64_t DatabaseRevision(const engine::View& view, int db) {
  return engine::ReadRevision(view, KeyOf(db));
}

void ReviseDatabase(engine::Txn& txn, int db) {
  txn.Put(engine::Family::kSystem, KeyOf(db), engine::EncodeRevision(txn.last_revision()));
}

uint64_t RevisionOf(const engine::View& view, int db, std::string_view key) {
  const std::optional<Record> record = Find(view, db, key);
  return record ? std::max(WrittenRevision(record->header()), DatabaseRevision(view, db)) : 0;
}

}  // namespace metastore::types
