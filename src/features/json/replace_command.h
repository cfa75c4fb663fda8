// JSON.REPLACE, which Redis does not have. It is to documents what SET is to strings: one atomic
// write replaces a key of any type and its TTL. The HTTP API needs that for PUT.
#pragma once

#include "commands/core/command_spec.h"

namespace metastore::json {

// May throw LimitReached, like the handlers in handlers.h.
Status ReplaceDocument(commands::WriteContext& ctx, commands::Args args, resp::Writer& reply);

}  // namespace metastore::json
