// Viewer: a user who looks at one database through /-/keys. It may see what the ACL would let it
// read with commands.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "acl/user.h"
#include "commands/core/command_table.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/view.h"

namespace metastore::net {

struct Viewer {
  // Whether it may run the command, or the command's subcommand, on the key.
  bool May(std::string_view command, std::string_view subcommand, std::string_view key) const {
    if (user.MayDoEverything()) return true;
    const server::Command* found = server::CommandTable::All().Find(command);
    const commands::NamedCommand named =
        subcommand.empty()
            ? commands::NamedCommand{found->spec}
            : commands::NamedCommand{found->FindSubcommand(subcommand)->spec, found->spec};
    // The ACL checks no key patterns unless the number of arguments fits the command.
    std::vector<std::string_view> args(std::abs(named.spec->arity), key);
    args[0] = command;
    if (!subcommand.empty()) args[1] = subcommand;
    const std::string stream =
        user.IsConfined() ? engine::ReadClusterSettings(view).change_stream : "";
    return user.Check(named, args, {db, stream}).ok();
  }

  const engine::View& view;
  const commands::User& user;
  int db = 0;
};

}  // namespace metastore::net
