// `metaStore import`. It reads and validates all of the input before it sends anything, because an
// RDB file's checksum is at its end.
#pragma once

#include <optional>
#include <string>

#include "base/status.h"
#include "client/endpoint.h"
#include "commands/core/command_spec.h"
#include "commands/core/rule_set.h"
#include "features/migration/cli/transfer/key_filter.h"
#include "rdb/chunk.h"

namespace metastore::migration {

struct ImportOptions {
  std::string path;  // "-": standard input
  client::Endpoint endpoint;
  std::string temp_dir;
  commands::CommandFinder find_command = nullptr;
  KeyFilter filter;
  bool prune = false;  // deletes the keys that the filter chooses and the input lacks
  bool dry_run = false;
  bool replace = false;
  bool keep_existing = false;  // existing keys are not an error
  bool skip_unsupported = false;
  bool allow_truncated = false;
  bool allow_cut_short = false;  // only what aof-load-truncated allows in Redis
  bool drop_unreadable_tail = false;
  bool skip_failed_commands = false;
  bool ignore_checksum = false;
  bool refuses_one_shard = false;  // the export of one of several
  bool refuses_databases = false;  // other than 0; only for ReadAsChunks
  // For the commands of an AOF. By default, those of the server that its base file names.
  std::optional<commands::RuleSet> rules;
};

// Prints a summary to standard output.
Status ImportFiles(const ImportOptions& options);

// Validates the input in the same way, and passes on the chunks instead of sending them.
Status ReadAsChunks(const ImportOptions& options, const rdb::ChunkBuilder::Emit& emit);

}  // namespace metastore::migration
