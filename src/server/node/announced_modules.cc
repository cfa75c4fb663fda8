#include "server/node/announced_modules.h"

namespace metastore::server {

void WriteModules(resp::Writer& reply) {
  using namespace std::string_view_literals;
  reply.Array(commands::Modules().size());
  for (const commands::Module& module : commands::Modules()) {
    reply.Map(4);
    for (const std::string_view word : {"name"sv, module.name, "ver"sv}) reply.Bulk(word);
    reply.Integer(kModuleVersion);
    for (const std::string_view word : {"path", "", "args"}) reply.Bulk(word);
    reply.Array(0);
  }
}

}  // namespace metastore::server
