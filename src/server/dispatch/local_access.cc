#include "server/dispatch/local_access.h"

#include "config/config.h"
#include "machine/shards/published.h"
#include "server/node/server.h"
#include "server/node/shard_forwarding.h"
#include "server/session/session.h"

namespace metastore::server {

bool IsLoopbackClient(std::string_view address) {
  return address.starts_with("127.") || address.starts_with("[::1]:");
}

bool IsLocal(const Session& session) {
  return session.identity.by_unix_socket || IsLoopbackClient(session.identity.peer_address);
}

bool RefusesRemoteClients(Server& server) {
  return server.config().settings()->protected_mode && server.users()->AreOpen();
}

bool AdmitsShards(Server& server) {
  return server.Find<ShardForwarding>() != nullptr &&
         shards::PublishedOf(server.replica().interest()).map() != nullptr;
}

bool MayDebug(Server& server, const Session& session) {
  const std::string mode = server.config().settings()->enable_debug_command;
  return mode == "yes" || (mode == "local" && IsLocal(session));
}

}  // namespace metastore::server
