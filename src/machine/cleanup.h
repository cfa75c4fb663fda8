// The feature that removes expired and deleted data, and converts collections of the old layout.
// It also tells scripts when the disk is nearly full.
#pragma once

#include <memory>

#include "machine/deletion_work.h"
#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::replica {

class Cleanup final : public Feature, public shards::Participant {
 public:
  std::vector<ItemType> ItemTypes() const override;
  void Apply(const Item& item, bool own, std::string* reply) override;
  void Load() override;
  void BeginEntry() override { expiry_work_ = {}; }
  void BeginBatch(const BatchHeader& header) override;
  void EndEntry() override;
  void AddJobs(const jobs::JobOptions& /*options*/, jobs::Jobs* jobs) const override;
  std::vector<RecordType> RecordTypes() const override;

  uint8_t tag() const override { return 10; }
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override;

 private:
  DeletionWork expiry_work_;
};

}  // namespace metastore::replica
