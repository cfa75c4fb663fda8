#include "cli/subcommands.h"

#include <algorithm>
#include <charconv>
#include <cstdio>
#include <functional>
#include <optional>

#include "backup/files.h"
#include "base/check.h"
#include "base/log.h"
#include "cli/backup_commands.h"
#include "cli/tools/check.h"
#include "cli/tools/new_cluster.h"
#include "config/config.h"
#include "config/loader.h"
#include "config/option_values.h"
#include "config/text_file.h"
#include "machine/membership_change.h"
#include "net/tls.h"

namespace metastore {
namespace {

constexpr char kCheckUsage[] =
    "Usage: metaStore check --data-dir DIR [--findings N]\n"
    "       metaStore check --from PATH [--checksums-only] [--findings N]\n"
    "\n"
    "Verifies the directory of a stopped node without changing it: identity, log, checksums,\n"
    "records, expiry index and counters. At most N findings of each kind are shown (10).\n"
    "Replicas that hold the same bytes show the same state digest, even if one has applied\n"
    "additional empty entries.\n"
    "With --from (see metaStore restore --help), verifies backups and the archived log. Unless\n"
    "--checksums-only is given, it also restores the latest state in $TMPDIR and checks that.\n"
    "Exit code 0: clean. 1: damaged. 2: not checked.\n";

constexpr char kNewClusterUsage[] =
    "Usage: metaStore new-cluster --data-dir DIR [--peer-url http://host:port]\n"
    "\n"
    "Creates a one-node cluster from the directory of a stopped node, or from a backup (BGSAVE\n"
    "writes it to `backup` in the data directory; copy it first). Use it when a majority of the\n"
    "nodes is lost permanently. Writes that only they held are lost, so choose the node whose "
    "last\n"
    "entry has the highest term, then the longest log (metaStore check shows both).\n"
    "The others join it with empty directories.\n";

// False: the subcommand has no such flag, or this is no value of it.
using TakeFlag = std::function<bool(const std::string& name, const std::string& value)>;

// Reads pairs of a name and a value; all subcommands need --data-dir, `take` knows the others.
// Returns the exit code where nothing is left to do.
std::optional<int> ReadFlags(const char* subcommand, const char* usage,
                             const std::vector<std::string>& args, std::string* data_dir,
                             const TakeFlag& take) {
  for (size_t i = 0; i < args.size(); i += 2) {
    if (args[i] == "--help") {
      std::fputs(usage, stdout);
      return 0;
    }
    const std::string value = i + 1 < args.size() ? args[i + 1] : "";
    const bool is_data_dir = args[i] == "--data-dir";
    if (is_data_dir) *data_dir = value;
    if (value.empty() || (!is_data_dir && !take(args[i], value))) {
      std::fprintf(stderr, "metaStore %s: bad option %s; see metaStore %s --help\n", subcommand,
                   args[i].c_str(), subcommand);
      return kExitBadFlags;
    }
  }
  if (!data_dir->empty()) return std::nullopt;
  std::fprintf(stderr, "metaStore %s: --data-dir is missing; see metaStore %s --help\n", subcommand,
               subcommand);
  return kExitBadFlags;
}

// Prints the options that differ from their defaults, and the names of the users.
void PrintConfiguration(const server::Loaded& loaded) {
  const server::Settings defaults = server::Defaults();
  for (const server::OptionSpec& option : server::Options()) {
    const std::string value = server::FormatFileValue(option, loaded.settings);
    if (value == server::FormatFileValue(option, defaults)) continue;
    const std::string name(option.name == "port" ? option.alias : option.name);
    const bool is_secret =
        name.find("pass") != name.npos || name.ends_with("secret") || name == "masterauth";
    std::printf("%s %s\n", name.c_str(), is_secret ? "(hidden)" : value.c_str());
  }
  for (const auto& [name, line] : loaded.users)
    std::printf("user %s\n", server::Quoted(name).c_str());
}

}  // namespace

int RefuseConfiguration(const Status& status) {
  const std::string message = status.message();
  for (std::string_view rest = message; !rest.empty();) {
    std::fprintf(stderr, "metaStore: %s\n", std::string(server::TakeLine(&rest)).c_str());
  }
  return kExitBadFlags;
}

int CheckConfigMain(const std::vector<std::string>& args) {
  std::string text;
  const auto config = server::Config::FromFlags(args, &text, server::ProcessVariables());
  if (!config.ok()) return RefuseConfiguration(config.status());
  if (!text.empty()) {
    std::fputs(text.c_str(), stdout);
    return 0;
  }
  net::TlsCredentials tls;
  const Status tls_loaded = tls.Load(*(*config)->settings());
  if (!tls_loaded.ok()) return RefuseConfiguration(tls_loaded);
  for (const std::string& warning : (*config)->loaded().warnings) {
    std::fprintf(stderr, "metaStore: warning: %s\n", warning.c_str());
  }
  PrintConfiguration((*config)->loaded());
  std::puts("configuration OK");
  return 0;
}

int CheckMain(const std::vector<std::string>& args) {
  const auto has = [&](const char* flag) { return std::count(args.begin(), args.end(), flag) > 0; };
  if (has("--from") && !has("--help")) return CheckBackupMain(args);
  replica::CheckOptions options;
  const std::optional<int> exit_code =
      ReadFlags("check", kCheckUsage, args, &options.data_dir,
                [&options](const std::string& name, const std::string& value) {
                  const char* end = value.data() + value.size();
                  return name == "--findings" &&
                         std::from_chars(value.data(), end, options.findings_per_kind).ptr == end;
                });
  if (exit_code) return *exit_code;
  if (backup::Exists(options.data_dir) && !backup::IsDirectory(options.data_dir)) {
    std::printf("metaStore check: %s is not a directory; for an archive, use --from\n",
                options.data_dir.c_str());
    return replica::kCheckNotDone;
  }
  const auto print = [](const std::string& line) { std::fprintf(stdout, "%s\n", line.c_str()); };
  const auto progress = [](const std::string& line) { std::fprintf(stderr, "%s\n", line.c_str()); };
  return replica::CheckDataDirectory(options, print, progress);
}

int NewClusterMain(const std::vector<std::string>& args) {
  replica::NewClusterOptions options;
  const std::optional<int> exit_code =
      ReadFlags("new-cluster", kNewClusterUsage, args, &options.data_dir,
                [&options](const std::string& name, const std::string& value) {
                  std::string host;
                  uint16_t port;
                  options.peer_url = value;
                  return name == "--peer-url" && replica::SplitUrl(value, &host, &port);
                });
  if (exit_code) return *exit_code;
  CHECK_OK(log::SetLevel("warn"));
  const Result<std::string> made = replica::MakeNewCluster(options);
  if (!made.ok()) {
    std::fprintf(stderr, "metaStore new-cluster: %s\n", made.status().message().c_str());
    return 1;
  }
  std::printf("%s\n", made->c_str());
  return 0;
}

}  // namespace metastore
