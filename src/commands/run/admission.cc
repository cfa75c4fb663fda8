#include "commands/run/admission.h"

#include "acl/user.h"
#include "commands/core/errors.h"
#include "resp/refusal.h"

namespace metastore::commands {
namespace {

Status CheckScriptSpace(const EnclosingScript& script, WriteRules* rules) {
  const CommandSpec& spec = *script.command.spec;
  if ((spec.flags & kDenyOom) == 0 || script.may_add_data) return Status::Ok();
  if (!rules->out_of_memory && !(rules->low_disk && NeedsDiskSpace(spec))) return Status::Ok();
  rules->refused_script = !script.has_effects;
  return (rules->out_of_memory ? resp::kOverMaxMemory : resp::kDiskFull).ToStatus();
}

// Only the client's own node records it for ACL LOG.
void RecordDenial(const Route& route, Verdict verdict, Args args) {
  if (route.txn == nullptr || !route.sender.is_own) return;
  route.txn->events().Deny(ObjectOf(verdict, route.script->command, args), ReasonOf(verdict));
}

}  // namespace

Status AdmitWrite(const Route& route, const CommandSpec& spec) {
  const engine::Txn& txn = *route.txn;
  if (route.kind == Route::kLog) {
    if (IsReadOnlyFor(txn, spec)) return errors::ReadOnly();
    if (route.entry->limits_weight(txn) && txn.weight().bytes() >= engine::kMaxEntryWeight) {
      return errors::EntryTooLarge();
    }
  }
  const bool lacks_memory = (spec.flags & kDenyOom) != 0 && RulesOf(txn).out_of_memory;
  return lacks_memory ? resp::kOverMaxMemory.ToStatus() : Status::Ok();
}

Status AdmitScriptCall(const Route& route, Args args) {
  const NamedCommand& command = route.script->command;
  if (route.txn != nullptr && IsReadOnlyFor(*route.txn, *command.spec)) return errors::ReadOnly();
  if (route.txn != nullptr && command.spec->handler.write != nullptr) {
    WriteRules& rules = RulesOf(*route.txn);
    RETURN_IF_ERROR(CheckScriptSpace(*route.script, &rules));
    if (rules.is_over_http && IsAdministrative(*command.spec)) {
      RecordDenial(route, {Denial::kCommand}, args);
      return errors::Custom(kAdminOverHttpError);
    }
  }
  if (const User* user = route.sender.user) {
    if (const Verdict verdict = user->Check(command, args); !verdict.ok()) {
      RecordDenial(route, verdict, args);
      return errors::Custom("ERR ACL failure in script: " + user->Explain(verdict, command, args));
    }
  }
  return route.script->BeginCall(args);
}

}  // namespace metastore::commands
