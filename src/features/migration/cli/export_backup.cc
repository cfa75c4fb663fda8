#include "features/migration/cli/export_backup.h"

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "cli/subcommands/progress.h"
#include "engine/core/slot_states.h"
#include "features/backup/cli/restore_shards.h"
#include "features/backup/state/plan.h"
#include "features/migration/cli/transfer/export.h"

namespace metastore::migration {
namespace {

using OpenedShards = std::map<shards::ShardId, std::unique_ptr<backup::OpenedBackup>>;

// Shows exactly these slots, even those that the target of a released move still hides.
class ViewOfSlots final : public engine::View {
 public:
  ViewOfSlots(std::unique_ptr<engine::View> base, const SlotSet& slots)
      : base_(std::move(base)), databases_(base_->databases()) {
    ShareTimeOf(*base_);
    databases_.slots = engine::SlotStates::Uniform(engine::SlotState::kDropping)
                           ->With(slots, engine::SlotState::kOwned);
  }

  bool Get(engine::Family family, std::string_view key, std::string* value) const override {
    return base_->Get(family, key, value);
  }
  std::shared_ptr<const engine::Page> GetPage(const engine::PageId& id) const override {
    return base_->GetPage(id);
  }
  std::unique_ptr<engine::Iterator> NewIterator(engine::Family family, std::string_view lower,
                                                std::string_view upper) const override {
    return base_->NewIterator(family, lower, upper);
  }
  const engine::DatabaseMap& databases() const override { return databases_; }
  engine::KeyCounts Counts(uint8_t prefix) const override { return base_->Counts(prefix); }

 private:
  const std::unique_ptr<engine::View> base_;
  engine::DatabaseMap databases_;
};

Status ExportShards(const OpenedShards& opened, backup::Surveys surveys,
                    const rdb::FileOptions& options, const std::string& path) {
  if (const Status fit = backup::CheckOneOwner(surveys); !fit.ok()) {
    return {fit.code(), fit.message() + " Give --until a time that all their logs reach."};
  }
  for (auto& [id, survey] : surveys) survey.map.detached = true;
  const Result<backup::AttachPlan> plan = backup::PlanAttach(surveys, /*raised_revision=*/0);
  RETURN_IF_ERROR(plan.status());
  std::deque<ViewOfSlots> parts;
  std::vector<const engine::View*> views;
  for (const auto& [id, shard] : opened) {
    const SlotSet slots = plan->attachments.at(id).map.SlotsOf(id);
    views.push_back(&parts.emplace_back(shard->engine().NewView(0), slots));
  }
  return ExportShardViews(views, options, path);
}

}  // namespace

Status ExportBackup(backup::RestoreSource source, const rdb::FileOptions& options,
                    const std::string& path, const std::string& temp_dir) {
  const Result<backup::ShardSources> sources =
      backup::ShardSources::Find(source.from, source.shard);
  RETURN_IF_ERROR(sources.status());
  if (!sources->ignored.empty()) PrintNotice(sources->ignored);
  source.from = sources->paths;

  OpenedShards opened;
  backup::Surveys surveys;
  const auto open =
      [&](const backup::RestoreSource& one) -> Result<std::optional<shards::ShardMap>> {
    Result<std::unique_ptr<backup::OpenedBackup>> backup =
        backup::OpenedBackup::Open(one, temp_dir);
    RETURN_IF_ERROR(backup.status());
    const shards::ShardId id = one.shard.value_or(shards::kFirstShard);
    const auto survey = backup::Survey::Of(*(*backup)->engine().NewView(0));
    opened.emplace(id, std::move(*backup));
    if (!survey) return std::optional<shards::ShardMap>();
    surveys.emplace(id, *survey);
    return std::optional(survey->map);
  };
  RETURN_IF_ERROR(sources->has_several() ? backup::RebuildEachShard(*sources, source, open)
                                         : open(source).status());
  if (opened.size() > 1) return ExportShards(opened, std::move(surveys), options, path);
  return ExportView(*opened.begin()->second->engine().NewView(0), options, path);
}

}  // namespace metastore::migration
