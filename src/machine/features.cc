// The list of features. A new one adds a line to MakeFeatures.
#include <map>

#include "base/check.h"
#include "machine/cleanup/cleanup.h"
#include "machine/coordination/coordination.h"
#include "machine/feature.h"
#include "machine/follow/live_import.h"
#include "machine/verdicts/verdicts.h"

namespace metastore::replica {

FeatureList MakeFeatures() {
  FeatureList features;
  features.push_back(MakeCleanup());
  features.push_back(std::make_unique<coordination::Coordination>());
  features.push_back(std::make_unique<follow::LiveImport>());
  features.push_back(std::make_unique<Verdicts>());
  return features;
}

const FeatureList& Features() {
  static const auto* const features = new FeatureList(MakeFeatures());
  return *features;
}

const RegisteredItem* FindItemType(ItemKind kind) {
  static const auto* const types = [] {
    auto* found = new std::map<ItemKind, RegisteredItem>;
    for (size_t feature = 0; feature < Features().size(); ++feature) {
      for (const ItemType& type : Features()[feature]->ItemTypes()) {
        CHECK(found->emplace(type.kind, RegisteredItem{type, feature}).second);
      }
    }
    return found;
  }();
  const auto found = types->find(kind);
  return found == types->end() ? nullptr : &found->second;
}

}  // namespace metastore::replica
