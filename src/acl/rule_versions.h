// ACL rules are replicated, so a rule may name only what every member of the cluster knows.
#pragma once

#include <cstdint>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::commands {

// The newest state-machine version among the commands and categories that an argument of ACL
// SETUSER names. It may be a rule, a selector, or a part of a selector.
uint8_t MachineVersionOfRule(std::string_view rule, CommandFinder find);

}  // namespace metastore::commands
