// With several shards, users and the options that nodes share belong to shard 0. These functions
// send a client's change there, on any node (sharding/shared/copier.h).
#pragma once

#include <string>

#include "server/commands/tls_options.h"
#include "server/dispatch/local_context.h"

namespace metastore::server {

inline constexpr std::string_view kSharedChangeInMultiError =
    "ERR with several shards, users and shared options cannot change inside MULTI; send the "
    "command outside";

bool HasOtherShards(Server& server);

// `items` are ACL commands from a BatchBuilder. The answer is the reply to the first.
LocalContext::Ask ForwardUserChanges(Server& server, std::string items);
LocalContext::Ask ForwardUserChange(Server& server, commands::Args args);

// For the arguments of CONFIG SET.
bool SetsOptionOfAllShards(Server& server, commands::Args args);
// Nothing changes unless all values are valid and `check` accepts them. `set` gets the options of
// this node alone, once all shards have the others.
Status SetOnAllShards(LocalContext& ctx, commands::Args args, CheckOptions check, SetOptions set);

}  // namespace metastore::server
