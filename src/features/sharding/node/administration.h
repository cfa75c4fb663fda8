// The steps with which an operator changes the shards. They run on any node of the cluster, and may
// be repeated after any failure. Their errors are those of Port.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "base/algorithms/slot_set.h"
#include "features/sharding/node/port.h"

namespace metastore::sharding {

// Adding a shard takes four steps. Until the third, the two sides cannot talk to each other, so the
// operator's tool carries each result to the next step.
// On the new group: checks that it may join, and describes its members.
Result<std::string> DescribeCandidate(Port& port);
// On the cluster: lists the group as joining, and returns its map, which holds the secret.
Result<std::string> RegisterShard(Port& port, std::string_view candidate);
// On the new group.
Status JoinCluster(Port& port, std::string_view map);
// On the first shard: lets the new one take slots, once it can reach the first shard and has all
// that a move to it requires, such as the users.
Status ActivateShard(Port& port, ShardId id);
// Method::kCheckJoined.
Result<std::string> AnswerCheckJoined(Port& port, std::string_view requirements);

// Returns the ID of the order.
Result<uint64_t> OrderMove(Port& port, const SlotSet& slots, ShardId to);
// Takes the ID of an order, or kAllOrders.
Status CancelOrders(Port& port, uint64_t id);

// From now on the shard accepts no slots.
Status LetShardLeave(Port& port, ShardId id);
// Fails unless the shard confirms that it is leaving and empty, or has never been active.
Status RemoveShard(Port& port, ShardId id);
// The operator has made sure that no member of the shard runs.
Status GiveUpShard(Port& port, ShardId id);
// For shards that have lost each other's addresses. `map` is the other shard's reply to SHARD MAP.
Status MeetShard(Port& port, std::string_view map);

// ShardMap::secret. Fails unless this shard can rotate it.
Result<std::string> ReadLinkSecret(Port& port);
// Takes a request of link_secret.h.
Result<std::string> ChangeLinkSecret(Port& port, std::string_view request);

// For a group without a map that is addressed as the first shard of this cluster. It detaches if
// it has founded the cluster.
void RecallCluster(Port& port, std::string_view name);

}  // namespace metastore::sharding
