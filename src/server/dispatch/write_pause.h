// Which commands CLIENT PAUSE WRITE holds back. A command can go through the log and still leave
// the data alone: SCRIPT LOAD, and a script or function that is declared no-writes.
#pragma once

#include "commands/core/command_table.h"
#include "replica/replica.h"
#include "server/session/transaction.h"

namespace metastore::server {

bool IsPausedAsWrite(replica::Replica& replica, const Command& command, commands::Args args);
bool IsPausedAsWrite(replica::Replica& replica, const Transaction& transaction);

}  // namespace metastore::server
