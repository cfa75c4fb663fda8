// What a client may do on the Sentinel port. Like Redis's Sentinels, that port can have a password
// of its own, or none. Either one admits only lookups, and logs the client in as no user.
#pragma once

#include <string_view>

#include "base/status.h"
#include "server/node/server.h"
#include "server/session/session.h"

namespace metastore::server {

// Refuses the commands that read, write or reveal data.
Status CheckOnSentinelPort(const Command& command);

// Whether the client may send lookups and receive failover events, whatever its user may do.
bool MayLookUp(Server& server, const Session& session);

// False unless the client is on the Sentinel port and this is sentinel-password.
bool LogInForLookups(Server& server, Session* session, std::string_view password);

}  // namespace metastore::server
