// Which commands check permissions while they run, because admission cannot tell from their
// arguments what they will access. Their contexts, and their items in the log, carry the user.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::commands {

inline bool NeedsUser(const CommandSpec& spec) {
  return (spec.categories & kAclScripting) != 0 || spec.Has(Trait::kReadsByIndex);
}

}  // namespace metastore::commands
