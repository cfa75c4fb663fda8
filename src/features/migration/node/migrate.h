// MIGRATE. Apply cannot wait for another server, so the keys are not locked: they are read from a
// snapshot, restored on the target, and then deleted only if they have not changed.
#pragma once

#include <string>
#include <vector>

#include "features/migration/node/sources.h"

namespace metastore::migration {

// How often a key that keeps changing is sent.
inline constexpr int kMaxMigrateAttempts = 8;

struct KeyMigration {
  std::string host;
  uint16_t port = 0;
  std::string user;
  std::string password;
  int64_t timeout_ms = 0;
  int db = 0;
  int64_t target_db = 0;
  bool copy = false;
  bool replace = false;
  std::vector<std::string> keys;
};

// Blocks. Returns "OK" or "NOKEY", or a status whose message is the error line.
Result<std::string> MigrateKeys(const ImportNode& node, const KeyMigration& migration);

}  // namespace metastore::migration
