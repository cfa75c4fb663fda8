// The commands and categories that Redis 8.8, its modules or Valkey 9.1 have, and this server
// lacks. ACL rules may name them, so that the users of those servers can be copied unchanged.
#pragma once

#include <string_view>

namespace metastore::commands {

// "arset", "module|load" or "@array", in any case.
bool IsForeignName(std::string_view name);

}  // namespace metastore::commands
