// Verdicts: registers the log records that decide long scripts. Applying one does nothing, because
// the Referee has read it in advance.
#pragma once

#include "engine/core/system_keys.h"
#include "machine/feature.h"
#include "machine/verdicts/dropped_commands.h"
#include "machine/verdicts/verdict.h"

namespace metastore::replica {

class Verdicts final : public Feature {
 public:
  std::vector<ItemType> ItemTypes() const override {
    return {{ItemKind::kVerdict, Touches::kNoKeys, CheckArguments<CheckVerdict>}};
  }
  void Apply(const Item& /*item*/, bool /*own*/, std::string* /*reply*/) override {}

  std::vector<RecordType> RecordTypes() const override { return {{engine::kDroppedCommandsKey}}; }

  std::vector<std::string> Check(const engine::View& view) const override {
    if (CheckDroppedCommands(view).ok()) return {};
    return {"the record of dropped commands does not decode"};
  }

 private:
  static Status CheckVerdict(commands::Args args) {
    const bool valid = args.size() == 1 && DecodeVerdictRecord(args[0]);
    return valid ? Status::Ok() : Status::Corruption("a malformed verdict");
  }
};

}  // namespace metastore::replica
