// restore-from: starts a whole cluster from a backup with the same command on every machine. Only
// member 1 reads the backup, and the others join it, so no two members can restore different
// states.
#pragma once

#include "base/status.h"
#include "cli/own_address.h"
#include "config/settings.h"

namespace metastore {

// For a directory that already belongs to a node. Fails unless this very restore made it, so that
// old data never passes for the restored state.
Status CheckWasRestored(const server::Settings& settings);

// Restores the backup into the data directory as member 1. Stops early if `wait` is interrupted.
Status RestoreFirstMember(const server::Settings& settings, StartupWait* wait);

// Records the restore in the data directory, so that the same command restarts the node. It
// precedes the data, and counts only beside an identity.
Status MarkRestored(const server::Settings& settings);
// Removes that record from a directory without an identity, which is filled in another way.
Status ForgetRestore(const server::Settings& settings);

// Empties a data directory into which a restore was interrupted, so that it begins again.
Status UndoInterruptedRestore(const server::Settings& settings);

}  // namespace metastore
