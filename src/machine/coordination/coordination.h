// Coordination: registers ONCE tokens and locks with the state machine.
#pragma once

#include "engine/core/system_keys.h"
#include "machine/coordination/token_store.h"
#include "machine/feature.h"

namespace metastore::coordination {

class Coordination final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override {
    return {{replica::ItemKind::kSweep}};
  }
  void Apply(const replica::Item& item, bool own, std::string* reply) override;
  void Load() override;
  void EndEntry() override { tokens_->EndEntry(txn()); }
  void AddJobs(std::vector<std::unique_ptr<replica::jobs::Job>>* jobs) const override;
  std::vector<replica::Statistic> Statistics(const engine::View& view) const override;
  std::vector<replica::RecordType> RecordTypes() const override {
    return {{engine::kTokensPrefix}};
  }
  std::vector<std::string> Check(const engine::View& view) const override;
  std::vector<uint64_t> CollectionIds(const engine::View& view) const override;

  // Valid from Load to the next Load.
  TokenStore& tokens() { return *tokens_; }

 private:
  std::unique_ptr<TokenStore> tokens_;
};

}  // namespace metastore::coordination
