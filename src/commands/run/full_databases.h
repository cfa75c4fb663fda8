// FullDatabases: keeps a script from filling a database that it selects. A script that has begun to
// write is not refused halfway, so it is judged at its end, and then undone as a whole.
#pragma once

#include <cstdint>
#include <utility>
#include <vector>

#include "commands/core/write_rules.h"
#include "types/core/keyspace.h"

namespace metastore::commands {

class FullDatabases {
 public:
  // The script's own database has Redis's rule for maxmemory: only its first write is checked.
  FullDatabases(const engine::Txn& txn, int own_db) : txn_(txn) {
    const uint32_t full = RulesOf(txn).full_databases;
    for (int db = 0; full >> db != 0; ++db) {
      if ((full >> db & 1) != 0 && db != own_db) before_.emplace_back(db, BytesOf(db));
    }
  }

  Status CheckNoneHasGrown() const {
    for (const auto& [db, bytes] : before_) {
      if (BytesOf(db) > bytes)
        return resp::Refusal::Of(RulesOf(txn_).CheckRoom(db)).ToStatus(Code::kLimit);
    }
    return Status::Ok();
  }

 private:
  int64_t BytesOf(int db) const { return types::DatabaseCounts(txn_, db).bytes; }

  const engine::Txn& txn_;
  std::vector<std::pair<int, int64_t>> before_;
};

}  // namespace metastore::commands
