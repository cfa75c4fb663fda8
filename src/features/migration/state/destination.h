// Where COPY and MOVE put their key. Key specifications name no databases, so code that follows the
// keys of a source's commands must also ask this.
#pragma once

#include <optional>
#include <string_view>

#include "commands/core/command_spec.h"

namespace metastore::migration {

struct Destination {
  int db = 0;  // may be one that metaStore does not have
  std::string_view key;
};

// Nothing for other commands, and for an invalid database number. The arity must fit.
std::optional<Destination> DestinationOf(const commands::CommandSpec& spec, int selected_db,
                                         commands::Args args);

}  // namespace metastore::migration
