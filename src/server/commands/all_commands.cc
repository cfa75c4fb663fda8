// The explicit list of groups. It is a file of its own so that a test with commands of its own
// links none of these.
#include <algorithm>

#include "base/check.h"
#include "commands/core/command_table.h"
#include "commands/core/module.h"
#include "machine/feature_spec.h"
#include "server/commands/admin_commands.h"
#include "server/node/node_service.h"

namespace metastore::server {

void CommandGroups::AddSubcommands(std::string_view container, Group subcommands) {
  using commands::CommandSpec;
  for (Group& group : groups_) {
    const auto found = std::ranges::find(group, container, &CommandSpec::name);
    if (found == group.end()) continue;
    auto& merged = copies_.emplace_back(found->subcommands.begin(), found->subcommands.end());
    merged.insert(merged.end(), subcommands.begin(), subcommands.end());
    auto& copy = copies_.emplace_back(group.begin(), group.end());
    copy[found - group.begin()].subcommands = merged;
    group = copy;
    return;
  }
  CHECK_MSG(false, "subcommands for an unknown command");
}

static const CommandGroups& AllGroups() {
  static auto* const groups = new CommandGroups;
  for (const CommandGroups::Group group : {
           commands::StringCommands(),
           commands::BitmapCommands(),
           commands::HyperloglogCommands(),
           commands::HashCommands(),
           commands::ListCommands(),
           commands::SetCommands(),
           commands::SortedSetCommands(),
           commands::StreamCommands(),
           commands::GeoCommands(),
           commands::SortCommands(),
           commands::DumpCommands(),
           commands::GenericCommands(),
           commands::PublishCommands(),
           commands::ScriptCommands(),
           commands::FunctionCommands(),
           ConnectionCommands(),
           ServerCommands(),
           LatencyCommands(),
           CommandLogCommands(),
           HotKeysCommands(),
           CopiesCommands(),
           TransactionCommands(),
           PubSubCommands(),
           RaftCommands(),
           CommandCommands(),
           AclCommands(),
       }) {
    groups->Add(group);
  }
  for (const FeatureSpec* spec : FeatureSpecs()) {
    if (spec->add_commands != nullptr) spec->add_commands(groups);
  }
  for (const commands::Module& module : commands::Modules()) groups->Add(module.commands);
  return *groups;
}

const CommandTable& CommandTable::All() {
  static const CommandTable table(AllGroups().groups());
  return table;
}

const commands::CommandSpec* FindCommandSpec(std::string_view name) {
  const Command* command = CommandTable::All().Find(name);
  return command == nullptr ? nullptr : command->spec;
}

}  // namespace metastore::server
