// How users, options and code reach every shard
// (features/sharding/state/shared_state/shared_state.h).
//
// The node that takes a client's change has shard 0 apply it, and then sends the resulting copy to
// all other shards itself. A duty of shard 0's leader supplies new shards, and those that missed a
// copy. Every rollback of a shard brings a new leader, which compares the copies once.
#pragma once

#include <string>
#include <string_view>

#include "engine/core/cluster_settings.h"
#include "features/sharding/node/port.h"

namespace metastore::sharding {

// These two return the reply for the client. `items` are ACL commands from a BatchBuilder.
std::string ChangeUsersEverywhere(Port& port, std::string_view items, int64_t timeout_ms);
std::string ChangeOptionsEverywhere(Port& port, const engine::SettingValues& values,
                                    int64_t timeout_ms);

void RunCopier(Port& port);
// Answers Method::kCatchUp once the reachable members of this shard have applied all changes.
Result<std::string> AnswerCatchUp(Port& port, std::string_view request);
// Answers Method::kReadCopy with this shard's encoded shards::SharedCopy.
Result<std::string> AnswerCopy(Port& port, std::string_view request);

}  // namespace metastore::sharding
