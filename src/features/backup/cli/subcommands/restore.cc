// The command line of `metaStore restore`; tools/restore.h does the work.
#include "features/backup/cli/restore.h"

#include "base/parse.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "commands/core/command_table.h"
#include "config/settings.h"
#include "disk/restore_mark.h"
#include "features/backup/cli/backup_listing.h"
#include "features/backup/cli/restore_shards.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/backup/cli/tools.h"

namespace metastore::backup {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore restore --from PATH --data-dir DIR [--until POINT] [--id N] [--peer-url "
    "URL]\n"
    "       metaStore restore --from PATH --list\n"
    "\n"
    "Creates a new single-node cluster from a backup and the log that was archived after it.\n"
    "To restore onto several machines, start each node with --restore-from instead.\n"
    "Several shards are restored into DIR/shard-N. They serve after metaStore shard attach.\n";

cli::TakeValue IntoNodeId(raft::NodeId* id) {
  return [id](const std::string& value) {
    if (ParseUint64(value, id) && *id >= 1 && *id <= server::kMaxMembers) return Status::Ok();
    return Status::InvalidArgument("an ID is a number from 1 to " +
                                   std::to_string(server::kMaxMembers));
  };
}

cli::TakeValue IntoPeerUrls(cli::Arguments* urls) {
  return
      [urls](const std::string& value) { return cli::IntoPeerUrl(&urls->emplace_back())(value); };
}

Status ListOne(const cli::Arguments& paths, const std::optional<LogPoint>& until) {
  const Result<Catalog> catalog = Catalog::Open(paths, until);
  if (catalog.ok() && !catalog->choice.empty()) cli::PrintNote(catalog->choice);
  return catalog.ok() ? ListBackups(*catalog, cli::PrintLine) : catalog.status();
}

Status List(const ShardSources& sources, const std::optional<LogPoint>& until) {
  if (!sources.has_several()) return ListOne(sources.paths, until);
  Status first_error;
  for (const auto& [id, paths] : sources.by_shard) {
    cli::PrintLine("shard   " + std::to_string(id));
    const Status listed = ListOne(paths, until);
    if (first_error.ok()) first_error = listed;
  }
  return first_error;
}

int RunRestore(cli::CommandLine* line) {
  RestoreSource source{.from = {}, .find_command = server::FindCommandSpec};
  replica::NewClusterOptions target;
  cli::Arguments peer_urls;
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
  line->Add("--peer-url URL", IntoPeerUrls(&peer_urls),
            "http://HOST:PORT of the new node (that of its ID in the backup's cluster);\n"
            "with several shards, repeat it for each in the order of their numbers");
  line->Add("--shard N", Into(&source.shard), "restore only this shard, into DIR itself");
  line->Add("--list", Into(&lists), "only show the backups and the ranges of the archived log");
  if (const auto exit_code = line->Parse(kPointHelp)) return *exit_code;
  if (lists != target.data_dir.empty()) return line->Refuse("give either --data-dir or --list");
  const Result<ShardSources> sources = ShardSources::Find(source.from, source.shard);
  if (!sources.ok()) return line->Finish(sources.status());
  if (!sources->ignored.empty()) cli::PrintNote(sources->ignored);
  if (lists) return line->Finish(List(*sources, source.until));
  PrepareForReplay();
  source.from = sources->paths;
  if (!peer_urls.empty()) target.peer_url = peer_urls.back();
  Result<std::string> report = Status::NotFound();
  const Status restored = engine::RestoreUnderMark(target.data_dir, [&] {
    report = sources->has_several() ? RestoreShards(*sources, source, target.data_dir, peer_urls)
                                    : Restore(source, target);
    return report.status();
  });
  if (restored.ok()) cli::PrintLine(*report);
  return line->Finish(restored);
}

}  // namespace

const cli::Subcommand kRestore = {"restore", "restores a backup, or a point in time", kUsage,
                                  RunRestore};

}  // namespace metastore::backup
