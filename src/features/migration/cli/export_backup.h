// `metaStore export --from`: unpacks a backup, with all its shards, and writes it as an RDB file.
#pragma once

#include <string>

#include "features/backup/cli/restore.h"
#include "rdb/file_writer.h"

namespace metastore::migration {

// Each slot comes from the shard that `metaStore shard attach` would give it to. `temp_dir` holds
// all shards at once.
Status ExportBackup(backup::RestoreSource source, const rdb::FileOptions& options,
                    const std::string& path, const std::string& temp_dir);

}  // namespace metastore::migration
