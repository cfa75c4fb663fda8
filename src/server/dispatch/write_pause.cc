#include "server/dispatch/write_pause.h"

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
  const std::string& name = command.full_name;
  if (name == "eval") return !commands::DeclaresNoWrites(args[1]);
  if (name != "evalsha" && name != "fcall") return name != "script|load" && name != "script|flush";
  replica.AwaitShown();
  const auto view = replica.NewView();
  if (name == "fcall") {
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
