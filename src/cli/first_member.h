// Whether a node that matches no entry of `cluster` is member 1, which is the default ID. Behind
// NAT or a port mapping its name and addresses say nothing, so it tests where member 1's URL leads.
#pragma once

#include "base/status.h"
#include "cli/own_address.h"
#include "config/settings.h"
#include "net/peer/join.h"

namespace metastore {

// Listens on peer-listen until a connection that was meant for member 1 arrives, from this node or
// from a peer. Fails if another node answers at that URL. The result is meaningless if `wait` is
// interrupted.
Status ConfirmFirstMember(const server::Settings& settings, const net::JoinCredentials& credentials,
                          StartupWait* wait);

}  // namespace metastore
