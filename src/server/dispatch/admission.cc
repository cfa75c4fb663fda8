#include "server/dispatch/admission.h"

#include <string>

#include "acl/rule_versions.h"
#include "base/parse.h"
#include "commands/core/errors.h"
#include "commands/core/keys.h"
#include "commands/core/write_rules.h"
#include "engine/core/released_versions.h"
#include "machine/prefix.h"
#include "resp/refusal.h"
#include "server/dispatch/local_access.h"
#include "server/dispatch/sentinel_port.h"
#include "server/node/server.h"
#include "server/session/open_transactions.h"

namespace metastore::server {
namespace {

using commands::Args;
namespace errors = commands::errors;

// For ACL SETUSER.
Status CheckRules(Args args, VersionGate* versions) {
  for (const std::string_view rule : args.subspan(3)) {
    RETURN_IF_ERROR(versions->Require(rule, commands::MachineVersionOfRule(rule, FindCommandSpec)));
  }
  return Status::Ok();
}

std::string UnknownCommand(Args args) {
  std::string line = "ERR unknown command '";
  line.append(args[0].substr(0, 128));
  line.append("', with args beginning with: ");
  size_t shown = 0;
  for (size_t i = 1; i < args.size() && shown < 128; ++i) {
    std::string_view arg = args[i].substr(0, 128 - shown);
    line.append("'").append(arg).append("' ");
    shown += arg.size() + 3;
  }
  return line;
}

// In RESP2 a message cannot be told from a reply, so subscribers may do little else.
bool MayRunWhileSubscribed(const Session& session, const Command& command) {
  return session.protocol != 2 || session.listening.subscriptions() == 0 ||
         command.spec->Has(commands::Trait::kWhileSubscribed);
}

Status CheckOnFullDisk(const commands::CommandSpec& spec, const Server& server) {
  // Apply decides about scripts.
  if ((spec.flags & commands::kRunsScript) != 0 || !commands::NeedsDiskSpace(spec)) {
    return Status::Ok();
  }
  const uint64_t backup_held_bytes = server.saved_copy_bytes();
  if (backup_held_bytes == 0) return resp::kDiskFull.ToStatus();
  const std::string reason = resp::kDiskFull.Text() + " The last SAVE holds " +
                             std::to_string(backup_held_bytes) +
                             " bytes: remove backup/ from the data directory.";
  return resp::Refusal{resp::Cause::kDiskFull, reason}.ToStatus();
}

}  // namespace

bool IsHttpLine(Args args) {
  return EqualsIgnoreCase(args[0], "POST") || EqualsIgnoreCase(args[0], "Host:");
}

Status Admission::AdmitInner(Session* session, const Command& prefix, Args args) const {
  Status status = replica::CheckPrefix(*prefix.spec, args, FindCommandSpec);
  if (!status.ok()) return status;
  const Args inner = replica::InnerArgs(*prefix.spec, args);
  if (!inner.empty()) return Find(session, inner, &status) != nullptr ? Status::Ok() : status;
  return OpenTransactions::IsOpen(*session) ? Status::Ok() : errors::WrongArity(prefix.full_name);
}

const Command* Admission::Find(Session* session, Args args, Status* refusal) const {
  const Command* command = server_->commands().Find(args[0]);
  if (command == nullptr) {
    *refusal = errors::Custom(UnknownCommand(args));
    return nullptr;
  }
  if (!command->subcommands.empty() && args.size() >= 2) {
    const Command* subcommand = command->FindSubcommand(args[1]);
    if (subcommand == nullptr) {
      *refusal = errors::UnknownSubcommand(command->full_name, args[1]);
      return nullptr;
    }
    command = subcommand;
  }
  // ACL LOG and CLIENT LIST name a command that is refused, too.
  session->usage.last_command = command;
  const commands::CommandSpec& spec = *command->spec;
  const commands::Handler& handler = spec.handler;
  // A container without a subcommand has no handler.
  const bool runs = handler.read != nullptr || handler.write != nullptr || handler.local != nullptr;
  if (!commands::ArityFits(spec, args) || !runs) {
    *refusal = errors::WrongArity(command->full_name);
  } else if (!permissions_->MayDoEverything(*session) &&
             !(*refusal = permissions_->Check(session, *command, args)).ok()) {
    // It says why.
  } else if (spec.Has(commands::Trait::kDebugs) && !MayDebug(*server_, *session)) {
    *refusal = errors::Custom(kDebugDisabledError);
  } else if ((spec.flags & commands::kNeedsCluster) != 0 && !settings_->cluster_enabled) {
    *refusal = errors::Custom("ERR This instance has cluster support disabled");
  } else if (session->identity.by_sentinel_port() &&
             !(*refusal = CheckOnSentinelPort(*command)).ok()) {
    // The refusal names the port to use.
  } else if (session->listening.monitor && (handler.read != nullptr || handler.write != nullptr)) {
    *refusal = errors::Custom("ERR Replica can't interact with the keyspace");
  } else if (!MayRunWhileSubscribed(*session, *command)) {
    *refusal = errors::Custom(
        "ERR Can't execute '" + command->full_name +
        "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
        "context");
  } else if ((spec.flags & commands::kDenyOom) != 0 && server_->DiskNearlyFull() &&
             !(*refusal = CheckOnFullDisk(spec, *server_)).ok()) {
    // The refusal names the remedy.
  } else if (spec.seal != nullptr && !(*refusal = CheckRules(args, versions_)).ok()) {
    // An older member would not know a name in the rule.
  } else if (spec.machine_version == 0 || (*refusal = versions_->Check(*command)).ok()) {
    if (!replica::IsPrefix(spec) || (*refusal = AdmitInner(session, *command, args)).ok()) {
      return command;
    }
  }
  if (refusal->code() != Code::kBusy) stats_->command(command->index).rejected.Add(1);
  return nullptr;
}

}  // namespace metastore::server
