// DEBUG PROTOCOL and DEBUG ERROR, with which client libraries test their parsers. The replies
// depend on the arguments alone, so scripts may call them.
#pragma once

#include "commands/core/context.h"

namespace metastore::commands {

// Requires the arguments of DEBUG.
bool IsDebugReply(Args args);
// A script gets neither attributes nor pushes.
Status WriteDebugReply(Args args, resp::Writer& reply, bool in_script);

}  // namespace metastore::commands
