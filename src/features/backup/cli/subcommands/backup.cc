// The command line of `metaStore backup`; tools/download.h does the work.
#include <unistd.h>

#include <csignal>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "disk/stream_files.h"
#include "features/backup/cli/download.h"
#include "features/backup/cli/download_shards.h"
#include "features/backup/cli/tools.h"

namespace metastore::backup {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore backup --output FILE [connection options]\n"
    "\n"
    "Downloads a checksummed archive from any node of a running cluster. It holds every write\n"
    "that was acknowledged before the command. The user needs the ACL rules +archive %R~*.\n"
    "With several shards, FILE becomes a directory with an archive of each and their manifest.\n";

Status BackUp(const client::Endpoint& endpoint, const std::string& output, bool one_shard) {
  bool is_sharded = !one_shard && IsDirectory(output) && IsInShardedCluster(endpoint);
  if (!is_sharded) {
    const auto inspect = [&](const Manifest& manifest) {
      is_sharded = !one_shard && IsOfAttachedShard(manifest);
      return is_sharded ? Status::InvalidArgument("there are other shards") : Status::Ok();
    };
    const Result<Manifest> manifest = Download(endpoint, output, inspect);
    if (manifest.ok()) cli::PrintNote("Backup complete: " + manifest->Describe());
    if (!is_sharded) return manifest.status();
  }
  const Result<std::string> report = DownloadShards(endpoint, output);
  if (report.ok()) cli::PrintNote(*report);
  return report.status();
}

int RunBackup(cli::CommandLine* line) {
  std::string output;
  line->Add("--output FILE", Into(&output),
            "appears only when it is complete; - is standard output")
      .required = true;
  bool one_shard = false;
  line->Add("--one-shard", Into(&one_shard), "with several shards, back up only that of --url");
  cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  const Result<client::Endpoint> endpoint = server.ResolveOrLocal();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  if (output == "-" && ::isatty(STDOUT_FILENO) != 0) {
    return line->Refuse("standard output is a terminal");
  }
  std::signal(SIGPIPE, SIG_IGN);
  FailReadsOnInterrupt();
  return line->Finish(BackUp(*endpoint, output, one_shard));
}

}  // namespace

const cli::Subcommand kBackup = {"backup", "downloads a backup from a running node", kUsage,
                                 RunBackup};

}  // namespace metastore::backup
