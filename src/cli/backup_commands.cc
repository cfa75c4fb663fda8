#include "cli/backup_commands.h"

#include <signal.h>
#include <unistd.h>

#include "cli/tool_flags.h"
#include "cli/tools/backup_listing.h"
#include "cli/tools/check_backup.h"
#include "cli/tools/download.h"
#include "cli/tools/restore.h"
#include "client/endpoint.h"
#include "commands/core/command_table.h"
#include "machine/membership_change.h"

namespace metastore {
namespace {

using namespace tool;

constexpr char kBackupUsage[] =
    "Usage: metaStore backup --output FILE [connection options]\n"
    "\n"
    "Downloads a checksummed archive from any node of a running cluster. It holds every write "
    "that\n"
    "was acknowledged before the command. FILE appears only when it is complete; - is standard\n"
    "output. The user needs the ACL rules +archive %R~*.\n"
    "\n";

constexpr char kRestoreUsage[] =
    "Usage: metaStore restore --from PATH --data-dir DIR [--until POINT] [--peer-url URL]\n"
    "       metaStore restore --from PATH --list\n"
    "\n"
    "Creates a new single-node cluster from a backup and the log that was archived after it.\n"
    "\n"
    "  --from PATH     an archive (- is standard input), a backup-dir, a manifest in it, or the\n"
    "                  directory that SAVE wrote; repeat it to add other nodes' backup-dir\n"
    "  --data-dir DIR  the new node's directory, which must be empty or absent\n"
    "  --until POINT   stop just before this point (the end of the archived log)\n"
    "  --peer-url URL  http://HOST:PORT of the new node (that of the node that took the backup)\n"
    "  --list          only show the backups and the ranges of the archived log\n"
    "\n";

constexpr char kLogUsage[] =
    "Usage: metaStore log --from DIR [--since POINT] [--until POINT] [--match PATTERN]\n"
    "\n"
    "Lists the write commands in the log archive. The first column is the position to give to\n"
    "metaStore restore --until for the state just before that command.\n"
    "\n"
    "  --from DIR       a backup-dir; repeat it to add those of other nodes\n"
    "  --match PATTERN  a case-insensitive glob for the command's name or any argument\n"
    "\n";

constexpr char kPointUsage[] =
    "POINT is a log entry (1234), a command in it (1234.5), or a time (2026-01-02T03:04:05Z,\n"
    "2026-01-02T04:04:05.678+01:00, or @1767323045 in Unix seconds).\n";

}  // namespace

int BackupMain(const Arguments& args) {
  if (PrintHelpIfAsked(args, kBackupUsage, client::kEndpointUsage)) return 0;
  Arguments rest = args;
  const Result<client::Endpoint> endpoint = client::TakeEndpointFlags(&rest);
  std::string output;
  const Status read =
      endpoint.ok() ? ReadFlags(rest, {{"--output", Into(&output)}}) : endpoint.status();
  if (!read.ok()) return BadFlags("backup", read.message());
  if (output == "-" && ::isatty(STDOUT_FILENO) != 0) {
    return BadFlags("backup", "standard output is a terminal");
  }
  ::signal(SIGPIPE, SIG_IGN);
  backup::FailReadsOnInterrupt();
  const Result<backup::Manifest> manifest = backup::Download(*endpoint, output);
  if (manifest.ok()) PrintNote("Backup complete: " + manifest->Describe());
  return Finish("backup", manifest.status());
}

int RestoreMain(const Arguments& args) {
  if (PrintHelpIfAsked(args, kRestoreUsage, kPointUsage)) return 0;
  backup::RestoreSource source{.from = {}, .find_command = server::FindCommandSpec};
  replica::NewClusterOptions target;
  bool lists = false;
  const Status read = ReadFlags(args, {{"--from", Into(&source.from)},
                                       {"--data-dir", Into(&target.data_dir)},
                                       {"--until", Into(&source.until)},
                                       {"--peer-url", Into(&target.peer_url)},
                                       {"--list", nullptr, &lists}});
  if (!read.ok()) return BadFlags("restore", read.message());
  if (lists != target.data_dir.empty())
    return BadFlags("restore", "give either --data-dir or --list");
  std::string host;
  uint16_t port = 0;
  if (!target.peer_url.empty() && !replica::SplitUrl(target.peer_url, &host, &port)) {
    return BadFlags("restore", "--peer-url is not of the form http://HOST:PORT");
  }
  if (lists) {
    const Result<backup::Catalog> catalog = backup::Catalog::Open(source.from);
    return Finish("restore", catalog.ok() ? ListBackups(*catalog, PrintLine) : catalog.status());
  }
  PrepareForReplay();
  const Result<std::string> report = backup::Restore(source, target);
  if (report.ok()) PrintLine(*report);
  return Finish("restore", report.status());
}

int LogMain(const Arguments& args) {
  if (PrintHelpIfAsked(args, kLogUsage, kPointUsage)) return 0;
  Arguments from;
  backup::LogFilter filter;
  const Status read = ReadFlags(args, {{"--from", Into(&from)},
                                       {"--since", Into(&filter.since)},
                                       {"--until", Into(&filter.until)},
                                       {"--match", Into(&filter.pattern)}});
  if (!read.ok()) return BadFlags("log", read.message());
  const Result<backup::Catalog> catalog = backup::Catalog::Open(from);
  if (!catalog.ok()) return Finish("log", catalog.status());
  return Finish("log", ListLog(*catalog, filter, server::FindCommandSpec, PrintLine, PrintNote));
}

int CheckBackupMain(const Arguments& args) {
  backup::CheckBackupOptions options;
  options.source.find_command = server::FindCommandSpec;
  const Status read = ReadFlags(args, {{"--from", Into(&options.source.from)},
                                       {"--findings", Into(&options.findings_per_kind)},
                                       {"--checksums-only", nullptr, &options.checksums_only}});
  if (!read.ok()) return BadFlags("check", read.message());
  PrepareForReplay();
  return backup::CheckBackup(options, PrintLine, PrintNote);
}

}  // namespace metastore
