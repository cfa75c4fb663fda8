// A claim tells a group without a shard map that it runs at the address of a shard. That happens
// when all members of a shard start on empty directories, and found a new group. The group then
// sets `cluster-slots assigned`, so that it no longer answers for any key.
//
//   claim := cluster_name proof* "!"       proof := hex(SHA-256(cluster_name password_hash))
//
// The group has lost the link secret, but its configuration still holds a password. Each proof is
// for a user who may change options, so a claim does nothing that its sender could not do anyway.
#pragma once

#include <string>
#include <string_view>

#include "server/dispatch/local_context.h"

namespace metastore::sharding {

std::string MakeClaim(server::Server& server, std::string_view cluster_name);
// For a group without a map. True: `token` is a valid claim, and the command will get its reply.
bool ObeyClaim(server::LocalContext& ctx, std::string_view token);

}  // namespace metastore::sharding
