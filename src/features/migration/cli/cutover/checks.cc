#include "features/migration/cli/cutover/checks.h"

#include <fmt/format.h>

#include <set>
#include <string>
#include <vector>

#include "base/parse.h"
#include "cli/subcommands/progress.h"
#include "client/server_info.h"
#include "features/migration/cli/compare/fingerprint.h"
#include "features/migration/node/module_commands.h"
#include "features/migration/state/portable_libraries.h"

namespace metastore::migration {
namespace {

using client::InfoField;

constexpr uint64_t kTargetDatabases = 16;
constexpr uint64_t kAdvisedBacklogBytes = 16 << 20;

Status CheckDatabases(const Server& master, bool is_strict, bool skips_unsupported) {
  for (const std::string& line : SplitAtAny(master.info, "\r\n")) {
    if (!line.starts_with("db")) continue;
    const uint64_t db = NumberIn(line.substr(2, line.find(':') - 2));
    if (db < (is_strict ? 1 : kTargetDatabases)) continue;
    if (skips_unsupported && db >= kTargetDatabases) continue;
    const std::string limit = is_strict
                                  ? "cluster-strict allows only database 0"
                                  : fmt::format("metaStore has {} databases", kTargetDatabases);
    return Status::InvalidArgument(
        fmt::format("{} has keys in database {}, and {}; move them first{}", master.endpoint.Name(),
                    db, limit, db < kTargetDatabases ? "" : ", or use --skip-unsupported"));
  }
  return Status::Ok();
}

// The warnings are advice, so a server that refuses a question just causes none.
void FindMissingCommands(Remote* master, Remote* target, std::set<std::string>* warnings) {
  constexpr std::string_view kPrefix = "cmdstat_";
  const Result<resp::Value> statistics = master->Call({"INFO", "commandstats"});
  if (!statistics.ok()) return;
  for (const std::string& line : SplitAtAny(statistics->text, "\r\n")) {
    if (!line.starts_with(kPrefix)) continue;
    const std::string name = line.substr(kPrefix.size(), line.find_first_of("|:") - kPrefix.size());
    const Result<resp::Value> known = target->Call({"COMMAND", "INFO", name});
    if (known.ok() && known->children.size() == 1 && known->children[0].IsNull()) {
      warnings->insert(fmt::format("the source has run '{}', which metaStore lacks", name));
    }
  }
}

std::vector<std::string> QuoteMissing(const resp::Value& wanted, const resp::Value& present) {
  std::set<std::string> missing;
  for (const resp::Value& name : wanted.children) missing.insert(name.text);
  for (const resp::Value& name : present.children) missing.erase(name.text);
  std::vector<std::string> quoted;
  for (const std::string& name : missing) resp::AppendQuoted(name, &quoted.emplace_back());
  return quoted;
}

void FindMissingUsers(Remote* master, Remote* target, std::set<std::string>* warnings) {
  const Result<resp::Value> wanted = master->Call({"ACL", "USERS"});
  const Result<resp::Value> present = target->Call({"ACL", "USERS"});
  if (!wanted.ok() || !present.ok()) return;
  for (const std::string& user : QuoteMissing(*wanted, *present)) {
    warnings->insert("the target lacks the ACL user " + user + "; users are not copied");
  }
}

bool HasModule(const Server& server, std::string_view module) {
  return server.info.find(fmt::format("module:name={},", module)) != std::string::npos;
}

void FindMissingIndexes(Remote* master, Remote* target, std::set<std::string>* warnings) {
  const Result<resp::Value> wanted = master->Call({"FT._LIST"});
  const Result<resp::Value> present = wanted.ok() ? target->Call({"FT._LIST"}) : wanted;
  if (!present.ok()) {
    warnings->insert("search indexes may be missing: " + present.status().message());
    return;
  }
  for (const std::string& name : QuoteMissing(*wanted, *present)) {
    warnings->insert("the search index " + name +
                     " was not created; run FT.CREATE on the target after the cutover");
  }
}

void CheckFilterDefaults(Remote* remote, std::set<std::string>* warnings) {
  const Result<resp::Value> options = remote->Call({"CONFIG", "GET", kFilterOptions});
  const Status same = options.ok() ? migration::CheckFilterDefaults(*options) : Status::Ok();
  if (!same.ok()) warnings->insert(same.message() + " after the cutover");
}

}  // namespace

Status CheckTarget(Remote* target) {
  const Result<std::string> info = target->Info();
  RETURN_IF_ERROR(info.status());
  if (InfoField(*info, "metastore_version").empty()) {
    return Status::InvalidArgument("the target " + target->name() +
                                   " is not a metaStore node; name the source first");
  }
  if (const Result<std::string> closed = target->Option("read-only");
      closed.ok() && *closed == "yes") {
    return Status::InvalidArgument(
        "the target is read-only, as after a rollback; to migrate again, run CONFIG SET read-only "
        "no and empty it");
  }
  return Status::Ok();
}

Status CheckSource(const Deployment& source, Remote* target, bool skips_unsupported) {
  std::set<std::string> warnings;
  const Result<std::string> strict = target->Option("cluster-strict");
  for (const Server* master : source.Masters()) {
    RETURN_IF_ERROR(CheckDatabases(*master, strict.ok() && *strict == "yes", skips_unsupported));
    Remote remote(master->endpoint);
    if (HasModule(*master, "bf")) CheckFilterDefaults(&remote, &warnings);
    FindMissingCommands(&remote, target, &warnings);
    FindMissingUsers(&remote, target, &warnings);
    if (NumberIn(InfoField(master->info, "repl_backlog_size")) < kAdvisedBacklogBytes) {
      warnings.insert(
          "the source's repl-backlog-size is below 16mb, so a broken link may need a new snapshot");
    }
  }
  for (const std::string& warning : warnings) PrintNotice("Warning: " + warning + ".");
  return Status::Ok();
}

std::set<std::string> CheckIndexes(const Deployment& source, const TargetState& state,
                                   Remote* target) {
  std::set<std::string> warnings;
  for (const Server* master : source.Masters()) {
    if (!source.is_metastore && !HasModule(*master, "search")) continue;
    Remote remote(master->endpoint);
    FindMissingIndexes(&remote, target, &warnings);
  }
  for (const ImportLink& link : state.links) {
    if (link.index_refusals == 0) continue;
    warnings.insert(fmt::format(
        "the import has refused {} of the index commands from {}, so an index may be missing or "
        "outdated; the nodes' logs list them, and the latest is: {}",
        link.index_refusals, link.source, link.index_refusal));
  }
  return warnings;
}

Status CheckSourceCanHold(const Deployment& source, const client::Endpoint& cluster) {
  const Server& master = *source.Masters()[0];
  if (source.is_metastore) return Status::Ok();
  const uint64_t limit = NumberIn(InfoField(master.info, "maxmemory"));
  if (master.is_standby && limit > 0 && NumberIn(InfoField(master.info, "used_memory")) > limit) {
    return Status::InvalidArgument(
        master.endpoint.Name() +
        " is above its maxmemory, so as a master it would evict keys or refuse writes; raise that, "
        "or add --allow-loss");
  }
  const bool is_valkey = !InfoField(master.info, "valkey_version").empty();
  const Result<resp::Value> libraries = Remote(cluster).Call({"FUNCTION", "LIST", "WITHCODE"});
  if (!libraries.ok()) return Status::Ok();  // The comparison has the last word.
  for (const resp::Value& library : libraries->children) {
    const std::string& code = FieldOf(library, "library_code").text;
    if (Loads(is_valkey ? Loader::kValkey : Loader::kRedis, code)) continue;
    return Status::InvalidArgument(DescribeRefusal(code) +
                                   ", or add --allow-loss --no-compare to go back without it");
  }
  return Status::Ok();
}

}  // namespace metastore::migration
