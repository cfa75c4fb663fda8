// LiveImport: registers the replicated side of REPLICAOF with the state machine, and keeps slots
// from moving during any import.
#pragma once

#include "commands/core/write_rules.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/system_keys.h"
#include "engine/core/uncharged.h"
#include "features/coordination/state/coordination.h"
#include "features/coordination/state/raise_revision.h"
#include "features/migration/state/requests.h"
#include "features/migration/state/slot_rules.h"
#include "features/migration/state/steps.h"
#include "machine/command_totals.h"
#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::migration {

class LiveImport final : public replica::Feature, public shards::Participant {
 public:
  std::vector<replica::ItemType> ItemTypes() const override {
    return {{replica::ItemKind::kFollow, replica::Touches::kAllKeys}};
  }

  void Apply(const replica::Item& item, bool /*own*/, std::string* reply) override {
    const uint64_t revision = txn().last_revision();
    ApplyRequest({txn(), host().totals.budget, host().scripting, host().find_command,
                  host().features.Get<coordination::Coordination>().tokens()},
                 item.args, reply);
    // The other requests raise the counter without writing keys.
    if (item.args.empty() || !item.args[0].starts_with(EncodeRequest(ImportRequest::kSteps)))
      return;
    host().totals.changes += txn().last_revision() - revision;
  }

  void Load() override {
    commands::RulesOf(txn()).follows_source =
        IsFollowing(txn()) || engine::SettingsOf(txn()).read_only;
  }
  void OnSettingsChanged() override {
    const engine::UnpaidWork unpaid(txn());
    const bool was_closed = commands::RulesOf(txn()).follows_source;
    if (txn().machine_version() >= engine::kReadOnlyOption) Load();
    // Another cluster may have served the clients in the meantime.
    if (was_closed && !commands::RulesOf(txn()).follows_source)
      coordination::RaiseCounterToClock(txn());
  }

  std::vector<replica::RecordType> RecordTypes() const override {
    const auto is_valid = [](replica::SystemRecord record) {
      return IsImportRecord(record.key, record.value);
    };
    return {{engine::kFollowPrefix, is_valid, "a record of the live import does not decode"}};
  }

  bool SuspendsExpiry(const engine::View& view) const override {
    return IsFollowing(view) || engine::ReadClusterSettings(view).read_only;
  }

  uint8_t tag() const override { return 7; }
  std::string_view ObstacleToSharding(const engine::View& view) const override {
    return IsFollowing(view) ? "runs a live import; end it with REPLICAOF NO ONE" : "";
  }
  // No import begins during a move, so the later stages need no check.
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override {
    const bool begins = stage == shards::MoveStage::kBegin || stage == shards::MoveStage::kAccept;
    return begins ? CheckNoImport(view) : Status::Ok();
  }
};

}  // namespace metastore::migration
