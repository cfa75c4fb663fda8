// The commands that the Sentinel port refuses: those that read, write or reveal data.
#pragma once

#include "commands/core/errors.h"
#include "server/node/server.h"

namespace metastore::server {

inline Status CheckOnSentinelPort(const Command& command) {
  const commands::Handler& handler = command.spec->handler;
  if (handler.read == nullptr && handler.write == nullptr &&
      !command.spec->Has(commands::Trait::kReachesData)) {
    return Status::Ok();
  }
  return commands::errors::Custom("ERR '" + command.full_name +
                                  "' is not available on the Sentinel port; connect to the address "
                                  "that SENTINEL GET-MASTER-ADDR-BY-NAME returns");
}

}  // namespace metastore::server
