// The command line of `metaStore log`; tools/backup_listing.h does the work.
#include <csignal>

#include "base/parse.h"
#include "cli/subcommands/command_line.h"
#include "commands/core/command_table.h"
#include "features/backup/cli/backup_listing.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/backup/cli/tools.h"
#include "features/backup/node/shard_sources.h"

namespace metastore::backup {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore log --from DIR [--since POINT] [--until POINT] [--match PATTERN]\n"
    "       metaStore log --from DIR [--since POINT] [--until POINT] --key KEY [--db N]\n"
    "\n"
    "Lists the write commands in the log archive. The first column is the position to give to\n"
    "metaStore restore --until for the state just before that command.\n"
    "--key replays the log on a copy of the oldest backup in $TMPDIR; --since picks a later one.\n";

cli::TakeValue IntoDatabase(std::optional<int>* db) {
  return [db](const std::string& value) {
    uint64_t number = 0;
    if (!ParseUint64(value, &number) || number >= engine::kDatabases) {
      return Status::InvalidArgument("a database is a number from 0 to 15");
    }
    *db = static_cast<int>(number);
    return Status::Ok();
  };
}

int RunLog(cli::CommandLine* line) {
  cli::Arguments from;
  LogFilter filter;
  line->Add("--from DIR", Into(&from), "a backup-dir; repeat it to add those of other nodes")
      .required = true;
  line->Add("--since POINT", Into(&filter.since), "start at this point");
  line->Add("--until POINT", Into(&filter.until), "stop just before this point");
  line->Add("--match PATTERN", Into(&filter.pattern),
            "a case-insensitive glob for the command's name or any argument")
      .excludes = "--key";
  const auto into_key = [&](const std::string& key) {
    filter.key = key;
    return Status::Ok();
  };
  line->Add("--key KEY", into_key,
            "list all that changed this key, also scripts, flushes, expiry and eviction")
      .may_be_empty = true;
  line->Add("--db N", IntoDatabase(&filter.db), "the key's database (all)").needs = "--key";
  std::optional<shards::ShardId> shard;
  line->Add("--shard N", Into(&shard), "whose log to list, if DIR holds several shards");
  if (const auto exit_code = line->Parse(kPointHelp)) return *exit_code;
  const Result<ShardSources> sources = ShardSources::Find(from, shard);
  if (!sources.ok()) return line->Finish(sources.status());
  if (sources->has_several()) return line->Refuse("--from holds several shards; give --shard");
  const Result<Catalog> catalog =
      Catalog::Open(sources->paths, filter.since ? filter.since : filter.until);
  if (!catalog.ok()) return line->Finish(catalog.status());
  if (!catalog->choice.empty()) cli::PrintNote(catalog->choice);
  if (filter.key) {
    PrepareForReplay();
    std::signal(SIGPIPE, SIG_IGN);  // or `| head` would leave the copy of the backup behind
    return line->Finish(ListKeyChanges(*catalog, filter, server::FindCommandSpec,
                                       DefaultTempDirectory(), cli::PrintLine, cli::PrintNote));
  }
  return line->Finish(
      ListLog(*catalog, filter, server::FindCommandSpec, cli::PrintLine, cli::PrintNote));
}

}  // namespace

const cli::Subcommand kLog = {"log", "lists the commands in the log archive", kUsage, RunLog};

}  // namespace metastore::backup
