// IMPORT, which `metaStore import` sends, and the part of Redis's replication protocol that
// downloads one RDB file: REPLCONF and SYNC.
#pragma once

#include <span>

#include "commands/core/command_spec.h"

namespace metastore::server {

std::span<const commands::CommandSpec> TransferCommands();

}  // namespace metastore::server
