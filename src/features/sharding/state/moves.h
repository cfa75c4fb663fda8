// Moves: the replicated side of the slot-move protocol (move_requests.h), as a feature. It also
// keeps the slot states in step with `cluster-strict`, and publishes them (published.h).
//
// It aborts a move whose slots are changed in a way that the target cannot follow, such as by
// FLUSHALL or by any write after Freeze.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::sharding {

class Moves final : public replica::Feature, private engine::KeyObserver {
 public:
  // For other features, between two commands. They do nothing if the move can no longer be aborted
  // by this shard alone.
  void AbortOutgoing(std::string_view reason);
  void AbortIncoming();

  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void ShareWith(const engine::Interest& interest) override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginEntry() override;
  bool AfterItem() override;
  void EndEntry() override;
  void AfterCommit() override;
  std::vector<replica::RecordType> RecordTypes() const override;
  std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                            const engine::DatabaseMap& databases) const override;

 private:
  enum Disturbance : uint8_t { kFrozenKeyChanged = 1, kFlushed = 2, kAllRevised = 4 };

  void OnTouch(int db, std::string_view key) override;
  void OnFlush(int db) override;
  void OnAllRevised() override;
  void Note(Disturbance disturbance);
  void WatchIfMoving();

  uint8_t disturbances_ = 0;  // of the current item
  std::shared_ptr<const engine::SlotStates> published_;
};

}  // namespace metastore::sharding
