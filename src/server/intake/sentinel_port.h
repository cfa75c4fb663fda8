// The commands that the Sentinel port refuses: those that read, write or reveal data.
#pragma once

#include <algorithm>
#include <array>
#include <string_view>

#include "commands/core/errors.h"
#include "server/node/server.h"

namespace metastore::server {

// These reach data although their handlers are local.
inline constexpr std::array<std::string_view, 4> kLocalDataCommands = {"migrate", "monitor",
                                                                       "replicaof", "slaveof"};

inline Status CheckOnSentinelPort(const Command& command) {
  const commands::Handler& handler = command.spec->handler;
  if (handler.read == nullptr && handler.write == nullptr &&
      std::count(kLocalDataCommands.begin(), kLocalDataCommands.end(), command.full_name) == 0) {
    return Status::Ok();
  }
  return commands::errors::Custom("ERR '" + command.full_name +
                                  "' is not available on the Sentinel port; connect to the address "
                                  "that SENTINEL GET-MASTER-ADDR-BY-NAME returns");
}

}  // namespace metastore::server
