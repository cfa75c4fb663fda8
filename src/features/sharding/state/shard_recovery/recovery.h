// ShardRecovery: the replicated side of backing up and restoring shards (requests.h), as a feature.
//
// It keeps a shard from releasing slots while a backup holds it, because the checkpoints of two
// shards would otherwise show a slot twice or not at all. Each hold has a deadline, so a backup
// that crashes delays moves only for a while.
#pragma once

#include <string>
#include <vector>

#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::sharding {

class ShardRecovery final : public replica::Feature, public shards::Participant {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  std::vector<replica::RecordType> RecordTypes() const override;
  std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                            const engine::DatabaseMap& databases) const override;

  uint8_t tag() const override { return 8; }
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override;
  void OnDecided(const shards::Outgoing& move) override;

 private:
  Status ApplyRequest(std::string_view in);
  Status Hold(std::string_view in);
};

}  // namespace metastore::sharding
