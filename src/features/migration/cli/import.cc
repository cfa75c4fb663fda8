// The command line of `metaStore import`; features/migration/cli/transfer/import.h does the work.
#include "features/migration/cli/transfer/import.h"

#include <csignal>
#include <utility>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "commands/core/command_table.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/migration/cli/tools.h"
#include "features/migration/cli/transfer/first_state.h"

namespace metastore::migration {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore import PATH [options] [connection options]\n"
    "\n"
    "Loads an RDB file, an AOF or an appendonlydir of Redis or Valkey into a running cluster;\n"
    "- is standard input. Nothing is sent until all of the input has been validated.\n"
    "Exit code 0: imported. 1: failed or incomplete. 2: bad options.\n";

constexpr std::pair<std::string_view, commands::RuleSet> kRuleNames[] = {
    {"redis-8.8", commands::RuleSet::kRedis88},
    {"redis-8.0", commands::RuleSet::kRedis80},
    {"redis-stack", commands::RuleSet::kRedisStack},
    {"valkey", commands::RuleSet::kValkey}};

int RunImport(cli::CommandLine* line) {
  ImportOptions options;
  options.temp_dir = backup::DefaultTempDirectory();
  options.find_command = server::FindCommandSpec;
  line->AddPathOperand(&options.path);
  options.filter.AddFlags(line);
  line->Add("--prune", cli::Into(&options.prune),
            "also delete the keys that match and that the input lacks")
      .needs = "--match";
  line->Add("--dry-run", cli::Into(&options.dry_run), "only validate and count; needs no server");
  line->Add("--replace", cli::Into(&options.replace),
            "overwrite keys and function libraries that exist")
      .excludes = "--keep-existing";
  line->Add("--keep-existing", cli::Into(&options.keep_existing),
            "keep them, as by default, but do not count that as a failure");
  line->Add("--skip-unsupported", cli::Into(&options.skip_unsupported),
            "leave out keys and libraries that metaStore cannot store");
  line->Add("--allow-truncated", cli::Into(&options.allow_truncated),
            "drop an incomplete command or transaction at the end of an AOF");
  line->Add("--drop-unreadable-tail", cli::Into(&options.drop_unreadable_tail),
            "drop all that follows damage in an AOF or an unknown RDB type");
  line->Add("--skip-failed-commands", cli::Into(&options.skip_failed_commands),
            "leave out the commands of an AOF that fail or are unknown");
  line->Add("--ignore-checksum", cli::Into(&options.ignore_checksum),
            "load an RDB file whose checksum is wrong; values may be damaged");
  std::string rules;
  line->Add("--source-rules NAME", cli::Into(&rules),
            "for JSON in an AOF: redis-8.8, redis-8.0, redis-stack or valkey");
  line->Add("--temp-dir DIR", cli::Into(&options.temp_dir),
            "holds a copy of the data meanwhile ($TMPDIR, or /var/tmp)");
  std::string data_dir;
  line->Add("--data-dir DIR", cli::Into(&data_dir),
            "load into this stopped node, which has refused to load the input at its first start")
      .excludes = "--dry-run";
  cli::ServerFlags server(line);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (options.path.empty()) return line->Refuse("PATH is required");
  if (!data_dir.empty() && server.IsGiven())
    return line->Refuse("give either --data-dir or connection options");
  if (options.prune && (options.skip_unsupported || options.drop_unreadable_tail))
    return line->Refuse("--prune would delete the keys that are left out of the input");
  if (options.prune && options.dry_run)
    return line->Refuse("--dry-run cannot show what --prune would delete");
  options.refuses_one_shard = options.prune;
  for (const auto& [name, set] : kRuleNames) {
    if (name == rules) options.rules = set;
  }
  if (!rules.empty() && !options.rules) {
    return line->Refuse("--source-rules must be redis-8.8, redis-8.0, redis-stack or valkey");
  }
  const Result<client::Endpoint> endpoint = server.Resolve();
  if (!endpoint.ok()) return line->Refuse(endpoint.status().message());
  options.endpoint = *endpoint;
  std::signal(SIGPIPE, SIG_IGN);
  backup::PrepareForReplay();
  return line->Finish(data_dir.empty() ? ImportFiles(options)
                                       : ImportIntoDirectory(options, data_dir));
}

}  // namespace

const cli::Subcommand kImport = {"import", "loads an RDB file or AOF into a cluster", kUsage,
                                 RunImport};

}  // namespace metastore::migration
