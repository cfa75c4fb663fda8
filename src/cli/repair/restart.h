// Restarts the server within its process, so that a repair needs no supervisor.
#pragma once

namespace metastore {

// Hides the secrets in `argv` and makes new files private, and keeps the arguments and the umask
// for a restart. Call it in main, after the arguments have been copied.
void PrepareRestart(char** argv);

// Whether RestartProcess has started this run, and no operator.
bool HasRestartedItself();

// Runs the same binary again with the same arguments and process ID. As after a crash, nothing is
// flushed, and all connections close. Any thread.
[[noreturn]] void RestartProcess();

}  // namespace metastore
