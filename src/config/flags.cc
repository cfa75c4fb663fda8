#include "config/flags.h"

#include "base/redis_version.h"
#include "base/version.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

std::string HelpText() {
  std::string text =
      "Usage: metaStore [--option value] ...\n"
      "       metaStore check --data-dir DIR        verifies a stopped node's directory\n"
      "       metaStore new-cluster --data-dir DIR  creates a cluster from it or a backup\n\n"
      "A Redis-protocol store replicated with Raft. Without options it runs one node on\n"
      "127.0.0.1, RESP on port 6379 and HTTP on port 12380, with its data in data/1.\n\n"
      "  --config FILE\n"
      "      Read options, one `name value` per line; flags override them. See "
      "conf/metastore.conf.\n"
      "  --help, --version\n";
  for (const OptionSpec& option : Options()) {
    const std::string_view topic = TopicStartedBy(option);
    if (!topic.empty()) text += "\n" + std::string(topic) + ":\n";
    text += "  --" + std::string(option.name) + "  (";
    if (!option.allowed.unit.empty()) text += std::string(option.allowed.unit) + ", ";
    text +=
        "default " + Quoted(option.default_value) + ")\n      " + std::string(option.why) + '\n';
  }
  return text;
}

std::string VersionText() {
  return "metaStore " + std::string(kVersion) + " (commands of Redis " +
         std::string(kRedisVersion) + ")\n";
}

}  // namespace

Result<Flags> ParseFlags(const std::vector<std::string>& arguments) {
  Flags flags;
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--help" || argument == "-h") {
      if (flags.text.empty()) flags.text = HelpText();
      continue;
    }
    if (argument == "--version" || argument == "-v") {
      flags.text = VersionText();
      continue;
    }
    const std::string flag = argument.substr(0, argument.find('='));
    const OptionSpec* option = flag.starts_with("--") ? FindOption(flag.substr(2)) : nullptr;
    if (option == nullptr && flag != "--config") {
      return Status::InvalidArgument("'" + argument + "' is not an option; --help lists them");
    }
    std::string value;
    if (flag.size() < argument.size()) {
      value = argument.substr(flag.size() + 1);
    } else if (i + 1 < arguments.size() && !arguments[i + 1].starts_with("--")) {
      value = arguments[++i];
    } else if (option != nullptr &&
               (option->type == OptionType::kBool || option->type == OptionType::kSwitch)) {
      value = "yes";
    } else {
      return Status::InvalidArgument(flag + " needs a value");
    }
    if (option == nullptr) {
      flags.config_file = value;
    } else if (!flags.values.emplace(option, value).second) {
      return Status::InvalidArgument(flag + " is given twice");
    }
  }
  return flags;
}

Status SetFromFlags(const Flags& flags, Settings* settings) {
  for (const auto& [option, value] : flags.values) {
    const Status status = SetValue(*option, value, settings);
    if (!status.ok()) {
      return Status::InvalidArgument("--" + std::string(option->name) + " '" + value +
                                     "': " + status.message());
    }
  }
  return Status::Ok();
}

}  // namespace metastore::server
