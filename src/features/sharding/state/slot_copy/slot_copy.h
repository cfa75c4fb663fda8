// SlotCopy: the data path of a slot move, as a feature. On the source it records later writes
// (recorder.h), on the target it applies the steps (step_runner.h), and on both it deletes the
// remains (slot_drop.h).
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "machine/feature.h"
#include "machine/shards/participant.h"
#include "machine/spool_queue.h"

namespace metastore::sharding {

class SlotRecorder;

class SlotCopy final : public replica::Feature, public shards::Participant {
 public:
  SlotCopy();
  ~SlotCopy() override;

  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void ShareWith(const engine::Interest& interest) override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginEntry() override;
  void EndEntry() override;
  void AddJobs(const replica::jobs::JobOptions& /*options*/,
               replica::jobs::Jobs* jobs) const override;
  std::vector<replica::RecordType> RecordTypes() const override;
  std::vector<uint64_t> CollectionIds(const engine::View& view) const override;

  uint8_t tag() const override { return 1; }
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override;
  void OnBegun(const shards::Outgoing& move, bool own) override;
  void OnDecided(const shards::Outgoing& move) override;
  void OnEnded(const shards::Incoming& move, bool activated) override;

 private:
  replica::SpoolQueue* queue_ = nullptr;    // null on a node without clients
  std::unique_ptr<SlotRecorder> recorder_;  // null unless this node has begun the open move
};

}  // namespace metastore::sharding
