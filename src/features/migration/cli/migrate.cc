// The command line of `metaStore migrate`; features/migration/cli/cutover/procedure.h does the
// work.
#include <fmt/format.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <iostream>

#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "features/backup/cli/subcommands/stored_data.h"
#include "features/migration/cli/cutover/procedure.h"
#include "features/migration/cli/shell_word.h"
#include "features/migration/cli/tools.h"

namespace metastore::migration {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore migrate SOURCE_URL TARGET_URL [options]\n"
    "\n"
    "Moves a running Redis or Valkey into a cluster: checks both sides, imports, compares, makes\n"
    "the source and its replicas refuse writes, and lets the cluster take them. The source is any\n"
    "master, replica, Sentinel or Redis Cluster node, or a node of another metaStore cluster.\n"
    "To resume, run the command again.\n"
    "Exit code 0: done. 1: failed. 2: bad options.\n";

constexpr uint64_t kMaxPauseS = 3600;

void PrintStep(const std::string& line) {
  cli::PrintLine(line);
  std::fflush(stdout);
}

bool AskToCutOver() {
  std::fputs("The source will refuse writes from now on. Cut over? [y/N] ", stderr);
  std::string answer;
  std::getline(std::cin, answer);
  return answer == "y" || answer == "Y" || answer == "yes";
}

// Without a colon, all that precedes the @ is the password.
std::string WithoutPassword(std::string url) {
  const size_t at = url.rfind('@');
  if (at == std::string::npos) return url;
  const size_t scheme = url.find("://");
  const size_t credentials = scheme < at ? scheme + 3 : 0;
  const size_t colon = url.find(':', credentials);
  const size_t password = colon < at ? colon + 1 : credentials;
  return url.replace(password, at - password, "PASSWORD");
}

std::string PrintableCommand(const cli::CommandLine& line, const std::string& source_url,
                             const std::string& target_url) {
  std::string command = "metaStore migrate";
  for (const std::string& arg : line.args()) {
    const bool is_url = arg == source_url || arg == target_url;
    command += " " + ShellWord(is_url ? WithoutPassword(arg) : arg);
  }
  return command;
}

void PrintOutcome(CutoverOutcome outcome, const std::string& command, const std::string& target) {
  if (outcome == CutoverOutcome::kImporting) {
    cli::PrintLine(fmt::format(
        "The target follows the source, which still takes writes.\n"
        "To cut over, run the command again without --no-cutover. To cancel the import:\n"
        "  {} --rollback",
        command));
    return;
  }
  cli::PrintLine(
      fmt::format("The migration is complete. Point the applications at {}.\n"
                  "The source refuses writes. To go back:\n"
                  "  {} --rollback\n"
                  "That stops the cluster's writes and brings the source up to date. The pause is "
                  "short if the\n"
                  "source is a standby (see --standby).",
                  target, command));
}

int RunMigrate(cli::CommandLine* line) {
  CutoverOptions options;
  bool rolls_back = false;
  bool is_confirmed = false;
  uint64_t max_pause_s = 10;
  line->Add("--flush", cli::Into(&options.flush),
            "discard the data of a failed or different import");
  line->Add("--no-cutover", cli::Into(&options.no_cutover),
            "stop after the comparison, and leave the import running");
  line->Add("--no-compare", cli::Into(&options.no_compare), "cut over without comparing the data");
  line->Add("--yes", cli::Into(&is_confirmed), "on a terminal, do not ask before the cutover");
  line->Add("--max-pause SECONDS", cli::Into(&max_pause_s),
            "cancel a cutover, or a rollback to a standby, before writes pause this long (10)");
  line->Add("--skip-unreachable", cli::Into(&options.skip_unreachable),
            "continue although a replica of the source does not answer");
  line->Add("--skip-unsupported", cli::Into(&options.skip_unsupported),
            "leave keys that metaStore cannot store on the source")
      .excludes = "--standby";
  line->Add("--use-masterauth", cli::Into(&options.use_masterauth),
            "keep the source's password out of the Raft log; the nodes use masterauth");
  line->Add("--rollback", cli::Into(&rolls_back),
            "go back to the source with the cluster's writes, or end the import");
  line->Add("--accept-loss", cli::Into(&options.accept_loss),
            "go back at once, without the cluster's writes")
      .needs = "--rollback";
  line->Add("--allow-loss", cli::Into(&options.allow_loss),
            "copy back without what the source cannot hold, such as TTLs of hash fields")
      .needs = "--rollback";
  line->Add("--overwrite-source", cli::Into(&options.overwrite_source),
            "with --rollback or --standby: replace data that may be newer than the cluster's");
  line->Add("--standby", cli::Into(&options.standby),
            "after the cutover, let the source follow the cluster");
  options.temp_dir = backup::DefaultTempDirectory();
  line->Add("--temp-dir DIR", cli::Into(&options.temp_dir),
            "holds the data while it is copied back ($TMPDIR, or /var/tmp)");
  line->BeginGroup("Options for Sentinel");
  line->Add("--master-name NAME", cli::Into(&options.source.master_name),
            "the master, if the Sentinel monitors several");
  line->Add("--sentinel-user NAME", cli::Into(&options.source.sentinel_user), "Sentinel's ACL user")
      .needs = "--sentinel-password-file";
  line->Add(
      "--sentinel-password-file FILE",
      [&](const std::string& path) {
        return cli::ReadPassword(path, &options.source.sentinel_password);
      },
      "Sentinel's password (that of the source, or none)");
  cli::ServerFlags source(line, client::Protocol::kResp, "source");
  cli::ServerFlags target(line, client::Protocol::kResp, "target");
  line->AddOperand(&source.url);
  line->AddOperand(&target.url);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (source.url.empty() || target.url.empty()) {
    return line->Refuse("give the URLs of the source and the target");
  }
  if (max_pause_s == 0 || max_pause_s > kMaxPauseS) {
    return line->Refuse(fmt::format("--max-pause needs 1 to {} seconds", kMaxPauseS));
  }
  const Result<client::Endpoint> from = source.Resolve();
  if (!from.ok()) return line->Refuse(from.status().message());
  const Result<client::Endpoint> to = target.Resolve();
  if (!to.ok()) return line->Refuse(to.status().message());
  options.source.endpoint = *from;
  options.target = *to;
  options.max_pause = std::chrono::seconds(max_pause_s);
  options.print = PrintStep;
  options.confirm = [&] { return is_confirmed || ::isatty(STDIN_FILENO) == 0 || AskToCutOver(); };
  std::signal(SIGPIPE, SIG_IGN);
  if (rolls_back) return line->Finish(RollBack(options));
  const Result<CutoverOutcome> outcome = RunCutover(options);
  if (outcome.ok())
    PrintOutcome(*outcome, PrintableCommand(*line, source.url, target.url), to->Name());
  return line->Finish(outcome.status());
}

}  // namespace

const cli::Subcommand kMigrate = {"migrate", "moves a running Redis or Valkey into a cluster",
                                  kUsage, RunMigrate};

}  // namespace metastore::migration
