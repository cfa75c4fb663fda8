// ChangeStream: decides when gathered changes enter the change stream. The points depend only on
// the log, also for reads that a single node runs.
#pragma once

#include <optional>

#include "features/changes/stream_writer.h"
#include "machine/feature.h"
#include "machine/prefix.h"
#include "machine/shards/participant.h"

namespace metastore::changes {

class ChangeStream final : public replica::Feature, public shards::Participant {
 public:
  std::vector<replica::RecordType> RecordTypes() const override {
    return {{engine::kLastChangeKey, replica::IsSingle<IsId>,
             "the change stream's last ID does not decode"}};
  }

  Status CheckSettings(const engine::View& view,
                       const engine::SettingValues& values) const override {
    const auto key = values.find("change-stream");
    return key == values.end() ? Status::Ok() : CheckStreamKey(view, key->second);
  }
  std::vector<std::string> CheckAgainstKeys(const engine::View& view,
                                            const engine::DatabaseMap& databases) const override;
  void Load() override { writer_.emplace(&txn()); }

  void BeginEntry() override {
    txn().observers().set_owner(writer_->on() ? &*writer_ : nullptr);
    if (!writer_->on()) return txn().observers().Remove(&*writer_);
    txn().observers().Add(&*writer_);
    WatchItems();
  }

  void OnSettingsChanged() override {
    writer_->FollowSettings();
    BeginEntry();
  }

  void BetweenItems(const replica::Item* next) override {
    if (writer_->has_pending() && (next == nullptr || !MayDefer(*next))) Append();
  }

  void EndEntry() override {
    if (writer_->on()) Append();
  }

  uint8_t tag() const override { return 3; }

  void OnDecided(const shards::Outgoing& move) override {
    if (move.phase != shards::Outgoing::Phase::kReleased) return;
    writer_->AddMarker(kSlotsOut,
                       {static_cast<int64_t>(move.id), move.from, move.to, move.slots.ToString()});
  }

  void OnEnded(const shards::Incoming& move, bool activated) override {
    if (!activated) return;
    const shards::ShardId own = shards::ReadShardMap(txn()).value_or(shards::ShardMap()).own;
    writer_->AddMarker(kSlotsIn,
                       {static_cast<int64_t>(move.id), move.from, own, move.slots.ToString()});
  }

 private:
  static bool IsId(std::string_view value) { return value.size() == 2 * sizeof(uint64_t); }

  bool MayDefer(const replica::Item& item) const {
    if (item.kind != replica::ItemKind::kWrite && item.kind != replica::ItemKind::kRead) {
      return false;
    }
    commands::Args args = item.args;
    if (args.empty() || !writer_->MayDefer(args)) return false;
    const commands::CommandSpec* spec = replica::SkipPrefixes(&args, host().find_command);
    return spec != nullptr && (spec->categories & commands::kAclScripting) == 0;
  }

  // New entries may wake blocked clients, whose commands may make further changes.
  void Append() {
    for (host().Settle(); writer_->has_pending(); host().Settle()) {
      txn().events().set_origin({});
      writer_->Append();
    }
  }

  std::optional<StreamWriter> writer_;
};

}  // namespace metastore::changes
