// Finds the persistence files of Redis or Valkey.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace metastore::migration {

// The files to read for an RDB file, an AOF, a manifest or an appendonlydir, in order.
Result<std::vector<std::string>> InputFilesOf(const std::string& path);

// The paths in `directory` that can be imported. AOFs come first, because they are usually newer.
std::vector<std::string> FindRedisFiles(const std::string& directory);

}  // namespace metastore::migration
