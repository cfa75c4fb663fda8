// LiveImport: registers the replicated side of REPLICAOF with the state machine.
#pragma once

#include "engine/core/system_keys.h"
#include "machine/feature.h"
#include "machine/follow/requests.h"

namespace metastore::follow {

class LiveImport final : public replica::Feature {
 public:
  std::vector<replica::ItemType> ItemTypes() const override {
    return {{replica::ItemKind::kFollow, replica::Touches::kAllKeys}};
  }

  void Apply(const replica::Item& item, const replica::ItemContext& context) override {
    const uint64_t revision = context.txn.last_revision();
    ApplyRequest({context.txn, context.budget, context.scripting, context.find_command}, item.args,
                 context.reply);
    context.tally.changes += context.txn.last_revision() - revision;
  }

  std::string_view RecordPrefix() const override { return engine::kFollowPrefix; }

  std::vector<std::string> Check(const engine::View& view) const override {
    const std::string first(RecordPrefix());
    const auto it = view.NewIterator(engine::Family::kSystem, first, engine::PrefixEnd(first));
    for (it->Seek(first); it->Valid(); it->Next()) {
      if (!IsImportRecord(it->key(), it->value()))
        return {"a record of the live import does not decode"};
    }
    return {};
  }
};

}  // namespace metastore::follow
