// How a message (messages.h) travels to the client port of another shard.
//
//   SHARDLINK shard token [message [deadline]]
//
// The token proves that the sender knows the cluster's name and secret, and is valid only for the
// shard that is addressed. A server that has taken over an old address therefore refuses it, and
// learns nothing that another shard would accept. Without a message, the command only checks the
// token; a connection starts with that, because a client that has not logged in may send no large
// arguments before it. If shard 0 refuses the token, the cluster's name is sent in its place, in
// case that shard has forgotten the cluster (features/sharding/state/cluster_name.h). Any member
// that refuses it is also sent a claim (features/sharding/node/claim.h).
//
// The reply to the check is the receiver's monotonic clock in milliseconds. A client's write gets
// a deadline on that clock, after which the receiver refuses it.
//
// The reply to a message is that of shards::WriteItemReply. Any other error means that there is no
// answer.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/status.h"
#include "features/sharding/node/port.h"

namespace metastore::sharding {

inline constexpr std::string_view kLinkCommand = "SHARDLINK";

std::string LinkToken(const shards::ShardMap& map, shards::ShardId to);
// `map` is the receiver's, or null. A failure's message is the error line.
Status CheckLinkToken(const shards::ShardMap* map, std::string_view shard, std::string_view token);

// Appends the command. A deadline of 0 is omitted.
void WriteLinkCommand(shards::ShardId to, std::string_view token, std::string_view message,
                      std::string* out, int64_t deadline_ms = 0);
std::string EncodeLinkReply(const Result<std::string>& result);
// Removes one reply from the front of *in. Nullopt: it is incomplete. kCorruption: it is no reply.
std::optional<Result<std::string>> TakeLinkReply(std::string_view* in);

}  // namespace metastore::sharding
