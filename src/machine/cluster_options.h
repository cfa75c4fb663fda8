// ClusterOptions: registers the cluster-wide options (settings_item.h) with the state machine.
#pragma once

#include "commands/core/errors.h"
#include "engine/core/uncharged.h"
#include "machine/feature.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"

namespace metastore::replica {

class ClusterOptions final : public Feature {
 public:
  std::vector<ItemType> ItemTypes() const override {
    return {{ItemKind::kSettings, Touches::kAllKeys, CheckArguments<CheckSettingsItem>}};
  }
  std::vector<RecordType> RecordTypes() const override {
    return {{engine::kClusterSettingsKey, IsValid, "the cluster-wide options do not decode"}};
  }

  void Load() override {
    engine::LoadClusterSettings(txn());
    TellNode();
  }

  void Apply(const Item& item, bool /*own*/, std::string* out) override {
    const AppliedMembership& applied = host().membership;
    const Status status =
        ApplySettingsItem(txn(), item.args, applied.index == 0 ? nullptr : &applied.membership);
    Announce();
    resp::Writer reply(out, item.protocol);
    if (status.ok()) {
      reply.Ok();
    } else {
      commands::WriteError(status, reply);
    }
  }

  // Takes the values of another shard. The declarations of this shard's members stay.
  void Replace(const engine::SettingValues& values) {
    txn().Put(engine::Family::kSystem, engine::kClusterSettingsKey,
              engine::EncodeSettingValues(values));
    engine::LoadClusterSettings(txn());
    Announce();
  }

  void TellNode() const {
    const engine::Interest* interest = txn().events().listeners();
    if (interest == nullptr || !interest->settings_listener()) return;
    const engine::NodeLocalWork uncharged;
    interest->settings_listener()(engine::ReadSettingValues(txn(), engine::kClusterSettingsKey));
  }

 private:
  void Announce() const {
    for (Feature* feature : host().features) feature->OnSettingsChanged();
    TellNode();
  }

  static bool IsValid(SystemRecord record) {
    return (record.name.empty() || record.name.size() == sizeof(raft::NodeId)) &&
           engine::DecodeSettingValues(record.value);
  }
};

}  // namespace metastore::replica
