#include "commands/run/admission.h"

#include "acl/user.h"
#include "commands/core/categories.h"
#include "commands/core/errors.h"
#include "commands/core/named_databases.h"
#include "engine/core/cluster_settings.h"
#include "engine/core/uncharged.h"
#include "resp/refusal.h"

namespace metastore::commands {
namespace {

// MOVE adds nothing to the cluster, but it does to a database.
Status CheckRoom(const WriteRules& rules, const CommandSpec& spec, int db, Args args) {
  if (!rules.out_of_memory && rules.full_databases == 0) return Status::Ok();
  const std::vector<NamedDatabase> named = NamedDatabases(spec, args);
  if (named.empty() || spec.keys.step == 0)
    return (spec.flags & kDenyOom) != 0 ? rules.CheckRoom(db) : Status::Ok();
  const bool may_grow = (spec.flags & kDenyOom) != 0 || !rules.out_of_memory;
  return may_grow ? rules.CheckRoom(named.back().db) : Status::Ok();
}

Status CheckScriptSpace(const EnclosingScript& script, int db, Args args, WriteRules* rules) {
  const CommandSpec& spec = *script.command.spec;
  if (script.may_add_data) return Status::Ok();
  Status room = CheckRoom(*rules, spec, db, args);
  if (room.ok() && rules->low_disk && NeedsDiskSpace(spec)) room = resp::kDiskFull.ToStatus();
  if (!room.ok()) rules->refused_script = !script.has_effects;
  return room;
}

Verdict CheckPermission(const Route& route, int db, Args args) {
  const User& user = *route.sender.user;
  const NamedCommand& command = route.script->command;
  const bool may_name_stream = (CategoriesOf(*command.spec) & (kAclStream | kAclKeyspace)) != 0;
  if (db != 0 || !may_name_stream || !user.IsConfined()) return user.Check(command, args, {db});
  const engine::UnpaidWork unpaid(*route.view);
  return user.Check(command, args, {db, engine::ReadClusterSettings(*route.view).change_stream});
}

// Only the client's own node records it for ACL LOG.
void RecordDenial(const Route& route, Verdict verdict, Args args) {
  if (route.txn == nullptr || !route.sender.is_own) return;
  route.txn->events().Deny(ObjectOf(verdict, route.script->command, args), ReasonOf(verdict));
}

}  // namespace

Status AdmitWrite(const Route& route, const CommandSpec& spec, int db, Args args) {
  const engine::Txn& txn = *route.txn;
  if (route.kind == Route::kLog) {
    if (IsReadOnlyFor(txn, spec)) return errors::ReadOnly();
    if (route.entry->limits_weight(txn) && txn.weight().bytes() >= engine::kMaxEntryWeight) {
      return errors::EntryTooLarge();
    }
  }
  return CheckRoom(RulesOf(txn), spec, db, args);
}

Status AdmitScriptCall(const Route& route, int db, Args args) {
  const NamedCommand& command = route.script->command;
  if (route.txn != nullptr && IsReadOnlyFor(*route.txn, *command.spec)) return errors::ReadOnly();
  if (route.txn != nullptr && command.spec->handler.write != nullptr) {
    WriteRules& rules = RulesOf(*route.txn);
    RETURN_IF_ERROR(CheckScriptSpace(*route.script, db, args, &rules));
    if (rules.is_over_http && IsAdministrative(*command.spec)) {
      RecordDenial(route, {Denial::kCommand}, args);
      return errors::Custom(kAdminOverHttpError);
    }
  }
  if (const User* user = route.sender.user) {
    if (const Verdict verdict = CheckPermission(route, db, args); !verdict.ok()) {
      RecordDenial(route, verdict, args);
      return errors::Custom("ERR ACL failure in script: " + user->Explain(verdict, command, args));
    }
  }
  return route.script->BeginCall(args);
}

}  // namespace metastore::commands
