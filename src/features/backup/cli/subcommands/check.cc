// `metaStore check` with the flags for backups; tools/check.h and tools/check_backup.h do the work.
#include "cli/tools/check.h"

#include "cli/subcommands/command_line.h"
#include "commands/core/command_table.h"
#include "disk/stream_files.h"
#include "features/backup/cli/check_backup.h"
#include "features/backup/cli/restore_shards.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/backup/cli/tools.h"

namespace metastore::backup {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore check --data-dir DIR [--findings N]\n"
    "       metaStore check --from PATH [--checksums-only] [--findings N]\n"
    "\n"
    "Verifies the directory of a stopped node, or backups, without changing them: identity, log,\n"
    "checksums, records, expiry index and counters. Replicas that hold the same bytes show the\n"
    "same state digest, even if one has applied additional empty entries.\n"
    "Exit code 0: clean. 1: damaged. 2: not checked.\n";

int RunCheck(cli::CommandLine* line) {
  std::string data_dir;
  CheckBackupOptions options;
  options.source.find_command = server::FindCommandSpec;
  line->Add("--data-dir DIR", Into(&data_dir), "the directory of a stopped node").excludes =
      "--from";
  line->Add("--from PATH", Into(&options.source.from),
            "backups and the archived log, as for metaStore restore");
  line->Add("--shard N", Into(&options.source.shard), "check only this shard's backups").needs =
      "--from";
  line->Add("--checksums-only", Into(&options.checksums_only),
            "do not restore the latest state in $TMPDIR to check its records")
      .needs = "--from";
  line->Add("--findings N", Into(&options.findings_per_kind),
            "show at most N findings of each kind (10)");
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (!options.source.from.empty()) {
    PrepareForReplay();
    return CheckBackupsOfShards(options, cli::PrintLine, cli::PrintNote);
  }
  if (data_dir.empty()) return line->Refuse("--data-dir or --from is required");
  if (Exists(data_dir) && !IsDirectory(data_dir)) {
    cli::PrintLine("metaStore check: " + data_dir +
                   " is not a directory; for an archive, use --from");
    return replica::kCheckNotDone;
  }
  replica::CheckOptions node;
  node.data_dir = data_dir;
  node.findings_per_kind = options.findings_per_kind;
  return replica::CheckDataDirectory(node, cli::PrintLine, cli::PrintNote);
}

}  // namespace

const cli::Subcommand kCheckWithBackups = {
    "check", "verifies a stopped node's directory, or backups", kUsage, RunCheck};

}  // namespace metastore::backup
