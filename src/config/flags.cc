#include "config/flags.h"

#include <algorithm>
#include <set>
#include <span>
#include <utility>

#include "base/parse.h"
#include "base/redis_version.h"
#include "base/version.h"
#include "config/option_values.h"

namespace metastore::server {
namespace {

// The short text has only the common options.
std::string HelpText(bool is_short) {
  std::string text =
      "A Redis-protocol store replicated with Raft. Without options it runs one node on\n"
      "127.0.0.1, RESP on port 6379 and HTTP on port 12380, with its data in data/1.\n\n";
  constexpr char kVariables[] =
      "The variable METASTORE_DATA_DIR sets --data-dir, and so on; with the suffix _FILE it\n"
      "names a file that holds the value. Flags override variables, which override the file.\n"
      "The file overrides METASTORE_DEFAULT_DATA_DIR and the like, which are meant for images.\n\n";
  if (!is_short) text += kVariables;
  text +=
      "  REDIS_CONF\n"
      "      A configuration file of Redis or Valkey; its `port` is the Redis port.\n"
      "  --config FILE\n"
      "      Read options, one `name value` per line; flags override them. See "
      "conf/metastore.conf.\n"
      "  --help, --version\n";
  for (const OptionSpec& option : Options()) {
    if (is_short && option.tier != OptionTier::kCommon) continue;
    const std::string_view topic = TopicStartedBy(option);
    if (!topic.empty()) text += "\n" + std::string(topic) + ":\n";
    text += "  --" + std::string(option.name) + "  (";
    if (!option.allowed.unit.empty()) text += std::string(option.allowed.unit) + ", ";
    text +=
        "default " + Quoted(option.default_value) + ")\n      " + std::string(option.why) + '\n';
  }
  if (is_short) text += "\nTo list all options, run metaStore --help-all.\n";
  return text;
}

std::string VersionText() {
  return "metaStore " + std::string(kVersion) + " (commands of Redis " +
         std::string(kRedisVersion) + ")\n";
}

using Arguments = std::span<const std::string>;

// Removes a flag and its values from `rest`.
Result<Directive> TakeFlag(Arguments* rest) {
  const auto take = [rest]() -> const std::string& {
    return std::exchange(*rest, rest->subspan(1)).front();
  };
  const auto has_value = [rest] { return !rest->empty() && !rest->front().starts_with("--"); };
  const std::string& argument = take();
  const size_t end = argument.find_first_of("= ");
  const std::string flag = argument.substr(0, end);
  Directive directive;
  auto& [name, words] = directive;
  if (flag.starts_with("--")) name = flag.substr(2);
  std::transform(name.begin(), name.end(), name.begin(), ToLowerAscii);
  const OptionSpec* option = FindOptionIn(Dialect::kNative, name);
  if (option == nullptr && name != "config" && !IsOtherDirective(name)) {
    while (has_value()) take();
    return Status::InvalidArgument("'" + flag + "' is not an option; --help lists them");
  }
  // Redis also takes a whole line as one argument, such as "--save 60 1".
  if (end != argument.npos && argument[end] == ' ') return ParseLine(argument.substr(2));
  if (end != argument.npos) {
    words.push_back(argument.substr(end + 1));
  } else if (has_value()) {
    words.push_back(take());
  }
  const bool takes_words = option != nullptr ? option->takes_words() : name != "config";
  while (takes_words && has_value() && rest->front() != "-h" && rest->front() != "-v") {
    words.push_back(take());
  }
  if (name == "user" && words.size() == 1) return ParseLine("user " + words[0]);
  if (!words.empty() || name == "save" || name == "sentinel") return directive;
  const bool is_switch =
      option != nullptr ? option->type == OptionType::kBool || option->type == OptionType::kSwitch
                        : FindRemovedOption(name) != nullptr;
  if (!is_switch) return Status::InvalidArgument(flag + " needs a value");
  words.emplace_back("yes");
  return directive;
}

}  // namespace

Flags ParseFlags(const std::vector<std::string>& arguments, Dialect of_flags) {
  Flags flags;
  flags.dialect = of_flags;
  const bool is_redis = of_flags == Dialect::kRedis;
  Arguments rest = arguments;
  if (!rest.empty() && !rest.front().empty() && !rest.front().starts_with('-')) {
    flags.config_file = rest.front();
    flags.dialect = Dialect::kRedis;
    rest = rest.subspan(1);
  }
  std::set<const OptionSpec*> given;
  while (!rest.empty()) {
    const bool is_version = rest.front() == "--version" || rest.front() == "-v";
    const bool is_all = rest.front() == "--help-all";
    if (is_version || is_all || rest.front() == "--help" || rest.front() == "-h") {
      if (is_version) flags.text = VersionText();
      if (flags.text.empty()) flags.text = HelpText(/*is_short=*/!is_all);
      rest = rest.subspan(1);
      continue;
    }
    Result<Directive> flag = TakeFlag(&rest);
    if (is_redis && flag.ok() && flag->name == "port") flag->name = "redis-port";
    const OptionSpec* option = flag.ok() ? FindOptionIn(Dialect::kNative, flag->name) : nullptr;
    if (!flag.ok()) {
      flags.errors.push_back(flag.status().message());
    } else if (!is_redis && option != nullptr && option->type != OptionType::kOutputLimits &&
               !given.insert(option).second) {
      flags.errors.push_back("--" + flag->name + " is given twice");
    } else if (flag->name != "config") {
      flags.directives.push_back(*flag);
    } else if (flags.dialect == Dialect::kRedis || flag->words.size() != 1) {
      flags.errors.emplace_back("--config: name exactly one file; it can `include` others");
    } else {
      flags.config_file = flag->words[0];
    }
  }
  return flags;
}

}  // namespace metastore::server
