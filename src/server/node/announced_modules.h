// The modules that HELLO, INFO and MODULE LIST report, by which libraries choose their commands.
#pragma once

#include "commands/core/module.h"
#include "resp/writer.h"

namespace metastore::server {

// That of the modules in Redis 8.8.0.
inline constexpr int kModuleVersion = 80800;

void WriteModules(resp::Writer& reply);

}  // namespace metastore::server
