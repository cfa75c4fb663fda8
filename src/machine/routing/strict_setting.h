// When the option `cluster-strict` may change. Apply decides, so that no write can come between the
// check and the change.
#pragma once

#include "base/status.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/txn.h"

namespace metastore::routing {

// *values are about to become the cluster's options. If the change is refused, they keep the
// present value of `cluster-strict`.
Status GuardStrictSetting(const engine::Txn& txn, engine::SettingValues* values);

}  // namespace metastore::routing
