// Restarts the server within its process, so that a repair needs no supervisor.
#pragma once

namespace metastore {

// Call it first in main.
void PrepareRestart(char** argv);

// Runs the same binary again with the same arguments and process ID. As after a crash, nothing is
// flushed, and all connections close. Any thread.
[[noreturn]] void RestartProcess();

}  // namespace metastore
