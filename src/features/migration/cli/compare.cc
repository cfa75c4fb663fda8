// The command line of `metaStore compare`; features/migration/cli/compare/comparison.h does the
// work.
#include <fmt/format.h>
#include <unistd.h>

#include <cstdio>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "features/migration/cli/compare/comparison.h"
#include "features/migration/cli/tools.h"

namespace metastore::migration {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore compare SOURCE_URL TARGET_URL [options]\n"
    "\n"
    "Compares the keys, values, expiry times, consumer groups and functions of two running\n"
    "servers: Redis 7.0 or later, Valkey, or metaStore with all its shards. Pause writes for an\n"
    "exact result.\n"
    "Exit code 0: equal. 1: different. 2: not compared.\n";

constexpr int kExitDifferent = 1;
constexpr int kExitNotCompared = 2;

struct Side {
  Side(cli::CommandLine* line, const std::string& name)
      : flags(line, client::Protocol::kResp, name) {
    line->Add("--" + name + "-cluster", cli::Into(&is_cluster),
              "read all masters of its Redis Cluster");
  }

  cli::ServerFlags flags;
  bool is_cluster = false;
  Dataset dataset;
};

void ShowProgress(const std::string& text) {
  if (::isatty(STDERR_FILENO) != 0) std::fprintf(stderr, "\r\033[K%s", text.c_str());
}

Result<Totals> CompareSides(Side* source, Side* target, const CompareOptions& options) {
  const Result<client::Endpoint> from = source->flags.Resolve();
  RETURN_IF_ERROR(from.status());
  const Result<client::Endpoint> to = target->flags.Resolve();
  RETURN_IF_ERROR(to.status());
  RETURN_IF_ERROR(source->dataset.Connect(*from, source->is_cluster));
  RETURN_IF_ERROR(target->dataset.Connect(*to, target->is_cluster));
  return Compare(&source->dataset, &target->dataset, options);
}

int RunCompare(cli::CommandLine* line) {
  CompareOptions options;
  int64_t findings = 100;
  line->Add("--match PATTERN", cli::Into(&options.pattern),
            "compare only the keys that match this glob (*)")
      .may_be_empty = true;
  line->Add("--ttl-tolerance MS", cli::Into(&options.ttl_tolerance_ms),
            "the accepted difference between a key's expiry times (1000)");
  line->Add("--findings N", cli::Into(&findings), "print at most N differences (100)");
  Side source(line, "source");
  Side target(line, "target");
  line->AddOperand(&source.flags.url);
  line->AddOperand(&target.flags.url);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (source.flags.url.empty() || target.flags.url.empty()) {
    return line->Refuse("give the URLs of exactly two servers");
  }
  options.on_difference = [&findings](const std::string& difference) {
    if (findings-- <= 0) return;
    ShowProgress("");
    cli::PrintLine(difference);
  };
  options.on_progress = [](const Totals& totals) {
    ShowProgress(fmt::format("{} keys", totals.keys));
  };
  const Result<Totals> totals = CompareSides(&source, &target, options);
  ShowProgress("");
  if (!totals.ok()) return line->Finish(totals.status(), kExitNotCompared);
  cli::PrintLine(fmt::format("keys: {}, libraries: {}, differences: {}", totals->keys,
                             totals->libraries, totals->differences));
  return totals->differences == 0 ? 0 : kExitDifferent;
}

}  // namespace

const cli::Subcommand kCompare = {"compare", "compares the data of two servers", kUsage,
                                  RunCompare};

}  // namespace metastore::migration
