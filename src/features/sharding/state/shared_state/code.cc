#include "features/sharding/state/shared_state/code.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "commands/function_commands.h"
#include "commands/scripting.h"
#include "engine/core/system_keys.h"
#include "machine/fields.h"
#include "machine/shards/items.h"
#include "types/core/copied_library.h"
#include "types/script_store.h"

namespace metastore::sharding {
namespace {

constexpr char kLibraryRecord = 'f';
constexpr char kScriptRecord = 's';

std::string DigestOf(const types::Library& library) {
  return types::ToHex(types::ScriptIdOf(library.code));
}

Status ImportLibrary(engine::Txn& txn, commands::Scripting& scripting, std::string_view code) {
  Result<types::Library> library = scripting.LoadLibrary(code);
  Status status = library.status();
  if (status.ok() && !types::FindLibrary(txn, library->name)) {
    library->version = types::kCopiedLibrary;
    status = commands::ReplaceLibrary(txn, std::move(*library));
  }
  if (status.ok()) return status;
  return shards::Refusal("the target cannot load a function library: " + status.message());
}

}  // namespace

Status ExportLibraries(const engine::View& view, const shards::Participant::Emit& emit) {
  for (const types::Library& library : types::AllLibraries(view)) {
    RETURN_IF_ERROR(emit(kLibraryRecord + library.code));
  }
  return Status::Ok();
}

Status ExportScripts(const engine::View& view, const shards::Participant::Emit& emit) {
  const std::string_view prefix = engine::kScriptPrefix;
  const auto it = view.NewIterator(engine::Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    if (ReadBig64(it->value().data()) != 0) continue;  // its place among the scripts of EVAL
    types::ScriptId id;
    std::ranges::copy(it->key().substr(prefix.size(), id.size()), id.begin());
    RETURN_IF_ERROR(emit(kScriptRecord + types::ScriptSource(view, id).value_or("")));
  }
  return Status::Ok();
}

Status ImportCode(engine::Txn& txn, commands::Scripting& scripting, std::string_view record) {
  if (record.starts_with(kLibraryRecord)) return ImportLibrary(txn, scripting, record.substr(1));
  if (!record.starts_with(kScriptRecord)) return shards::Malformed();
  record.remove_prefix(1);
  types::StoreLoadedScript(txn, types::ScriptIdOf(record), record);
  return Status::Ok();
}

std::string DescribeLibraries(const engine::View& view) {
  std::string out;
  for (const types::Library& library : types::AllLibraries(view)) {
    PutFields(&out, library.name, DigestOf(library));
  }
  return out;
}

// Either error passes if a client is just sending FUNCTION LOAD to each master.
Status CheckLibraries(const engine::View& view, std::string_view description) {
  for (std::string_view name, digest; !description.empty();) {
    if (!TakeFields(&description, name, digest)) return shards::Malformed();
    const std::optional<types::Library> library = types::FindLibrary(view, name);
    if (library && DigestOf(*library) == digest) continue;
    return shards::NotYet(fmt::format(
        "the function library '{}' {} on the target; send FUNCTION LOAD REPLACE to every shard",
        name, library ? "has other code" : "is missing"));
  }
  return Status::Ok();
}

}  // namespace metastore::sharding
