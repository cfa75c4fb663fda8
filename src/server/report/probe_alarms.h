// The alarms that fail the health checks. They need no disk, so a probe can compute them.
#pragma once

#include "replica/replica.h"

namespace metastore::server {

class Server;  // server/node/server.h

inline constexpr char kCertificateExpired[] =
    "The TLS certificate or its CA has expired. Renew it and run CONFIG SET tls-cert-file.";

// The replica's information, with the node's own alarms of that kind added to the replica's.
replica::ReplicaInfo InfoForProbes(Server& server);

}  // namespace metastore::server
