#include "commands/source_commands.h"

#include <algorithm>

#include "commands/core/errors.h"
#include "commands/core/keys.h"

namespace metastore::commands {

Result<const CommandSpec*> FindSourceCommand(CommandFinder find_command, Args args,
                                             uint8_t machine_version) {
  const CommandSpec* command = find_command(args[0]);
  const CommandSpec* spec = FindSubcommand(command, args);
  if (spec != nullptr &&
      std::max(command->machine_version, spec->machine_version) <= machine_version) {
    const bool changes_data =
        (spec->flags & (kWrite | kPubsub)) != 0 || spec->Has(Trait::kCachesScripts);
    if (changes_data && !command->Has(Trait::kImportsKeys) && spec->handler.write != nullptr &&
        (spec->flags & (kRunsScript | kChangesUsers)) == 0) {
      if (!ArityFits(*spec, args)) return errors::WrongArity(command->name);
      return spec;
    }
    // Redis propagates PFCOUNT only because it caches the count in the value.
    if (spec->Has(Trait::kSkippedInImport)) return nullptr;
  }
  return errors::Custom("ERR the command is not supported in an import");
}

}  // namespace metastore::commands
