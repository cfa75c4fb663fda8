// Operations on files that differ between systems. Those that can fail set errno.
#pragma once

#include <sys/stat.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>

#include "base/os/platform.h"

namespace metastore::os {

// The error of a file system that has found its own structures damaged.
#if METASTORE_LINUX
inline constexpr int kBadStructureError = EUCLEAN;
#else
inline constexpr int kBadStructureError = EIO;
#endif

// Both flush the drive's cache too. SyncData may leave out the file's times.
bool Sync(int fd);
bool SyncData(int fd);

// Like pread, but fails with EAGAIN instead of waiting for the disk. It always does on a system
// that cannot tell, and fails with another error on a file system that cannot.
ssize_t ReadCached(int fd, void* into, size_t bytes, uint64_t offset);
// Later reads must be aligned to 4 KB. False: the file keeps its mode.
bool BypassCache(int fd, bool bypasses = true);

// The following are hints. A length of 0 means the whole file.
enum class Advice : uint8_t { kNormal, kRandom, kSequential, kWillNeed, kDropCached };
void Advise(int fd, Advice advice, uint64_t offset = 0, uint64_t bytes = 0);
void ReadAhead(int fd, uint64_t offset, uint64_t bytes);
void StartWriteBack(int fd, uint64_t offset, uint64_t bytes);
// Frees the disk space of a range whose contents are no longer needed.
void PunchHole(int fd, uint64_t offset, uint64_t bytes);

// A new file that has no name, and so disappears when it is closed. Negative on failure.
int OpenNameless(const std::string& directory);
// A descriptor that is good for fstat. Negative on failure.
int OpenHandle(const std::string& path);
// Whether another file system, or another folder of the same one, is mounted at the path.
bool IsMountPoint(const std::string& path);
// Whether the disk under the path is known to write 4 KB at a time.
bool HasLargeSectors(const std::string& path);

int64_t ModifiedNs(const struct stat& file);
// Also counts changes of the owner, the mode and the name.
int64_t ChangedNs(const struct stat& file);

}  // namespace metastore::os
