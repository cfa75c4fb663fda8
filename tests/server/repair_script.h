// RepairScript: builds the requests of the directive `@repair` in the golden scenarios. As in
// move_script.h, the scenario's group is shard 0. Shard 1 has no data, and the real planner
// decides.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "features/backup/state/plan.h"
#include "features/sharding/state/directory_requests.h"
#include "features/sharding/state/shard_recovery/attach.h"
#include "features/sharding/state/shard_recovery/detach.h"
#include "machine/shards/copy.h"
#include "machine/shards/items.h"

namespace metastore::server {

class RepairScript {
 public:
  // From now on, the users and options of the View are those of shard 1, and the newest.
  void RememberCopy(const engine::View& view) {
    shared_state::Copy copy = shared_state::Copy::Of(view);
    copy.version.changes += 100;
    copy_ = copy.Encode();
  }

  std::pair<replica::ItemKind, std::string> Next(const std::string& step,
                                                 const engine::View& view) const {
    using shard_recovery::Request;
    using shards::EncodeFields;
    if (step == "give-up") {
      return {shards::kDirectoryItem, EncodeFields(shards::DirectoryRequest::kGiveUp, 1)};
    }
    if (step == "detach") return {shards::kRecoveryItem, EncodeFields(Request::kDetach, 0)};
    if (step == "commit") return {shards::kRecoveryItem, Commit(view)};
    const std::string part = Plan(step, view).attachments.at(0).Encode();
    if (step == "stage") return {shards::kRecoveryItem, EncodeFields(Request::kStage, part)};
    CHECK_MSG(step == "admit" || step == "inherit", "unknown step " + step);
    return {shards::kRecoveryItem,
            EncodeFields(Request::kAdmit, part) + shard_recovery::DescribeKept(view, part)};
  }

 private:
  static constexpr uint64_t kRaisedRevision = 1'000'000;

  // Shard 1 is lost for "inherit", and otherwise restored.
  static sharding::AttachPlan Plan(const std::string& step, const engine::View& view) {
    shard_recovery::Survey own = shard_recovery::Survey::Of(view).value();
    own.repairs = true;
    own.unacknowledged = shards::ReadUnacknowledged(view);
    shard_recovery::Survey other;
    other.map = own.map;
    other.map.own = 1;
    other.map.detached = true;
    other.map.owners = {shards::OwnedRange()};
    Result<sharding::AttachPlan> plan =
        step == "inherit" ? sharding::PlanGiveUp({{0, own}}, 1, kRaisedRevision)
                          : sharding::PlanAttach({{0, own}, {1, other}}, kRaisedRevision);
    CHECK_OK(plan.status());
    return std::move(*plan);
  }

  std::string Commit(const engine::View& view) const {
    const SlotSet dropped = shard_recovery::SlotsToDrop(view);
    const engine::KeyCounts n = shard_recovery::CountKeys(view, dropped);
    return shards::EncodeFields(shard_recovery::Request::kCommit, std::string("cluster"),
                                dropped.Encode(), n.keys, n.expiring, n.spread, n.bytes) +
           shard_recovery::DescribeKept(view, shard_recovery::ReadRecovery(view).staged) +
           shards::EncodeFields(copy_);
  }

  std::string copy_;
};

}  // namespace metastore::server
