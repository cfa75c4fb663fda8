// Closes an existing data directory to other users. An operator, a package or a release up to 0.8.0
// may have left it open. What layout.h calls foreign keeps its mode, and so does a directory that
// holds something foreign, because another program may need it.
#pragma once

#include <string>

namespace metastore::engine {

// The directory also stays open if clients must pass through it to reach `unix_socket`.
void MakePartsPrivate(const std::string& directory, const std::string& unix_socket = "");

}  // namespace metastore::engine
