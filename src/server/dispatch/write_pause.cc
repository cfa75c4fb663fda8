#include "server/dispatch/write_pause.h"

#include <algorithm>
#include <optional>
#include <string>

#include "commands/scripting.h"
#include "server/offload/disk_task.h"
#include "types/script_store.h"

namespace metastore::server {
namespace {

bool StoredScriptMayWrite(const engine::View& view, const commands::CommandSpec& spec,
                          std::string_view name) {
  if (spec.Has(commands::Trait::kScriptByName)) {
    const std::optional<types::FunctionPlace> function = types::FindFunction(view, name);
    return !function || std::ranges::count(function->flags, std::string("no-writes")) == 0;
  }
  const std::optional<types::ScriptId> id = types::ParseScriptId(name);
  if (!id) return true;
  const std::optional<std::string> source = types::ScriptSource(view, *id);
  return !source || !commands::DeclaresNoWrites(*source);
}

}  // namespace

bool IsPausedAsWrite(replica::Replica& replica, const Command& command, commands::Args args) {
  const commands::CommandSpec& spec = *command.spec;
  if (spec.handler.write == nullptr) {
    return (spec.flags & (commands::kMayReplicate | commands::kWrite)) != 0;
  }
  using commands::Trait;
  if ((spec.flags & commands::kRunsScript) == 0) return !spec.Has(Trait::kCachesScripts);
  if (!spec.Has(Trait::kScriptBySha) && !spec.Has(Trait::kScriptByName)) {
    return !commands::DeclaresNoWrites(args[1]);
  }
  replica.AwaitShown();
  // A script whose flags are only on the disk waits like a write.
  bool may_write = true;
  FromMemory([&] { may_write = StoredScriptMayWrite(*replica.NewView(), spec, args[1]); });
  return may_write;
}

bool IsPausedAsWrite(replica::Replica& replica, const Transaction& transaction) {
  for (size_t i = 0; i < transaction.size(); ++i) {
    const Transaction::Queued queued = transaction.at(i);
    if (queued.kind == Transaction::Kind::kWrite &&
        IsPausedAsWrite(replica, *queued.command, queued.args)) {
      return true;
    }
  }
  return false;
}

}  // namespace metastore::server
