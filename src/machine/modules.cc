// The list of modules. A new one adds a line to Modules.
#include <vector>

#include "bloom/module.h"
#include "commands/core/module.h"
#include "json/module.h"
#include "machine/search/commands.h"
#include "rdb/module_codec.h"
#include "types/core/module_type.h"

namespace metastore {

std::span<const commands::Module> commands::Modules() {
  static const auto* const modules = new std::vector<Module>{
      json::JsonModule(),
      bloom::BloomModule(),
      {"search", search::Commands()},
  };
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
