// RunCommand: the one function that calls handlers. A rule that must hold for every command belongs
// here, where all routes meet. Any thread.
#pragma once

#include "commands/core/command_spec.h"
#include "commands/run/route.h"
#include "resp/writer.h"

namespace metastore::commands {

struct Outcome {
  Status status;
  // The sink of the reply has stopped the handler. The status is Ok, and the reply is incomplete.
  bool is_reply_left = false;
};

// Admits the command, counts its lookups and uses of keys, opens its budget, and calls its handler.
// A write in the log that reaches a limit is rolled back. After any error, that error replaces
// whatever the handler has left in the buffer of `reply`.
//
// The exceptions that end more than one command pass through; base/unwind.h says who catches them.
Outcome RunCommand(const Route& route, const CommandSpec& spec, int db, Args args,
                   resp::Writer& reply);

inline Status RunLocal(server::LocalContext* context, const CommandSpec& spec, Args args,
                       resp::Writer& reply) {
  return RunCommand({.kind = Route::kLocal, .local = context}, spec, /*db=*/0, args, reply).status;
}

}  // namespace metastore::commands
