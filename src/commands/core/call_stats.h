// How often scripts have called one command, for INFO commandstats.
#pragma once

#include <cstdint>

namespace metastore::commands {

struct CommandSpec;

struct CallStats {
  const CommandSpec* spec = nullptr;
  const CommandSpec* container = nullptr;  // set for a subcommand
  uint64_t calls = 0;
  uint64_t ns = 0;
  uint64_t failed = 0;
  uint64_t rejected = 0;  // not included in `calls`
};

}  // namespace metastore::commands
