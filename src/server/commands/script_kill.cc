// SCRIPT KILL and FUNCTION KILL. Either ends a script or a function.
#include <string_view>

#include "commands/script_table.h"
#include "replica/scripts/supervisor.h"
#include "server/dispatch/local_context.h"

namespace metastore::commands {

Status KillScript(server::LocalContext& ctx, Args, resp::Writer& reply) {
  replica::ScriptSupervisor* scripts = ctx.replica().scripts();
  if (scripts == nullptr) return NotBusy();
  if (ctx.in_transaction()) {
    if (!scripts->KillWithoutWaiting()) return NotBusy();
    reply.Ok();
    return Status::Ok();
  }
  ctx.AnswerLater([scripts](replica::Replica& replica, replica::Lane lane, uint64_t ticket) {
    scripts->Kill([&replica, lane, ticket](std::string_view encoded) {
      replica.Reply(lane, ticket, encoded);
    });
  });
  return Status::Ok();
}

}  // namespace metastore::commands
