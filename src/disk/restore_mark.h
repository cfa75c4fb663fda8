// The mark RESTORING, whose removal is the commit point of a restore. While it exists,
// the directory and its folders `shard-N` hold no data: nodes and tools refuse them, and the next
// restore discards them. A running restore holds a lock on it.
#pragma once

#include <functional>
#include <string>

#include "base/status.h"

namespace metastore::engine {

// Runs `restore` in a directory that must be empty, absent or left by an interrupted restore.
// After a failure it removes what was written. If that fails too, the mark stays.
Status RestoreUnderMark(const std::string& directory, const std::function<Status()>& restore);
// Fails if the directory is covered by the mark of another process.
Status CheckNotRestoring(const std::string& directory);

}  // namespace metastore::engine
