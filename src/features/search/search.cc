#include "features/search/search.h"

#include "engine/core/cluster_settings.h"
#include "engine/core/released_versions.h"
#include "features/search/background.h"
#include "features/search/index_trees.h"
#include "features/search/indexer.h"
#include "features/search/temporary.h"
#include "machine/cleanup_job.h"
#include "machine/item_check.h"
#include "machine/shards/items.h"

namespace metastore::search {
namespace {

using replica::jobs::Backlog;
using replica::jobs::Round;

constexpr size_t kMeasuredDeletions = 16;

class BuildJob final : public replica::jobs::Job {
 public:
  BuildJob() : Job({.name = "index_build", .scales = false}) {}

  Backlog Measure(const Round& round) override {
    uint64_t keys = 0;
    for (const Build& build : AllBuilds(round.view)) keys += KeysLeft(round.view, build.cursor);
    const uint8_t version = engine::ReadEntrySettings(round.view).machine_version;
    if (keys == 0 && FirstOutdatedIndex(round.view, version)) keys = 1;
    return {keys, round.node.applied, round.node.cluster_disk_nearly_full};
  }

  replica::jobs::Step Plan(const Round& round, uint64_t /*shares*/, bool /*stuck*/) override {
    const std::vector<Build> builds = AllBuilds(round.view);
    std::vector<std::string> args;
    if (!builds.empty()) args = FindKeysToIndex(round.view, builds.front());
    replica::jobs::Step step;
    step.items.Add(kBuildIndex, 2, 0, std::vector<std::string_view>(args.begin(), args.end()));
    return step;
  }
};

Backlog MeasureDeletions(const Round& round) {
  uint64_t keys = 0;
  for (const Deletion& deletion : FirstDeletions(round.view, kMeasuredDeletions)) {
    keys += IndexTrees(round.view, deletion.index).documents().size();
    keys += deletion.cursor ? KeysLeft(round.view, *deletion.cursor) : 1;
  }
  return Steady(round, keys);
}

}  // namespace

void Search::Apply(const replica::Item& item, bool /*own*/, std::string* /*reply*/) {
  if (item.kind == kBuildIndex) {
    if (item.args.size() >= 2 && txn().machine_version() >= engine::kFullSearch) {
      return IndexFoundKeys(txn(), item.args);
    }
    const std::vector<Build> builds = AllBuilds(txn());
    if (!builds.empty()) return ContinueBuild(txn(), builds.front());
    if (const auto index = FirstOutdatedIndex(txn(), txn().machine_version()))
      RenewIndex(txn(), *index);
  } else if (!item.args.empty() && txn().machine_version() >= engine::kTemporaryIndexes) {
    if (!ApplyIdleItem(txn(), item.args)) return;
    // As a command, the drop reaches standbys, and is refused while the cluster is read-only.
    const replica::Item drop = {.args = {"FT.DROPINDEX", item.args[0], "DD"}};
    std::string ignored;
    host().run_command(drop, **CheckItem(drop, host().find_command), /*own=*/false, &ignored);
  } else {
    for (Deletion& first : FirstDeletions(txn(), 1)) ContinueDeletion(txn(), std::move(first));
  }
}

void Search::Load() { Indexer::Of(txn()).Forget(); }

// The change stream takes its key unobserved, and may replace a document that has expired.
void Search::OnSettingsChanged() {
  const std::string key = engine::SettingsOf(txn()).change_stream;
  if (!key.empty()) Indexer::Of(txn()).Refresh(key);
}

void Search::BeginEntry() { Indexer::Of(txn()).BeginEntry(); }

// Writers add nothing to these backlogs.
void Search::AddJobs(const replica::jobs::JobOptions& /*options*/,
                     replica::jobs::Jobs* jobs) const {
  using replica::jobs::CleanupJob;
  using replica::jobs::JobTraits;
  jobs->push_back(std::make_unique<BuildJob>());
  jobs->push_back(std::make_unique<CleanupJob>(JobTraits{.name = "index_drop", .scales = false},
                                               kDeleteDocuments, MeasureDeletions));
}

// A query would find only the documents of one shard.
std::string_view Search::ObstacleToSharding(const engine::View& view) const {
  if (AllIndexes(view).empty()) return {};
  return "has secondary indexes, which work only with one shard; remove them with FT.DROPINDEX";
}

Status Search::CheckMove(const engine::View& view, shards::MoveStage stage) const {
  if (stage != shards::MoveStage::kBegin && stage != shards::MoveStage::kAccept)
    return Status::Ok();
  if (!AllIndexes(view).empty()) {
    return shards::Refusal(
        "secondary indexes work with one shard only; remove them with FT.DROPINDEX first");
  }
  if (FirstDeletions(view, 1).empty()) return Status::Ok();
  return shards::NotYet("FT.DROPINDEX DD is still deleting documents");
}

}  // namespace metastore::search
