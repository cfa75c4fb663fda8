#include "server/node/announced_modules.h"

#include "server/node/server.h"

namespace metastore::server {

std::span<const commands::Module> AnnouncedModules(Server& server) {
  const replica::Replica& replica = server.replica();
  const bool are_supported = replica.interest().machine_version() >= engine::kBoundedWork ||
                             replica.Info().machine_version >= engine::kBoundedWork;
  return are_supported ? commands::Modules() : std::span<const commands::Module>();
}

void WriteModules(std::span<const commands::Module> modules, resp::Writer& reply) {
  using namespace std::string_view_literals;
  reply.Array(modules.size());
  for (const commands::Module& module : modules) {
    reply.Map(4);
    for (const std::string_view word : {"name"sv, module.name, "ver"sv}) reply.Bulk(word);
    reply.Integer(kModuleVersion);
    for (const std::string_view word : {"path", "", "args"}) reply.Bulk(word);
    reply.Array(0);
  }
}

}  // namespace metastore::server
