#include "cli/subcommands/table.h"

#include <fmt/core.h>

#include "cli/subcommands/command_line.h"

namespace metastore::cli {
namespace {

#define METASTORE_ADDRESS(subcommand) &subcommand,
constexpr const Subcommand* kSubcommands[] = {METASTORE_SUBCOMMANDS(METASTORE_ADDRESS)};
#undef METASTORE_ADDRESS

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

}  // namespace

const Subcommand kHelp = {"help", "describes a subcommand: metaStore help SUBCOMMAND",
                          "Usage: metaStore help [SUBCOMMAND]\n", RunHelp};

std::optional<int> RunSubcommand(const std::vector<std::string>& args) {
  for (const Subcommand* subcommand : kSubcommands) {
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
  for (const Subcommand* subcommand : kSubcommands) {
    text += fmt::format("  {:14}{}\n", subcommand->name, subcommand->summary);
  }
  return text;
}

}  // namespace metastore::cli
