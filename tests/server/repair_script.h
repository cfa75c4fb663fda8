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
    shards::SharedCopy copy = shards::SharedCopy::Of(view);
    copy.version.changes += 100;
    copy_ = copy.Encode();
  }

  std::pair<replica::ItemKind, std::string> Next(const std::string& step,
                                                 const engine::View& view) const {
    using shards::EncodeFields;
    using shards::RecoveryRequest;
    if (step == "give-up") {
      return {shards::kDirectoryItem, EncodeFields(sharding::DirectoryRequest::kGiveUp, 1)};
    }
    if (step == "detach") return {shards::kRecoveryItem, EncodeFields(RecoveryRequest::kDetach, 0)};
    if (step == "commit") return {shards::kRecoveryItem, Commit(view)};
    const std::string part = Plan(step, view).attachments.at(0).Encode();
    if (step == "stage")
      return {shards::kRecoveryItem, EncodeFields(RecoveryRequest::kStage, part)};
    CHECK_MSG(step == "admit" || step == "inherit", "unknown step " + step);
    return {shards::kRecoveryItem,
            EncodeFields(RecoveryRequest::kAdmit, part) + sharding::DescribeKept(view, part)};
  }

 private:
  static constexpr uint64_t kRaisedRevision = 1'000'000;

  // Shard 1 is lost for "inherit", and otherwise restored.
  static backup::AttachPlan Plan(const std::string& step, const engine::View& view) {
    backup::Survey own = backup::Survey::Of(view).value();
    own.repairs = true;
    own.unacknowledged = shards::ReadUnacknowledged(view);
    backup::Survey other;
    other.map = own.map;
    other.map.own = 1;
    other.map.detached = true;
    other.map.owners = {shards::OwnedRange()};
    Result<backup::AttachPlan> plan =
        step == "inherit" ? backup::PlanGiveUp({{0, own}}, 1, kRaisedRevision)
                          : backup::PlanAttach({{0, own}, {1, other}}, kRaisedRevision);
    CHECK_OK(plan.status());
    return std::move(*plan);
  }

  std::string Commit(const engine::View& view) const {
    const SlotSet dropped = sharding::SlotsToDrop(view);
    const engine::KeyCounts n = sharding::CountKeys(view, dropped);
    return shards::EncodeFields(shards::RecoveryRequest::kCommit, std::string("cluster"),
                                dropped.Encode(), n.keys, n.expiring, n.spread, n.bytes) +
           sharding::DescribeKept(view, backup::ReadRecovery(view).staged) +
           shards::EncodeFields(copy_);
  }

  std::string copy_;
};

}  // namespace metastore::server
