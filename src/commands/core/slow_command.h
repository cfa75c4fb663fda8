// A command that took long, as SLOWLOG shows it.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "commands/core/context.h"

namespace metastore::commands {

struct SlowCommand {
  SlowCommand(int64_t ns, Args args);

  int64_t ns;               // that it ran, without waiting for the disk, the cluster or its turn
  int64_t reply_bytes = 0;  // set for a command that ran in the log
  std::vector<std::string>
      args;  // the first ones and their beginnings, with Redis's notes of the rest
};

}  // namespace metastore::commands
