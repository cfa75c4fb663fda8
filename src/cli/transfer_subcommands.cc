#include "cli/transfer_subcommands.h"

#include <signal.h>
#include <unistd.h>

#include <cstdlib>

#include "cli/tool_flags.h"
#include "cli/tools/restore.h"
#include "commands/core/command_table.h"
#include "migration/transfer/export.h"
#include "migration/transfer/import.h"
#include "rdb/rdb_format.h"

namespace metastore {
namespace {

constexpr char kImportUsage[] =
    "Usage: metaStore import PATH [options] [connection options]\n"
    "\n"
    "Loads an RDB file, an AOF or an appendonlydir of Redis or Valkey into a running cluster;\n"
    "- is standard input. Nothing is sent until all of the input has been validated.\n"
    "\n"
    "  --dry-run           only validate and count; needs no server\n"
    "  --replace           overwrite keys and function libraries that exist\n"
    "  --keep-existing     keep them, as by default, but do not count that as a failure\n"
    "  --skip-unsupported  leave out keys that metaStore cannot store, such as those of modules\n"
    "  --allow-truncated   drop an incomplete command or transaction at the end of an AOF\n"
    "  --temp-dir DIR      holds a copy of the data meanwhile ($TMPDIR, or /var/tmp)\n"
    "\n"
    "Exit code 0: imported. 1: failed or incomplete. 2: bad options.\n"
    "\n";

constexpr char kExportUsage[] =
    "Usage: metaStore export --output FILE [options] [connection options]\n"
    "\n"
    "Writes a consistent RDB file of a running cluster or a backup. FILE appears only when it\n"
    "is complete; - is standard output.\n"
    "\n"
    "  --target SERVER  the server that will load it, such as redis-7.0, redis-8.8 or valkey-9.1\n"
    "                   (the oldest Redis that can hold the data)\n"
    "  --allow-loss     leave out what the target cannot hold, such as TTLs of hash fields\n"
    "  --from PATH      read this backup instead of a node, as metaStore restore does\n"
    "  --until POINT    with --from: stop just before this point of the archived log\n"
    "  --temp-dir DIR   with --from: where to unpack the backup ($TMPDIR, or /var/tmp)\n"
    "\n"
    "Exit code 0: exported. 1: failed. 2: bad options.\n"
    "\n";

// /tmp is often held in memory.
std::string DefaultTempDirectory() {
  const char* named = std::getenv("TMPDIR");
  if (named != nullptr && *named != '\0') return named;
  return access("/var/tmp", W_OK) == 0 ? "/var/tmp" : "/tmp";
}

Status ReadImportFlags(std::vector<std::string> args, transfer::ImportOptions* options) {
  const Result<client::Endpoint> endpoint = client::TakeEndpointFlags(&args);
  if (!endpoint.ok()) return endpoint.status();
  options->endpoint = *endpoint;
  // ReadFlags knows only named values, so the path gets a name.
  for (auto arg = args.begin(); arg != args.end(); ++arg) {
    if (arg->starts_with("--") || (arg != args.begin() && arg[-1] == "--temp-dir")) continue;
    args.insert(arg, "PATH");
    break;
  }
  RETURN_IF_ERROR(
      tool::ReadFlags(args, {{"PATH", tool::Into(&options->path)},
                             {"--temp-dir", tool::Into(&options->temp_dir)},
                             {"--dry-run", nullptr, &options->dry_run},
                             {"--replace", nullptr, &options->replace},
                             {"--keep-existing", nullptr, &options->keep_existing},
                             {"--skip-unsupported", nullptr, &options->skip_unsupported},
                             {"--allow-truncated", nullptr, &options->allow_truncated}}));
  if (!options->replace || !options->keep_existing) return Status::Ok();
  return Status::InvalidArgument("give either --replace or --keep-existing");
}

struct ExportFlags {
  std::string output;
  std::string temp_dir = DefaultTempDirectory();
  client::Endpoint endpoint;
  backup::RestoreSource source{.from = {}, .find_command = server::FindCommandSpec};
  rdb::FileOptions file;
};

Status ReadExportFlags(std::vector<std::string> args, ExportFlags* flags) {
  const size_t given = args.size();
  const Result<client::Endpoint> endpoint = client::TakeEndpointFlags(&args);
  if (!endpoint.ok()) return endpoint.status();
  flags->endpoint = *endpoint;
  const auto take_target = [flags](const std::string& target) {
    flags->file.version = rdb::VersionOfTarget(target).value_or(0);
    if (flags->file.version != 0) return Status::Ok();
    return Status::InvalidArgument("--target must be redis-VERSION or valkey-VERSION, from 7.0 on");
  };
  RETURN_IF_ERROR(tool::ReadFlags(args, {{"--output", tool::Into(&flags->output)},
                                         {"--target", take_target},
                                         {"--allow-loss", nullptr, &flags->file.allow_loss},
                                         {"--from", tool::Into(&flags->source.from)},
                                         {"--until", tool::Into(&flags->source.until)},
                                         {"--temp-dir", tool::Into(&flags->temp_dir)}}));
  const bool from_backup = !flags->source.from.empty();
  if (from_backup && args.size() != given)
    return Status::InvalidArgument("give either --from or connection options");
  if (!from_backup && flags->source.until) return Status::InvalidArgument("--until needs --from");
  if (flags->output != "-" || isatty(STDOUT_FILENO) == 0) return Status::Ok();
  return Status::InvalidArgument("standard output is a terminal");
}

Status RunExport(const ExportFlags& flags) {
  if (flags.source.from.empty())
    return transfer::ExportNode(flags.endpoint, flags.file, flags.output);
  const auto opened = backup::OpenedBackup::Open(flags.source, flags.temp_dir);
  if (!opened.ok()) return opened.status();
  return transfer::ExportView(*(*opened)->engine().NewView(0), flags.file, flags.output);
}

}  // namespace

int ImportMain(const std::vector<std::string>& args) {
  if (tool::PrintHelpIfAsked(args, kImportUsage, client::kEndpointUsage)) return 0;
  transfer::ImportOptions options;
  options.temp_dir = DefaultTempDirectory();
  options.find_command = server::FindCommandSpec;
  const Status read = ReadImportFlags(args, &options);
  if (!read.ok()) return tool::BadFlags("import", read.message());
  signal(SIGPIPE, SIG_IGN);
  tool::PrepareForReplay();
  return tool::Finish("import", transfer::Import(options));
}

int ExportMain(const std::vector<std::string>& args) {
  if (tool::PrintHelpIfAsked(args, kExportUsage, client::kEndpointUsage)) return 0;
  ExportFlags flags;
  const Status read = ReadExportFlags(args, &flags);
  if (!read.ok()) return tool::BadFlags("export", read.message());
  signal(SIGPIPE, SIG_IGN);
  tool::PrepareForReplay();
  return tool::Finish("export", RunExport(flags));
}

}  // namespace metastore
