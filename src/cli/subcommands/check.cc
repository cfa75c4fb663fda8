// The command line of `metaStore check`; tools/check.h does the work.
#include "cli/tools/check.h"

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/table.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore check --data-dir DIR [--findings N]\n"
    "\n"
    "Verifies the directory of a stopped node without changing it.\n"
    "Exit code 0: clean. 1: damaged. 2: not checked.\n";

int RunCheck(CommandLine* line) {
  replica::CheckOptions options;
  line->Add("--data-dir DIR", Into(&options.data_dir), "the directory of a stopped node").required =
      true;
  line->Add("--findings N", Into(&options.findings_per_kind),
            "show at most N findings of each kind (10)");
  if (const auto exit_code = line->Parse()) return *exit_code;
  return replica::CheckDataDirectory(options, PrintLine, PrintNote);
}

}  // namespace

const Subcommand kCheck = {"check", "verifies a stopped node's directory", kUsage, RunCheck};

}  // namespace metastore::cli
