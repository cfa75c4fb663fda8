#include "features/key_index/key_index.h"

#include <memory>

#include "base/parse.h"
#include "engine/core/released_versions.h"
#include "machine/cleanup_job.h"
#include "types/core/name_index.h"
#include "types/core/stored_keys.h"

namespace metastore::key_index {
namespace {

// A constant of the state machine. Walking over fewer keys is about as fast as seeking.
constexpr uint64_t kMinKeys = 4096;

bool IsWorthAnIndex(const engine::View& view, std::string_view report) {
  uint64_t avoidable = 0;
  const uint64_t keys = types::StoredKeysFrom(view, "");
  return ParseUint64(report, &avoidable) && keys >= kMinKeys && avoidable / kWalksPerBuild >= keys;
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
  if (mode == "yes" || (!item.args.empty() && IsWorthAnIndex(txn(), item.args[0]))) {
    types::BeginNameIndex(txn());
  }
  if (item.args.empty()) types::ContinueNameIndex(txn());
}

void KeyIndex::OnSettingsChanged() {
  if (engine::SettingsOf(txn()).Shared<SharedValues>().mode == "no") types::DropNameIndex(txn());
}

void KeyIndex::AddJobs(const replica::jobs::JobOptions& /*options*/,
                       replica::jobs::Jobs* jobs) const {
  jobs->push_back(std::make_unique<replica::jobs::CleanupJob>(
      replica::jobs::JobTraits{.name = "key_index", .scales = false}, kIndexNames, Measure));
}

}  // namespace metastore::key_index
