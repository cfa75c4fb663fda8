// The modules that HELLO, INFO and MODULE LIST report, by which libraries choose their commands.
#pragma once

#include <span>

#include "commands/core/module.h"
#include "resp/writer.h"

namespace metastore::server {

class Server;

// That of the modules in Redis 8.8.0.
inline constexpr int kModuleVersion = 80800;

// None until all members support their commands.
std::span<const commands::Module> AnnouncedModules(Server& server);
void WriteModules(std::span<const commands::Module> modules, resp::Writer& reply);

}  // namespace metastore::server
