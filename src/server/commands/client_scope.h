// `client-scope cluster`: the CLIENT subcommands that act on other connections also run on every
// reachable peer, and the replies are merged into one.
//
//   request := (argument:bytes)*        answer := the peer's reply in RESP2
#pragma once

#include <string>
#include <string_view>

#include "server/dispatch/local_context.h"

namespace metastore::server {

// The error of CLIENT KILL ip:port, which another node's success overrides.
inline constexpr std::string_view kNoSuchClientError = "ERR No such client";

// Runs `handler` here and, if the scope is the cluster, the same command on the peers. The handler
// replies with OK, a count or lines of text, and its row has Trait::kReachesPeers. If it `pauses`
// or unpauses, it covers the peers in a transaction too, and a paused node awaits its earlier
// writes.
Status RunInClientScope(commands::LocalHandler handler, bool pauses, LocalContext& ctx,
                        commands::Args args, resp::Writer& reply);

template <commands::LocalHandler kHandler, bool kPauses = false>
Status InClientScope(LocalContext& ctx, commands::Args args, resp::Writer& reply) {
  return RunInClientScope(kHandler, kPauses, ctx, args, reply);
}

// The peer's side. The node that the client is connected to has checked its permissions.
std::string AnswerPeerCall(Server* server, std::string_view request);

}  // namespace metastore::server
