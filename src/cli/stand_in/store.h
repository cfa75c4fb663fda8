// Store: the data directory of a stand-in. Several Redis servers can share one folder, so each
// stand-in has a directory of its own in it.
#pragma once

#include <string>

#include "base/status.h"
#include "config/loader.h"

namespace metastore::stand_in {

struct Store {
  std::string path;
  bool is_temporary = false;
};

// In `dir`, named after the port or socket. It may add a warning.
Result<Store> FindLastingStore(server::Loaded* loaded);
// In TMPDIR, and locked until the process ends. It first removes the temporary stores of processes
// that were killed.
Result<Store> ClaimTemporaryStore();

}  // namespace metastore::stand_in
