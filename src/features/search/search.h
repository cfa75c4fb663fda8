// Search: registers secondary indexes (docs/using/search.md) with the state machine.
#pragma once

#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::search {

// One step of background.h each; from state machine 10. From 13, kDeleteDocuments with arguments
// is a report or a vote of temporary.h.
inline constexpr replica::ItemKind kBuildIndex{16};
inline constexpr replica::ItemKind kDeleteDocuments{17};

class Search final : public replica::Feature, public shards::Participant {
 public:
  std::vector<replica::ItemType> ItemTypes() const override {
    return {{kBuildIndex}, {kDeleteDocuments, replica::Touches::kAllKeys}};
  }
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginEntry() override;
  void AddJobs(const replica::jobs::JobOptions& /*options*/,
               replica::jobs::Jobs* jobs) const override;
  std::vector<std::string> Check(const engine::View& view) const override;
  std::vector<uint64_t> CollectionIds(const engine::View& view) const override;
  std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                            const engine::DatabaseMap& databases) const override;

  uint8_t tag() const override { return 6; }
  std::string_view ObstacleToSharding(const engine::View& view) const override;
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override;
};

}  // namespace metastore::search
