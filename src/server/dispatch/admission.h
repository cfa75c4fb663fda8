// Admission: which command a client has said, and whether it may run for that client now. What may
// not is answered with Redis's words and leaves no trace but in the statistics.
#pragma once

#include <string_view>

#include "base/status.h"
#include "commands/core/command_table.h"
#include "config/settings.h"
#include "server/dispatch/permissions.h"
#include "server/dispatch/version_gate.h"
#include "server/node/server.h"
#include "server/session/session.h"

namespace metastore::server {

// Whether a command is the first line, or the Host line, of an HTTP request. A web page can make
// its reader's browser send one to this port, with commands as the body. Neither word is a command.
bool IsHttpLine(commands::Args args);

class Admission {
 public:
  // The pointers outlive the object.
  Admission(Server* server, const Settings* settings, Permissions* permissions,
            VersionGate* versions, LoopStats* stats)
      : server_(server),
        settings_(settings),
        permissions_(permissions),
        versions_(versions),
        stats_(stats) {}

  // The command or subcommand that the arguments begin with. Null: *refusal says why it may not
  // run; kBusy: not yet (Permissions::Check, VersionGate::Check).
  const Command* Find(Session* session, commands::Args args, Status* refusal) const;

 private:
  // Admits the command after a prefix as if it had been sent alone.
  Status AdmitInner(Session* session, const Command& prefix, commands::Args args) const;

  Server* const server_;
  const Settings* const settings_;
  Permissions* const permissions_;
  VersionGate* const versions_;
  LoopStats* const stats_;
};

}  // namespace metastore::server
