// Every exception that can unwind a command's handler. Any read, write, charge or reply may throw
// one, so a handler keeps its resources in destructors and its replicated state in the Txn. None
// crosses Lua: commands/scripting.cc catches it at redis.call and stops the script.
#pragma once

#include "base/status.h"

namespace metastore::unwind {

// A charge exceeds the MemoryBudget. RunCommand catches it, rolls the command back
// and replies OOM.
struct MemoryExceeded {};

// A limit of one feature, such as the depth of a JSON document or the steps of a query. That
// feature catches it and returns the error. Only its own save points are rolled back.
struct LimitReached {
  Status error = Status::Ok();
};

// A write must have no effect: its indexes take too many steps, its script was aborted, or a trial
// tries to change something. RunCommand catches it. The whole command
// is rolled back, and from state machine 12 the transaction around it too.
struct CommandStopped {
  Status error;
};

// A verdict aborts a long command or transaction. ScriptGate throws it from a poll and catches it
// in Run, after the whole command or transaction was rolled back.
struct RunAborted {
  Status error;
};

// A poll inside a script or a read finds that its watcher wants it to end. Whoever started that
// script or read catches it and asks the watcher for the error. A script's writes are rolled back.
struct Interrupted {};

// The result is not needed any more: no verdict will come because the node stops or installs a
// snapshot, or a dry run has reached its limits. ApplyRole or the DryRunner catches it, and all
// that the Txn holds is discarded.
struct Abandoned {};

// A reply's sink wants no more, because the reply is too large or its client has gone. RunCommand
// catches it. Only reads have sinks, so nothing is rolled back.
struct ReplyLeft {};

// A View would wait for the disk under NoDiskWait. FromMemory catches it, and the read starts again
// on another thread. The View stays usable, but its iterators do not.
struct WouldWait {};

// A dry run needs data that is not loaded, or fails a CHECK for that reason. UnlessMissed or the
// dry run catches it. Nothing is rolled back, because a dry run's Txn is thrown away.
struct DataMissing {};

}  // namespace metastore::unwind
