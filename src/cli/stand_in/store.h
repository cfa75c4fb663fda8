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

// In `dir`, named after the port or socket, and any dbfilename. It may add a warning.
Result<Store> FindLastingStore(server::Loaded* loaded);
// For a node under its own name. Fails if it would start empty, although a stand-in has kept data
// under the same configuration.
Status CheckNoStoreIsOverlooked(const server::Loaded& loaded, const std::string& data_dir);
// In TMPDIR, and locked until the process ends. It first removes the temporary stores of processes
// that were killed.
Result<Store> ClaimTemporaryStore();

}  // namespace metastore::stand_in
