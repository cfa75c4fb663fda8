#include "cli/subcommands/table.h"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "cli/subcommands/command_line.h"
#include "machine/feature_spec.h"

namespace metastore::cli {
namespace {

int RunHelp(CommandLine* line) {
  std::string name;
  line->AddOperand(&name);
  if (const auto exit_code = line->Parse()) return *exit_code;
  if (name.empty()) {
    PrintLine(Overview() + "\nmetaStore --help lists the options of a node.");
    return 0;
  }
  if (const auto exit_code = RunSubcommand({name, "--help"})) return *exit_code;
  PrintNote("metaStore help: '" + name + "' is not a subcommand; metaStore help lists them");
  return kExitBadFlags;
}

const Subcommand kHelp = {"help", "describes a subcommand: metaStore help SUBCOMMAND",
                          "Usage: metaStore help [SUBCOMMAND]\n", RunHelp};

// In the order of the help.
std::vector<const Subcommand*> AllSubcommands() {
  std::vector<const Subcommand*> all = {&kInit,  &kDoctor,     &kStatus, &kCheckConfig,
                                        &kCheck, &kNewCluster, &kRotate, &kRenew};
  for (const FeatureSpec* spec : FeatureSpecs()) {
    for (const Subcommand* added : spec->subcommands) {
      const auto same = std::ranges::find(all, std::string_view(added->name), &Subcommand::name);
      (same != all.end() ? *same : all.emplace_back()) = added;
    }
  }
  all.push_back(&kHelp);
  return all;
}

}  // namespace

std::optional<int> RunSubcommand(const std::vector<std::string>& args) {
  for (const Subcommand* subcommand : AllSubcommands()) {
    if (args.empty() || args[0] != subcommand->name) continue;
    CommandLine line(subcommand->name, subcommand->usage, Arguments(args.begin() + 1, args.end()));
    return subcommand->run(&line);
  }
  return std::nullopt;
}

std::string Overview() {
  std::string text =
      "Usage: metaStore [REDIS_CONF] [--option value] ...\n"
      "       metaStore SUBCOMMAND ...\n\nSubcommands:\n";
  for (const Subcommand* subcommand : AllSubcommands()) {
    text += fmt::format("  {:14}{}\n", subcommand->name, subcommand->summary);
  }
  return text;
}

}  // namespace metastore::cli
