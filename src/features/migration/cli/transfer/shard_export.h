// Joins snapshots of all shards into one RDB file. They are requested together, but are not of the
// same instant, so a slot that is moving can be in two of them or in none. Each slot is therefore
// taken from the first snapshot that covers it, and all are requested again if one is missing.
#pragma once

#include <string>

#include "client/client.h"
#include "rdb/file_writer.h"

namespace metastore::migration {

// `node` is asked for the shard map. The keys of all shards but one wait in `temp_dir`, because a
// node disconnects a client that does not read.
Status WriteAllShards(client::Client* node, const rdb::FileOptions& options,
                      const std::string& temp_dir, const rdb::Sink& sink);

// Prints that it is left out, unless `key` is empty.
void WarnOfChangeStream(const std::string& key);

}  // namespace metastore::migration
