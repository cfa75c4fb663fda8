// How users, options and code reach every shard
// (features/sharding/state/shared_state/shared_state.h).
//
// The node that takes a client's change has shard 0 apply it, and then sends the resulting copy to
// all other shards itself. A duty of shard 0's leader supplies new shards, and those that missed a
// copy.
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

}  // namespace metastore::sharding
