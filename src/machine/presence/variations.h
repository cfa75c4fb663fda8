// The polls of idle workers differ only in details. A blocking command is therefore split into its
// shape, which the polls share, and a variation of a few bytes:
//
//   a pop of several keys   the order of the keys, as the digits of a number with falling bases
//   XREADGROUP              consumer:bytes
//   other commands          nothing
//
// The timeout of a pop belongs to neither, because only the client's node acts on it.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "commands/core/command_spec.h"

namespace metastore::replica {

// Appends bytes to *shape that are equal for commands of one shape, and returns the variation. The
// command must use the wait queues.
std::string SplitCommand(const commands::CommandSpec& spec, commands::Args args,
                         std::string* shape);

// Turns a command into the one of the same shape that has this variation, to which *args may then
// point. An empty variation changes nothing, and any other bytes give some command of the shape.
void ApplyVariation(const commands::CommandSpec& spec, std::string_view variation,
                    std::vector<std::string_view>* args);

}  // namespace metastore::replica
