// The options that distinguish local from remote clients: protected-mode and enable-debug-command.
#pragma once

#include <string_view>

namespace metastore::server {

class Server;
class Session;

inline constexpr std::string_view kProtectedModeError =
    "DENIED protected mode accepts only local clients while the default user has no password; "
    "connect through loopback and set a password, or set protected-mode to no";
inline constexpr std::string_view kDebugDisabledError =
    "ERR DEBUG command not allowed. Restart the node with enable-debug-command yes, or with "
    "enable-debug-command local and connect through loopback";

// `address` is numeric: ip:port or [ip]:port.
bool IsLoopbackClient(std::string_view address);
bool IsLocal(const Session& session);

bool RefusesRemoteClients(Server& server);
// Other shards are exempt from protected mode, so a refusal waits for the client's first command.
bool AdmitsShards(Server& server);
bool MayDebug(Server& server, const Session& session);

}  // namespace metastore::server
