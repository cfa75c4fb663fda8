// Eviction: enforces maxmemory in the state machine, and publishes key usage and the size of the
// data to the rest of the node.
#pragma once

#include "features/eviction/expired_first.h"
#include "features/eviction/node_state.h"
#include "machine/feature.h"

namespace metastore::eviction {

class Eviction final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void ShareWith(const engine::Interest& interest) override;
  void AddJobs(const replica::jobs::JobOptions& options, replica::jobs::Jobs* jobs) const override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginEntry() override;
  void BeforeItem(const replica::Item& item) override;
  bool AfterItem() override;
  void EndEntry() override;
  void BeforeCommit() override;
  void AfterCommit() override;

 private:
  // Updates WriteRules::out_of_memory. False: expired data remains, so nothing may be evicted.
  bool DeleteExpiredFirst();
  void Publish();

  NodeState* node_ = nullptr;
  ExpiredFirst expired_first_;
  types::UseRecorder uses_;
  engine::DatabaseMap databases_;  // at the start of the entry
};

}  // namespace metastore::eviction
