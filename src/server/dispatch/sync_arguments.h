// SYNC is a streamed read, and a read's handler cannot see its session. The dispatcher therefore
// appends the session's SyncOptions as an argument, which SYNC's arity keeps clients from sending.
#pragma once

#include <array>
#include <cstring>
#include <string_view>

#include "commands/core/context.h"
#include "server/session/session.h"

namespace metastore::server {

inline std::array<std::string_view, 2> SyncArguments(const SyncOptions& options) {
  return {"SYNC", std::string_view(reinterpret_cast<const char*>(&options), sizeof options)};
}

inline SyncOptions SyncOptionsOf(commands::Args args) {
  SyncOptions options;
  if (args.size() == 2) std::memcpy(&options, args[1].data(), sizeof options);
  return options;
}

}  // namespace metastore::server
