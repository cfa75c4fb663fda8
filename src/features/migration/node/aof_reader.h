// Parsers for append-only files and their manifest.
//
//   file     := [RDB file] (command | "#" annotation CRLF)*      command: an array of bulk strings
//   manifest := ("file" name "seq" number "type" ("b" | "i" | "h") ... LF)*
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "rdb/input.h"

namespace metastore::migration {

// Reads the next command or annotation; the latter leaves *args empty. kCorruption has the cause,
// and `in.exhausted()` tells a truncated file from a damaged one.
Status ReadAofCommand(rdb::Input& in, std::vector<std::string>* args);

// The names of the base file and the incremental files, in the order of loading.
Result<std::vector<std::string>> ParseAofManifest(std::string_view text);

}  // namespace metastore::migration
