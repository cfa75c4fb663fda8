// HELP, which commands with subcommands have.
#pragma once

#include <initializer_list>
#include <string_view>

#include "resp/writer.h"

namespace metastore::commands {

// The reply of `<CONTAINER> HELP`: Redis's first and last lines around these.
void WriteHelp(std::string_view container, std::initializer_list<std::string_view> lines,
               resp::Writer& reply);

}  // namespace metastore::commands
