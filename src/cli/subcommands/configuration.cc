#include "cli/subcommands/configuration.h"

#include <cstdio>
#include <cstdlib>

#include "base/text/text_file.h"
#include "cli/subcommands/command_line.h"
#include "cli/subcommands/secret_arguments.h"
#include "cli/subcommands/table.h"
#include "config/loader.h"
#include "config/option_values.h"
#include "disk/storage.h"
#include "net/tls.h"

namespace metastore::cli {
namespace {

// Prints the options that differ from their defaults, and the names of the users.
void PrintConfiguration(const server::Loaded& loaded) {
  const server::Settings defaults = server::Defaults(loaded.settings.node_memory_bytes);
  for (const server::OptionSpec& option : server::Options()) {
    const std::string value = server::FormatFileValue(option, loaded.settings);
    if (value == server::FormatFileValue(option, defaults)) continue;
    const std::string name(option.name == "port" ? option.alias : option.name);
    std::printf("%s %s\n", name.c_str(), IsSecretOption(name) ? "(hidden)" : value.c_str());
  }
  for (const auto& [name, line] : loaded.users)
    std::printf("user %s\n", server::Quoted(name).c_str());
}

int RunCheckConfig(CommandLine* line) {
  std::unique_ptr<server::Config> config;
  if (const auto exit_code = ReadConfiguration(line->args(), &config)) return *exit_code;
  net::TlsCredentials tls;
  const Status tls_loaded = tls.Load(*config->settings());
  if (!tls_loaded.ok()) return RefuseConfiguration(tls_loaded);
  for (const std::string& warning : config->loaded().warnings) {
    std::fprintf(stderr, "metaStore: warning: %s\n", warning.c_str());
  }
  PrintConfiguration(config->loaded());
  std::puts("configuration OK");
  return 0;
}

}  // namespace

const Subcommand kCheckConfig = {
    "check-config", "validates the arguments of a node without starting it", "", RunCheckConfig};

int RefuseConfiguration(const Status& status) {
  const std::string& message = status.message();
  for (std::string_view rest = message; !rest.empty();) {
    std::fprintf(stderr, "metaStore: %s\n", std::string(TakeLine(&rest)).c_str());
  }
  // A supervisor restarts the node only after the first of these.
  return engine::storage::MayPass(message) ? EXIT_FAILURE : kExitBadFlags;
}

std::optional<int> ReadConfiguration(const std::vector<std::string>& args,
                                     std::unique_ptr<server::Config>* config) {
  std::string text;
  auto read = server::Config::FromFlags(args, &text, server::ProcessVariables());
  if (!read.ok()) {
    const bool is_unknown_word =
        !args.empty() && args[0].find_first_of("./") == std::string::npos &&
        read.status().message().starts_with("cannot read " + args[0] + ":");
    return RefuseConfiguration(
        is_unknown_word
            ? Status::InvalidArgument(read.status().message() +
                                      "; if you meant a subcommand, metaStore help lists them")
            : read.status());
  }
  *config = std::move(*read);
  if (text.empty()) return std::nullopt;
  // The help of the options, unlike the version, follows the list of subcommands.
  if (!text.starts_with("metaStore ")) text.insert(0, Overview() + "\n");
  std::fputs(text.c_str(), stdout);
  return 0;
}

}  // namespace metastore::cli
