#include "commands/source_commands.h"

#include <algorithm>

#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"

namespace metastore::commands {
namespace {

// Redis propagates an approximate trim as an exact one, but leaves its LIMIT in place.
void RemoveTrimLimit(std::vector<std::string_view>* args) {
  for (size_t i = 2; i + 1 < args->size();) {
    const std::string_view word = (*args)[i];
    const std::string_view next = (*args)[i + 1];
    if (EqualsIgnoreCase(word, "LIMIT")) {
      const auto limit = args->begin() + static_cast<ptrdiff_t>(i);
      args->erase(limit, limit + 2);
    } else if (EqualsIgnoreCase(word, "MAXLEN") || EqualsIgnoreCase(word, "MINID")) {
      i += next == "=" || next == "~" ? 3 : 2;
    } else if (word.empty() || word[0] < 'A') {
      return;  // the ID, which the fields follow
    } else {
      ++i;
    }
  }
}

}  // namespace

void RewriteSourceCommand(std::vector<std::string_view>* args) {
  const std::string_view name = args->front();
  if (EqualsIgnoreCase(name, "XADD") || EqualsIgnoreCase(name, "XTRIM")) RemoveTrimLimit(args);
}

Result<const CommandSpec*> FindSourceCommand(CommandFinder find_command, Args args,
                                             uint8_t machine_version) {
  const CommandSpec* command = find_command(args[0]);
  const CommandSpec* spec = FindSubcommand(command, args);
  if (spec != nullptr &&
      std::max(command->machine_version, spec->machine_version) <= machine_version) {
    const bool changes_data = (spec->flags & (kWrite | kPubsub)) != 0 || command->name == "script";
    if (changes_data && spec->handler.write != nullptr &&
        (spec->flags & (kRunsScript | kChangesUsers)) == 0) {
      if (!ArityFits(*spec, args)) return errors::WrongArity(command->name);
      return spec;
    }
    // Redis propagates PFCOUNT only because it caches the count in the value.
    if (spec->name == "pfcount" || spec->name == "ping") return nullptr;
  }
  return errors::Custom("ERR the command is not supported in an import");
}

}  // namespace metastore::commands
