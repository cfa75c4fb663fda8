// The volumes of a data directory, whose `db` and `raft` may be elsewhere (layout.h).
#pragma once

#include <string>

#include "base/status.h"
#include "disk/layout.h"

namespace metastore::engine {

// A path on the volume that holds kState or kLog, even if the part does not exist yet.
std::string VolumeOf(const std::string& directory, Part part);
// A path on the one with the least free space.
std::string FullestVolume(const std::string& directory);

// Refuses a layout that cannot work, and a part whose volume is not mounted. That would pass for a
// lost part and be rebuilt on the wrong volume, or old files below the mount point would be used.
Status CheckVolumes(const std::string& directory);
// Notes for CheckVolumes which parts have a volume of their own.
Status RecordVolumes(const std::string& directory);
// Whether a part has got one since then.
bool HasNewVolume(const std::string& directory);

}  // namespace metastore::engine
