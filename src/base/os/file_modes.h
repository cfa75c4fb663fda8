// Who may read the files that the process creates. It runs under the umask 077, so a file is
// private whichever code or library creates it. The few files that are meant for other users ask
// here for the umask with which the process was started.
#pragma once

#include <sys/types.h>

#include <string>

namespace metastore::os {

// Call it before the first file or thread is created.
void KeepNewFilesPrivate();
mode_t UsersMask();
// Like open with O_CREAT and the mode 0644 under the user's umask. An existing file keeps its mode.
int OpenForOthers(const std::string& path, int flags);
// Takes all access from the group and from others, if the path belongs to this user and is not a
// sticky directory such as /tmp. A refusal is no error, because some file systems have no modes.
void MakePrivate(const std::string& path);

}  // namespace metastore::os
