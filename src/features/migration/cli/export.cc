// The command line of `metaStore export`; features/migration/cli/transfer/export.h does the work.
#include "features/migration/cli/transfer/export.h"

#include <unistd.h>

#include <csignal>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "commands/core/command_table.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/migration/cli/export_backup.h"
#include "features/migration/cli/tools.h"
#include "features/migration/cli/transfer/key_filter.h"
#include "features/migration/cli/transfer/server_copy.h"
#include "rdb/rdb_format.h"

namespace metastore::migration {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore export --output FILE [options] [connection options]\n"
    "       metaStore export --into-url URL [options] [connection options]\n"
    "\n"
    "Writes a consistent RDB file of a running cluster or a backup, with all its shards.\n"
    "With --into-url it loads the cluster's data into a running Redis or Valkey instead.\n"
    "Exit code 0: exported. 1: failed. 2: bad options.\n";

int RunExport(cli::CommandLine* line) {
  std::string output;
  std::string temp_dir = backup::DefaultTempDirectory();
  backup::RestoreSource source{.from = {}, .find_command = server::FindCommandSpec};
  rdb::FileOptions file;
  const auto take_target = [&file](const std::string& target) {
    file.version = rdb::VersionOfTarget(target).value_or(0);
    file.is_for_valkey = target.starts_with("valkey");
    if (file.version != 0) return Status::Ok();
    return Status::InvalidArgument("use redis-VERSION or valkey-VERSION, from 7.0 on");
  };
  line->Add("--output FILE", cli::Into(&output),
            "appears only when it is complete; - is standard output");
  KeyFilter filter;
  filter.AddFlags(line);
  bool may_replace = false;
  line->Add("--replace", cli::Into(&may_replace),
            "delete the keys and functions that the server has; with --match or --db, only\n"
            "overwrite the exported keys")
      .needs = "--into-url";
  line->Add("--target SERVER", take_target,
            "the server that will load it, such as redis-7.0, redis-8.8 or valkey-9.1\n"
            "(the oldest Redis that can hold the data)");
  line->Add("--allow-loss", cli::Into(&file.allow_loss),
            "leave out what the target cannot hold, such as TTLs of hash fields");
  line->Add("--from PATH", cli::Into(&source.from),
            "read this backup instead of a node, as metaStore restore does");
  line->Add("--until POINT", backup::Into(&source.until),
            "with --from: stop just before this point of the archived log")
      .needs = "--from";
  line->Add("--shard N", backup::Into(&source.shard), "with --from: export only this shard").needs =
      "--from";
  line->Add("--temp-dir DIR", cli::Into(&temp_dir),
            "holds an unpacked backup, or the keys of shards ($TMPDIR, or /var/tmp)");
  cli::ServerFlags server(line);
  const cli::ServerFlags into(line, client::Protocol::kResp, "into");
  if (const auto exit_code = line->Parse(backup::kPointHelp)) return *exit_code;
  if (output.empty() == into.url.empty()) return line->Refuse("give either --output or --into-url");
  if (output.empty() && (!source.from.empty() || file.version != 0)) {
    return line->Refuse("--into-url reads a running cluster and asks the server for its version");
  }
  if (!source.from.empty() && server.IsGiven()) {
    return line->Refuse("give either --from or connection options");
  }
  const Result<client::Endpoint> endpoint = server.Resolve();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  if (output == "-" && ::isatty(STDOUT_FILENO) != 0) {
    return line->Refuse("standard output is a terminal");
  }
  if (filter.IsSet()) file.has_key = std::bind_front(&KeyFilter::Has, &filter);
  file.filter = filter.Encode();
  std::signal(SIGPIPE, SIG_IGN);
  backup::PrepareForReplay();
  if (output.empty()) {
    const Result<client::Endpoint> receiver = into.Resolve();
    if (!receiver.ok()) return line->Refuse(receiver.status().message());
    ServerCopy copy = {*endpoint, *receiver, temp_dir, may_replace, file.allow_loss};
    copy.has_key = file.has_key;
    const Status copied = copy.Run();
    return line->Finish(copied.ok() ? copy.Save() : copied);
  }
  file = WithLibraryWarnings(file);
  if (source.from.empty()) {
    return line->Finish(ExportNode(*endpoint, file, output, temp_dir));
  }
  return line->Finish(ExportBackup(source, file, output, temp_dir));
}

}  // namespace

const cli::Subcommand kExport = {"export", "writes an RDB file for Redis or Valkey", kUsage,
                                 RunExport};

}  // namespace metastore::migration
