#include "cli/compare_command.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdio>

#include "base/parse.h"
#include "migration/compare/comparison.h"

namespace metastore {
namespace {

constexpr char kCompareUsage[] =
    "Usage: metaStore compare SOURCE_URL TARGET_URL [options]\n"
    "\n"
    "Compares the keys, values, expiry times, consumer groups and functions of two running\n"
    "servers: Redis 7.0 or later, Valkey or metaStore. Pause writes for an exact result.\n"
    "Exit code 0: equal. 1: different. 2: not compared.\n"
    "\n"
    "  --source-cluster      read all masters of the source's Redis Cluster\n"
    "  --target-cluster      the same for the target\n"
    "  --match PATTERN       compare only the keys that match this glob (*)\n"
    "  --ttl-tolerance MS    the accepted difference between a key's expiry times (1000)\n"
    "  --findings N          print at most N differences (100)\n"
    "\n"
    "Prefix each of the following with its side, as in --source-user or --target-cacert.\n";

constexpr int kExitDifferent = 1;
constexpr int kExitNotCompared = 2;

struct CompareFlags {
  compare::Options options;
  int64_t findings = 100;
  bool source_cluster = false;
  bool target_cluster = false;
  std::vector<std::string> connection;  // for client::TakeEndpointFlags
};

Status BadCompareFlags(const std::string& cause) {
  return Status::InvalidArgument(cause + "; see metaStore compare --help");
}

Status ParseCompareFlags(const std::vector<std::string>& args, CompareFlags* flags) {
  std::vector<std::string>& connection = flags->connection;
  const auto count = [&connection](std::string_view flag) {
    return std::count(connection.begin(), connection.end(), flag);
  };
  for (size_t i = 0; i < args.size(); ++i) {
    const std::string& arg = args[i];
    if (arg == "--source-cluster") {
      flags->source_cluster = true;
    } else if (arg == "--target-cluster") {
      flags->target_cluster = true;
    } else if (!arg.starts_with('-')) {
      connection.emplace_back(count("--source-url") == 0 ? "--source-url" : "--target-url");
      connection.push_back(arg);
    } else if (++i == args.size()) {
      return BadCompareFlags(arg + " is unknown or needs a value");
    } else if (arg == "--match") {
      flags->options.pattern = args[i];
    } else if (arg == "--findings" || arg == "--ttl-tolerance") {
      int64_t* number = arg == "--findings" ? &flags->findings : &flags->options.ttl_tolerance_ms;
      if (!ParseInt64(args[i], number) || *number < 0)
        return BadCompareFlags(arg + " needs a number");
    } else {
      connection.insert(connection.end(), {arg, args[i]});
    }
  }
  if (count("--source-url") == 1 && count("--target-url") == 1) return Status::Ok();
  return BadCompareFlags("give the URLs of exactly two servers");
}

void ShowCompareProgress(const std::string& text) {
  if (::isatty(STDERR_FILENO) != 0) std::fprintf(stderr, "\r\033[K%s", text.c_str());
}

Result<compare::Totals> RunCompare(const std::vector<std::string>& args) {
  CompareFlags flags;
  RETURN_IF_ERROR(ParseCompareFlags(args, &flags));
  const auto from = client::TakeEndpointFlags(&flags.connection, "source-");
  RETURN_IF_ERROR(from.status());
  const auto to = client::TakeEndpointFlags(&flags.connection, "target-");
  RETURN_IF_ERROR(to.status());
  if (!flags.connection.empty()) return BadCompareFlags("bad option " + flags.connection[0]);
  compare::Dataset source;
  RETURN_IF_ERROR(source.Connect(*from, flags.source_cluster));
  compare::Dataset target;
  RETURN_IF_ERROR(target.Connect(*to, flags.target_cluster));
  flags.options.on_difference = [&flags](const std::string& line) {
    if (flags.findings-- <= 0) return;
    ShowCompareProgress("");
    std::puts(line.c_str());
  };
  flags.options.on_progress = [](const compare::Totals& totals) {
    ShowCompareProgress(fmt::format("{} keys", totals.keys));
  };
  return compare::Compare(&source, &target, flags.options);
}

}  // namespace

int CompareMain(const std::vector<std::string>& args) {
  if (std::find(args.begin(), args.end(), "--help") != args.end()) {
    std::printf("%s%s", kCompareUsage, client::kEndpointUsage);
    return 0;
  }
  const Result<compare::Totals> totals = RunCompare(args);
  ShowCompareProgress("");
  if (!totals.ok()) {
    std::fprintf(stderr, "metaStore compare: %s\n", totals.status().message().c_str());
    return kExitNotCompared;
  }
  const std::string summary = fmt::format("keys: {}, libraries: {}, differences: {}", totals->keys,
                                          totals->libraries, totals->differences);
  std::puts(summary.c_str());
  return totals->differences == 0 ? 0 : kExitDifferent;
}

}  // namespace metastore
