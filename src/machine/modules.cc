// The modules among the features, for the lower tiers.
#include <vector>

#include "commands/core/module.h"
#include "machine/feature_spec.h"
#include "rdb/module_codec.h"
#include "types/core/module_type.h"

namespace metastore {

std::span<const commands::Module> commands::Modules() {
  static const auto* const modules = [] {
    auto* const found = new std::vector<Module>;
    for (const FeatureSpec* spec : FeatureSpecs()) {
      if (spec->module != nullptr) found->push_back(spec->module());
    }
    return found;
  }();
  return *modules;
}

const types::ModuleType* types::FindModuleType(Type type) {
  for (const commands::Module& module : commands::Modules()) {
    if (module.type != nullptr && module.type->type() == type) return module.type;
  }
  return nullptr;
}

const rdb::ModuleCodec* rdb::FindModuleCodec(types::Type type) {
  for (const commands::Module& module : commands::Modules()) {
    if (module.type != nullptr && module.type->type() == type) return module.codec;
  }
  return nullptr;
}

}  // namespace metastore
