// Store: the data directory of a stand-in. Several Redis servers can share one folder, so each
// stand-in has a directory of its own in it.
#pragma once

#include <string>

#include "base/status.h"
#include "config/loader.h"

namespace metastore::stand_in {

// It is claimed until the process ends.
struct Store {
  std::string path;
  bool is_temporary = false;
};

// In `dir`, named after the port or socket. It may add a warning.
Result<Store> ClaimLastingStore(server::Loaded* loaded);
// In TMPDIR. It first removes the temporary stores of processes that were killed.
Result<Store> ClaimTemporaryStore();

}  // namespace metastore::stand_in
