// The explicit list of groups. It is a file of its own so that a test with commands of its own
// links none of these.
#include "commands/core/command_table.h"
#include "commands/core/module.h"
#include "server/commands/admin_commands.h"
#include "server/commands/transfer_commands.h"
#include "server/shards/shard_commands.h"

namespace metastore::server {

static std::vector<std::span<const commands::CommandSpec>> AllGroups() {
  std::vector<std::span<const commands::CommandSpec>> groups({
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
      CoordinationCommands(),
      PubSubCommands(),
      TransferCommands(),
      RaftCommands(),
      ArchiveCommands(),
      ClusterCommands(),
      ShardCommands(),
      SentinelCommands(),
      CommandCommands(),
      AclCommands(),
      OutboundCommands(),
  });
  for (const commands::Module& module : commands::Modules()) groups.push_back(module.commands);
  return groups;
}

const CommandTable& CommandTable::All() {
  static const CommandTable table(AllGroups());
  return table;
}

const commands::CommandSpec* FindCommandSpec(std::string_view name) {
  const Command* command = CommandTable::All().Find(name);
  return command == nullptr ? nullptr : command->spec;
}

}  // namespace metastore::server
