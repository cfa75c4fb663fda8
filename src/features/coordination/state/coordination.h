// Coordination: registers ONCE tokens and locks with the state machine and with slot moves.
#pragma once

#include "engine/core/system_keys.h"
#include "features/coordination/state/move_record.h"
#include "features/coordination/state/token_store.h"
#include "machine/feature.h"
#include "machine/shards/participant.h"

namespace metastore::coordination {

class Coordination final : public replica::Feature,
                           public shards::Participant,
                           private replica::ReplyStore {
 public:
  std::vector<replica::ItemType> ItemTypes() const override;
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void Load() override;
  void OnSettingsChanged() override { BeginEntry(); }
  void BeginEntry() override;
  void BeforeItem(const replica::Item& item) override { item_ = &item; }
  void EndEntry() override { tokens_->EndEntry(txn()); }
  void AddJobs(const replica::jobs::JobOptions& /*options*/,
               replica::jobs::Jobs* jobs) const override;
  std::vector<replica::RecordType> RecordTypes() const override;
  std::vector<std::string> Check(const engine::View& view) const override;
  std::vector<uint64_t> CollectionIds(const engine::View& view) const override;

  uint8_t tag() const override { return kParticipantTag; }
  Status CheckMove(const engine::View& view, shards::MoveStage stage) const override;
  Status ExportSlots(const engine::View& view, const SlotSet& slots,
                     const Emit& emit) const override;
  Status ImportRecord(const shards::Incoming& move, std::string_view record) override;
  bool DropSlots(const SlotSet& slots) override;
  void OnDecided(const shards::Outgoing& move) override;
  void OnEnded(const shards::Incoming& move, bool activated) override;

  TokenStore* tokens() { return tokens_.get(); }

 private:
  Result<std::string_view> Admit(const replica::Item& once, uint64_t fingerprint) override;
  void Store(std::string_view reply) override { tokens_->Add(txn(), admitted_, reply); }
  // What a token of the current item records: the slot by which the whole item was routed.
  std::optional<int> SlotOfToken() const;

  std::unique_ptr<TokenStore> tokens_;
  OnceRequest admitted_;
  const replica::Item* item_ = nullptr;  // being applied; null without `cluster-strict`
};

}  // namespace metastore::coordination
