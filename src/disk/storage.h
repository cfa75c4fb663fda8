// The storage beneath a node's data directory: whether it works, and whether the path still leads
// to it. Any thread. Tools call no Pin, so for them the storage always works and never moves.
//
// A failed read does not show whether one sector is bad or the whole device is away, as network
// storage can be for a while. A new file does: if it cannot be synced and read back either, the
// storage is *unavailable*, and nothing can be concluded about any file until it returns.
#pragma once

#include <string>
#include <string_view>

namespace metastore::engine::storage {

// Ties this process to the data directory that the path names now, and to its `db` and `raft` if
// they are elsewhere. Any other part that is missing is mere damage. Main thread.
void Pin(const std::string& directory);
// Exits with kExitBadDisk if a pinned path names another directory, or none. A supervisor must not
// restart the node, because it would begin a second history in an empty mount point.
void ExitIfMoved();

// Tries a new file on each volume, which takes a sync.
bool IsUnavailable();
// The same, but it first reads an old file of each, and tries nothing more if that works.
bool SeemsUnavailable();
// Blocks while IsUnavailable, and returns whether it had to. A request to stop ends the process.
bool AwaitIfUnavailable();
// Whether a thread is blocked there. It does not touch the disk.
bool IsAwaited();
// The node has taken its stop signal.
void StopWaiting();

// Whether a failure rests on EIO, on an error of a network volume or on a shortage in the kernel,
// and so may not recur. RocksDB reports the error only as text.
bool MayPass(std::string_view failure);

// Runs `fails` until it returns false, or has failed again after the storage was seen to work.
template <class Attempt>
void RetryAfterOutage(const Attempt& fails) {
  for (bool may_retry = true; fails() && may_retry;) may_retry = AwaitIfUnavailable();
}

}  // namespace metastore::engine::storage
