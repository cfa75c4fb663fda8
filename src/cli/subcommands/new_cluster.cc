// The command line of `metaStore new-cluster`; tools/new_cluster.h does the work.
#include "cli/tools/new_cluster.h"

#include "base/log.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore new-cluster --data-dir DIR [--peer-url URL]\n"
    "\n"
    "Creates a one-node cluster from the directory of a stopped node, or from a backup (BGSAVE\n"
    "writes it to `backup` in the data directory; copy it first). Use it when a majority of the\n"
    "nodes is lost permanently. Writes that only they held are lost, so choose the node whose\n"
    "last entry has the highest term, then the longest log (metaStore check shows both).\n"
    "The others join it with empty directories.\n";

int RunNewCluster(CommandLine* line) {
  replica::NewClusterOptions options;
  line->Add("--data-dir DIR", Into(&options.data_dir), "the directory, which is changed in place")
      .required = true;
  line->Add("--peer-url URL", IntoPeerUrl(&options.peer_url),
            "http://HOST:PORT of the node from now on (its address in the old cluster)");
  if (const auto exit_code = line->Parse()) return *exit_code;
  CHECK_OK(log::SetLevel("warn"));
  const Result<std::string> made = replica::MakeNewCluster(options);
  if (!made.ok()) return line->Finish(made.status());
  PrintLine(*made);
  return 0;
}

}  // namespace

const Subcommand kNewCluster = {"new-cluster", "creates a cluster from a stopped node's directory",
                                kUsage, RunNewCluster};

}  // namespace metastore::cli
