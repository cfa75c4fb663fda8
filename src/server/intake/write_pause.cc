#include "server/intake/write_pause.h"

#include <algorithm>
#include <optional>
#include <string>

#include "commands/scripting.h"
#include "types/script_store.h"

namespace metastore::server {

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
  const auto view = replica.NewView();
  if (spec.Has(Trait::kScriptByName)) {
    const std::optional<types::FunctionPlace> function = types::FindFunction(*view, args[1]);
    return !function || std::ranges::count(function->flags, std::string("no-writes")) == 0;
  }
  const std::optional<types::ScriptId> id = types::ParseScriptId(args[1]);
  if (!id) return true;
  const std::optional<std::string> source = types::ScriptSource(*view, *id);
  return !source || !commands::DeclaresNoWrites(*source);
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
