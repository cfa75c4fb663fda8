// The command line of `metaStore backup`; tools/download.h does the work.
#include <unistd.h>

#include <csignal>

#include "backup/files.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "cli/tools/download.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore backup --output FILE [connection options]\n"
    "\n"
    "Downloads a checksummed archive from any node of a running cluster. It holds every write\n"
    "that was acknowledged before the command. The user needs the ACL rules +archive %R~*.\n";

int RunBackup(CommandLine* line) {
  std::string output;
  line->Add("--output FILE", Into(&output),
            "appears only when it is complete; - is standard output")
      .required = true;
  ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  const Result<client::Endpoint> endpoint = server.Resolve();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  if (output == "-" && ::isatty(STDOUT_FILENO) != 0) {
    return line->Refuse("standard output is a terminal");
  }
  std::signal(SIGPIPE, SIG_IGN);
  backup::FailReadsOnInterrupt();
  const Result<backup::Manifest> manifest = backup::Download(*endpoint, output);
  if (manifest.ok()) PrintNote("Backup complete: " + manifest->Describe());
  return line->Finish(manifest.status());
}

}  // namespace

const Subcommand kBackup = {"backup", "downloads a backup from a running node", kUsage, RunBackup};

}  // namespace metastore::cli
