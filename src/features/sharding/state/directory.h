// Directory: the feature that creates a shard's map, and changes it other than by a move
// (directory_requests.h).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/status.h"
#include "features/sharding/state/directory_requests.h"
#include "machine/feature.h"

namespace metastore::sharding {

class Directory final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  std::vector<replica::RecordType> RecordTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void OnSettingsChanged() override;

 private:
  Result<std::string> Run(std::string_view in);
  Result<std::string> Register(std::string_view in);
  Result<std::string> Join(std::string_view in);
  Result<std::string> Recall(std::string_view in);
  std::string TurnOn(const char* option);
  Status RequireStrictMode();
  // With the own topology as of this item, which is the same on all replicas.
  std::optional<shards::ShardMap> ReadMap() const;
  const replica::Topology& OwnTopology() const;
};

// Why the group cannot become a new shard. Any thread.
Status CheckMayJoin(const engine::View& view);

// Merges what another shard knows, except about this shard's own members.
void MergeOther(const shards::ShardMap& other, shards::ShardMap* map);

}  // namespace metastore::sharding
