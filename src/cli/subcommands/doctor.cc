// The command line of `metaStore doctor`; doctor/survey.h and doctor/checks.h do the work.
#include <fmt/format.h>

#include "base/text/encodings.h"
#include "cli/doctor/checks.h"
#include "cli/doctor/listings.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/server_flags.h"
#include "cli/subcommands/table.h"

namespace metastore::cli {
namespace {

constexpr char kUsage[] =
    "Usage: metaStore doctor [URL] [--slow-commands | --hot-keys SECONDS] [connection options]\n"
    "\n"
    "Checks every member of a running cluster: alarms, fsync latency, clocks, peer round trips,\n"
    "disk, file system, memory, differing options, ports and backups. Each finding has a remedy.\n"
    "With several shards, it checks each of them, their slot maps and their balance.\n"
    "URL names the Redis port of any node. The user needs +info +time +config|get.\n"
    "Exit code 0: no finding. 1: findings. 2: the cluster was not examined.\n"
    "A listing replaces the checks, and exits with 1 if it leaves out a member.\n";

constexpr int kExitFindings = 1;
constexpr int kExitNotExamined = 2;
constexpr int64_t kMaxHotKeySeconds = 3600;

void PrintVerdict(const doctor::Verdict& verdict) {
  if (verdict.findings.empty()) {
    PrintLine(fmt::format("ok    {:13}{}", verdict.subject, verdict.measured));
  }
  for (const doctor::Finding& finding : verdict.findings) {
    PrintLine(fmt::format("FIX   {:13}{}\n{:19}Remedy: {}", verdict.subject,
                          PrintableAscii(finding.problem), "", PrintableAscii(finding.remedy)));
  }
}

int PrintListing(const doctor::Listing& listing, const CommandLine& line) {
  for (const std::string& text : listing.lines) PrintLine(text);
  for (const std::string& text : listing.omissions) PrintNote(text);
  return listing.omissions.empty() ? line.Finish(Status::Ok(), kExitNotExamined) : kExitFindings;
}

int RunDoctor(CommandLine* line) {
  bool lists_slow_commands = false;
  int64_t hot_key_s = -1;
  line->Add("--slow-commands", Into(&lists_slow_commands),
            "list the slowest commands of all members; needs +slowlog|get");
  line->Add("--hot-keys SECONDS", Into(&hot_key_s),
            "measure that long, and list the costliest keys; needs +hotkeys")
      .excludes = "--slow-commands";
  ServerFlags server(line);
  line->AddOperand(&server.url);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (hot_key_s == 0 || hot_key_s > kMaxHotKeySeconds) {
    return line->Refuse(fmt::format("--hot-keys needs 1 to {} seconds", kMaxHotKeySeconds));
  }
  const Result<client::Endpoint> first = server.ResolveOrLocal(/*accepts_expired=*/true);
  if (!first.ok()) return line->Refuse(first.status().message());
  const Result<std::vector<doctor::Node>> members = doctor::Survey(*first);
  if (!members.ok()) return line->Finish(members.status(), kExitNotExamined);
  if (lists_slow_commands) return PrintListing(doctor::ListSlowCommands(*members), *line);
  if (hot_key_s > 0) return PrintListing(doctor::ListHotKeys(*members, hot_key_s), *line);
  size_t findings = 0;
  std::string heading;
  for (const doctor::Verdict& verdict : doctor::Judge(*members)) {
    if (verdict.heading != heading) PrintLine((heading.empty() ? "" : "\n") + verdict.heading);
    heading = verdict.heading;
    PrintVerdict(verdict);
    findings += verdict.findings.size();
  }
  PrintLine(fmt::format("\nFindings: {}", findings));
  return findings > 0 ? kExitFindings : line->Finish(Status::Ok(), kExitNotExamined);
}

}  // namespace

const Subcommand kDoctor = {"doctor", "checks a running cluster and suggests remedies", kUsage,
                            RunDoctor};

}  // namespace metastore::cli
