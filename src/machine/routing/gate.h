// Gate: decides in apply whether a command runs on this shard. It comes before any effect of the
// command, so one that is turned away leaves nothing behind, not even a ONCE token.
//
// BatchReply::End::routed carries the verdict, because a script could forge any reply. The bytes
// of a held command are its own item, which its loop submits again (server/routing). A batch
// without a round (fences.h) has no such loop, and gets an error instead.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "machine/feature.h"
#include "machine/routing/command_slot.h"
#include "machine/routing/fences.h"
#include "machine/shards/participant.h"

namespace metastore::routing {

class Gate final : public replica::Feature, public shards::Participant {
 public:
  // True: the item must not run, and has been answered. `reply` is null for another node's batch.
  bool TurnsAway(const replica::Item& item, replica::BatchReply* reply);

  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void ShareWith(const engine::Interest& interest) override;
  void Load() override;
  void OnSettingsChanged() override;
  void BeginBatch(const replica::BatchHeader& header) override;
  std::vector<replica::RecordType> RecordTypes() const override;

  uint8_t tag() const override { return 9; }
  void OnDecided(const shards::Outgoing& move) override;

 private:
  Demand DemandOf(const replica::Item& item) const;
  void RaiseFence();
  void Answer(const replica::Item& item, const Demand& demand, Verdict verdict,
              replica::BatchReply* reply) const;

  Fences fences_;
  LaneRound batch_;  // the round is 0 if the batch has named none
  bool fenced_ = false;
};

}  // namespace metastore::routing
