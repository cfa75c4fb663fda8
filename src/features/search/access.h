// Who may use an index. Even a count reveals something about keys, so results are not filtered: a
// user needs access to every key that the index could hold.
#pragma once

#include <cstdint>

#include "base/status.h"
#include "commands/core/command_spec.h"
#include "features/search/definition.h"

namespace metastore::search {

enum class Access : uint8_t { kRead, kReadAndWrite };

// One of the user's selectors must allow both the command and all keys with the definition's
// prefixes. A null user may do everything.
Status CheckAccess(const commands::User* user, const commands::CommandSpec& command,
                   commands::Args args, const Definition& definition, Access access);

}  // namespace metastore::search
