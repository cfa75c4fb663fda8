#include "features/key_index/key_index.h"

#include <algorithm>
#include <memory>

#include "base/log.h"
#include "base/parse.h"
#include "engine/core/released_versions.h"
#include "engine/core/uncharged.h"
#include "features/key_index/balance.h"
#include "machine/cleanup_job.h"
#include "types/core/name_index.h"
#include "types/core/stored_keys.h"

namespace metastore::key_index {
namespace {

// The rule of state machine 14.
bool IsWorthAnIndex(const engine::View& view, std::string_view report) {
  constexpr uint64_t kWalksPerBuild = 3;
  uint64_t avoidable = 0;
  const uint64_t keys = types::StoredKeysFrom(view, "");
  return ParseUint64(report, &avoidable) && keys >= kMinKeys && avoidable / kWalksPerBuild >= keys;
}

// For the log alone.
bool Exists(const engine::View& view) {
  const engine::NodeLocalWork local;
  return types::NameIndex::Load(view).has_value();
}

replica::jobs::Backlog Measure(const replica::jobs::Round& round) {
  const std::string mode = engine::ReadClusterSettings(round.view).Shared<SharedValues>().mode;
  const std::optional<types::NameIndex> index = types::NameIndex::Load(round.view);
  if (index ? index->ready() : mode != "yes") return Steady(round, 0);
  return {types::StoredKeysFrom(round.view, index ? index->next : ""), round.node.applied,
          round.node.cluster_disk_nearly_full};
}

}  // namespace

void KeyIndex::Apply(const replica::Item& item, bool /*own*/, std::string* /*reply*/) {
  if (txn().machine_version() < engine::kNameIndex) return;
  const std::string& mode = engine::SettingsOf(txn()).Shared<SharedValues>().mode;
  if (mode == "no") return;
  if (mode == "yes") {
    if (!Exists(txn())) log::info("starting the key index, because key-index is yes");
    types::BeginNameIndex(txn());
  } else if (txn().machine_version() < engine::kIndexBalance) {
    if (!item.args.empty() && IsWorthAnIndex(txn(), item.args[0])) types::BeginNameIndex(txn());
  } else if (int64_t gain = 0; item.args.size() == 2 && ParseInt64(item.args[1], &gain)) {
    Settle(txn(), std::clamp(gain, -kMaxGain, kMaxGain), item.args[0] == "room");
  }
  if (item.args.empty()) types::ContinueNameIndex(txn());
}

void KeyIndex::OnSettingsChanged() {
  const std::string& mode = engine::SettingsOf(txn()).Shared<SharedValues>().mode;
  if (mode != "auto" && txn().machine_version() >= engine::kIndexBalance && Balance::Load(txn())) {
    txn().Delete(engine::Family::kSystem, kBalanceKey);
  }
  if (mode != "no") return;
  if (Exists(txn())) log::info("dropping the key index, because key-index is no");
  types::DropNameIndex(txn());
}

void KeyIndex::EndEntry() {
  if (!types::HasOutgrownNameIndex(txn())) return;
  log::info("dropping the key index, because its upkeep for one write needed too much memory");
}

void KeyIndex::AddJobs(const replica::jobs::JobOptions& /*options*/,
                       replica::jobs::Jobs* jobs) const {
  jobs->push_back(std::make_unique<replica::jobs::CleanupJob>(
      replica::jobs::JobTraits{.name = "key_index", .scales = false}, kIndexNames, Measure));
}

}  // namespace metastore::key_index
