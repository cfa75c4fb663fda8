// A new node never starts empty beside the files of Redis: it loads them, or refuses to start. The
// files are only read, and a node whose log has an entry no longer looks at them.
#pragma once

#include "base/status.h"
#include "cli/own_address.h"
#include "config/config.h"
#include "engine/engine.h"
#include "wal/log_store.h"

namespace metastore::migration {

// Each member could have other files, so only a single node loads them.
Status RefuseRedisFilesWithPeers(const server::Config& config);

// Loads what Redis would load under this configuration. It fails if `wait` is interrupted.
Status LoadRedisFiles(const server::Config& config, engine::Engine* engine, engine::LogStore* log,
                      StartupWait* wait);

}  // namespace metastore::migration
