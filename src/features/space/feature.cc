// `metaStore space`: what fills a cluster, by database and prefix.
#include <fmt/format.h>

#include <cstdlib>
#include <map>

#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"
#include "client/remote.h"
#include "client/server_info.h"
#include "engine/core/view.h"
#include "features/migration/cli/transfer/shard_layout.h"
#include "features/space/cli/tree.h"
#include "machine/feature_spec.h"

namespace metastore::space {
namespace {

using Group = migration::ShardLayout::Group;

constexpr char kUsage[] =
    "Usage: metaStore space [URL] [options]\n"
    "\n"
    "Shows what fills a running cluster with all its shards: the logical size, the keys and the\n"
    "share with a TTL, for each database and its largest prefixes. Figures with ~ are estimates\n"
    "from a sample.\n";

struct Options {
  int64_t sample = 100'000;
  int64_t db = -1;
  TreeOptions tree;
};

// Of a line of INFO such as "keys=5,expires=0".
double NumberOf(std::string_view line, const std::string& name) {
  const size_t at = line.find(name + "=");
  if (at == line.npos) return 0;
  return std::strtod(std::string(line.substr(at + name.size() + 1)).c_str(), nullptr);
}

Status Survey(const Group& group, int64_t wanted_keys, int only_db,
              std::map<int, Database>* databases) {
  client::Remote remote(group.members);
  // After a linearizable read, INFO on a follower is current.
  if (only_db >= 0) RETURN_IF_ERROR(remote.Call({"SELECT", std::to_string(only_db)}).status());
  RETURN_IF_ERROR(remote.Call({"DBSIZE"}).status());
  const Result<resp::Value> info = remote.Call({"INFO", "databases"});
  RETURN_IF_ERROR(info.status());
  if (info->text.empty())
    return Status::InvalidArgument(remote.name() + " has no INFO databases; upgrade it");
  for (int db = 0; db < engine::kDatabases; ++db) {
    const std::string_view line = client::InfoField(info->text, fmt::format("database_{}", db));
    const double keys = NumberOf(line, "keys");
    if (keys == 0 || (only_db >= 0 && db != only_db)) continue;
    Database& database = (*databases)[db];
    database.exact.keys += keys;
    database.exact.bytes += NumberOf(line, "bytes");
    database.exact.with_ttl += NumberOf(line, "expires");
    const double fraction = wanted_keys == 0 ? 1 : static_cast<double>(wanted_keys) / keys;
    database.is_estimate = database.is_estimate || fraction < 1;
    RETURN_IF_ERROR(remote.Call({"SELECT", std::to_string(db)}).status());
    RETURN_IF_ERROR(Sample(remote.client(), group.slots, fraction, &database.sample));
  }
  return Status::Ok();
}

Status Show(const cli::ServerFlags& flags, const Options& options) {
  const Result<client::Endpoint> endpoint = flags.ResolveOrLocal();
  RETURN_IF_ERROR(endpoint.status());
  const auto node = client::Client::Connect(*endpoint);
  RETURN_IF_ERROR(node.status());
  const auto layout = migration::ShardLayout::AskConfirmed(node->get());
  RETURN_IF_ERROR(layout.status());
  const std::vector<Group> groups =
      layout->has_map() ? layout->groups()
                        : std::vector<Group>{{.slots = SlotSet::All(), .members = {*endpoint}}};
  std::map<int, Database> databases;
  for (const Group& group : groups) {
    const int64_t share = (options.sample + std::ssize(groups) - 1) / std::ssize(groups);
    RETURN_IF_ERROR(Survey(group, share, static_cast<int>(options.db), &databases));
  }
  PrintHeading();
  bool has_estimates = false;
  for (auto& [db, database] : databases) {
    has_estimates = has_estimates || database.is_estimate;
    PrintTree(db, std::move(database), options.tree);
  }
  if (has_estimates) {
    cli::PrintLine(fmt::format("~ is an estimate from a sample of about {} keys of the database.",
                               options.sample));
  }
  return Status::Ok();
}

int Run(cli::CommandLine* line) {
  Options options;
  line->Add("--db N", cli::Into(&options.db), "show only this database");
  line->Add("--depth N", cli::Into(&options.tree.depth), "the levels of prefixes (3)");
  line->Add("--separators TEXT", cli::Into(&options.tree.separators),
            "the characters that end a prefix (:)");
  line->Add("--sample N", cli::Into(&options.sample),
            "read about N keys of each database; 0 reads all (100000)");
  cli::ServerFlags flags(line);
  line->AddOperand(&flags.url);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (options.db >= engine::kDatabases) return line->Refuse("--db must be between 0 and 15");
  options.sample = std::min<int64_t>(options.sample, INT32_MAX);
  return line->Finish(Show(flags, options));
}

const cli::Subcommand kSpace = {"space", "shows what fills a cluster, by database and prefix",
                                kUsage, Run};
constexpr const cli::Subcommand* kSubcommands[] = {&kSpace};

}  // namespace

extern constinit const FeatureSpec kFeature = {.subcommands = kSubcommands};

}  // namespace metastore::space
