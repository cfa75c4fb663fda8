// The few file operations whose durability matters: a file's bytes and a directory's names are
// separate things to sync. Errors name the file and the reason.
#pragma once

#include <cerrno>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/os/files.h"
#include "base/status.h"

namespace metastore::engine {

// kNoSpace when the disk or a quota is full, else kIoError: "cannot <what> <path>: <reason>".
Status ErrnoStatus(std::string_view what, const std::string& path, int error);
// The errors that make a file a bad copy: it is missing, or the disk or the file system cannot
// deliver it. Others, such as a permission or a lack of descriptors, say nothing about the file.
inline constexpr int kDamageErrors[] = {ENOENT, EIO,     ENODATA,
                                        EILSEQ, EBADMSG, os::kBadStructureError};
// ErrnoStatus for reading a file that must exist: kCorruption for kDamageErrors.
Status ReadFailure(const std::string& path, int error);

Status CreateDirectories(const std::string& path);  // and parents, durably; existing ones are fine
// The names in a directory, sorted, without "." and "..". kNotFound when it does not exist.
Result<std::vector<std::string>> ListDirectory(const std::string& path);
// Only for a directory that this process has created. Others go through layout.h.
Status RemoveTree(const std::string& path);
Status Rename(const std::string& from, const std::string& to);

Status SyncFile(const std::string& path);
Status SyncDirectory(const std::string& path);

// Opens a file for reading and stores its size. Like ReadAt, it waits out an outage of the storage.
int OpenToRead(const std::string& path, uint64_t* size);

// All of it, from `offset` on. False: errno says why.
bool WriteAt(int fd, uint64_t offset, std::string_view bytes);
// Like pread, but short only at the end of the file. It retries briefly after an error of the disk,
// and for as long as the storage is unavailable (storage.h).
int64_t ReadAt(int fd, uint64_t offset, char* out, size_t size);

// kNotFound when there is none; kCorruption when it is unreadable or longer than max_bytes.
Result<std::string> ReadSmallFile(const std::string& path, size_t max_bytes);
// The same, but of a longer file it returns the first max_bytes.
Result<std::string> ReadFileHead(const std::string& path, size_t max_bytes);
// Replaces the file in one step: after a crash it holds the old bytes or the new ones. An error
// means that nothing changed.
Status WriteFileAtomically(const std::string& path, std::string_view bytes);

}  // namespace metastore::engine
