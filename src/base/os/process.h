// What concerns the whole process and differs between systems.
#pragma once

#include <csignal>
#include <cstddef>
#include <cstdint>
#include <ctime>

#include "base/os/platform.h"

namespace metastore::os {

// Leases rest on it, so it ignores the wall clock and also runs while the machine sleeps. On macOS,
// CLOCK_MONOTONIC is computed from the wall clock.
#if METASTORE_LINUX
inline constexpr clockid_t kBootClock = CLOCK_BOOTTIME;
#else
inline constexpr clockid_t kBootClock = CLOCK_MONOTONIC_RAW;
#endif

// Call it first in main.
void StartProcess(char** argv);
// Its path. On Linux this is the running binary even if an upgrade has replaced its file.
const char* OwnProgram();
char** Environment();

// At most 256 bytes, fit for secrets.
bool FillRandom(void* into, size_t bytes);
// Raises the limit to all that the system allows, and returns it.
int64_t RaiseDescriptorLimit();
// All but the standard streams. A signal handler may call it.
void CloseDescriptorsAtExec();

// Takes one of these blocked signals. False: none came in time.
bool AwaitSignal(const sigset_t& signals, int timeout_ms);
void SignalMainThread(int signal);

// What a write to a read-only page may raise, and whether si_code is above 0 only for real faults.
#if METASTORE_LINUX
inline constexpr int kProtectionSignals[] = {SIGSEGV};
#else
inline constexpr int kProtectionSignals[] = {SIGSEGV, SIGBUS};
#endif
inline constexpr bool kKnowsSentSignals = kIsLinux;

}  // namespace metastore::os
