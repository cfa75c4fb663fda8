// What the subcommands that read data directories, backups and dumps have in common.
#pragma once

#include <optional>
#include <string>

#include "base/text/operator_text.h"
#include "cli/subcommands/command_line.h"
#include "machine/shards/shard_map.h"

namespace metastore::backup {

inline constexpr char kPointHelp[] =
    "POINT is a log entry (1234), a command in it (1234.5), or a time (2026-01-02T03:04:05Z,\n"
    "2026-01-02T04:04:05.678+01:00, or @1767323045 in Unix seconds).\n";

using cli::Into;
cli::TakeValue Into(std::optional<LogPoint>* point);
cli::TakeValue Into(std::optional<shards::ShardId>* shard);

std::string DefaultTempDirectory();

// Sets up the process for restoring a backup.
void PrepareForReplay();

}  // namespace metastore::backup
