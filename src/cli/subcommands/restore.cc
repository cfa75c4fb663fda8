// The command line of `metaStore restore`; tools/restore.h does the work.
#include "cli/tools/restore.h"

#include "base/parse.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/stored_data.h"
#include "cli/subcommands/table.h"
#include "cli/tools/backup_listing.h"
#include "commands/core/command_table.h"
#include "config/settings.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore restore --from PATH --data-dir DIR [--until POINT] [--id N] [--peer-url "
    "URL]\n"
    "       metaStore restore --from PATH --list\n"
    "\n"
    "Creates a new single-node cluster from a backup and the log that was archived after it.\n"
    "To restore onto several machines, start each node with --restore-from instead.\n";

TakeValue IntoNodeId(raft::NodeId* id) {
  return [id](const std::string& value) {
    if (ParseUint64(value, id) && *id >= 1 && *id <= server::kMaxMembers) return Status::Ok();
    return Status::InvalidArgument("an ID is a number from 1 to " +
                                   std::to_string(server::kMaxMembers));
  };
}

int RunRestore(CommandLine* line) {
  backup::RestoreSource source{.from = {}, .find_command = server::FindCommandSpec};
  replica::NewClusterOptions target;
  bool lists = false;
  line->Add("--from PATH", Into(&source.from),
            "an archive (- is standard input), a backup-dir, a manifest in it, or the\n"
            "directory that SAVE wrote; repeat it to add other nodes' backup-dir")
      .required = true;
  line->Add("--data-dir DIR", Into(&target.data_dir),
            "the new node's directory, which must be empty or absent");
  line->Add("--until POINT", Into(&source.until),
            "stop just before this point (the end of the archived log)");
  line->Add("--id N", IntoNodeId(&source.id),
            "the new node's ID (that of the node that took the backup)");
  line->Add("--peer-url URL", IntoPeerUrl(&target.peer_url),
            "http://HOST:PORT of the new node (that of its ID in the backup's cluster)");
  line->Add("--list", Into(&lists), "only show the backups and the ranges of the archived log");
  if (const auto exit_code = line->Parse(kPointHelp)) return *exit_code;
  if (lists != target.data_dir.empty()) return line->Refuse("give either --data-dir or --list");
  if (lists) {
    const Result<backup::Catalog> catalog = backup::Catalog::Open(source.from, source.until);
    if (catalog.ok() && !catalog->choice.empty()) PrintNote(catalog->choice);
    return line->Finish(catalog.ok() ? ListBackups(*catalog, PrintLine) : catalog.status());
  }
  PrepareForReplay();
  const Result<std::string> report = backup::Restore(source, target);
  if (report.ok()) PrintLine(*report);
  return line->Finish(report.status());
}

}  // namespace

const Subcommand kRestore = {"restore", "restores a backup, or a point in time", kUsage,
                             RunRestore};

}  // namespace metastore::cli
