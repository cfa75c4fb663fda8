// Attaching: carries out what `metaStore shard attach` has decided (features/backup/state/plan.h),
// on the shards that return and on those that kept running. Apply role.
#pragma once

#include <string_view>

#include "base/status.h"
#include "machine/feature.h"
#include "machine/shards/recovery_requests.h"

namespace metastore::sharding {

// These take the fields of their request (requests.h).
Status ApplyAttachStage(engine::Txn& txn, std::string_view in);
// kBusy: the remains of slots that the shard takes as empty are still being deleted.
Status ApplyAttachCommit(engine::Txn& txn, const replica::FeatureSet& features,
                         std::string_view in);
Status ApplyAttachAdmit(engine::Txn& txn, const replica::FeatureSet& features, std::string_view in);

// The slots whose data the staged attachment gives up. Their keys do not change until it is
// committed. Any thread.
SlotSet SlotsToDrop(const engine::View& view);
// The fields `kept` and its counts for an encoded attachment. It reads the record of each key that
// the shard takes back. Any thread.
std::string DescribeKept(const engine::View& view, std::string_view attachment);

}  // namespace metastore::sharding
