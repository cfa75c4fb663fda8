#include "config/environment.h"

#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "base/glob.h"
#include "base/os/process.h"
#include "base/parse.h"
#include "base/text/text_file.h"

namespace metastore::server {
namespace {

constexpr std::string_view kPrefix = "METASTORE_";
constexpr std::string_view kDefaultPrefix = "METASTORE_DEFAULT_";
constexpr const char* kFileSuffix = "_FILE";

// Kubernetes sets all but the last for each Service whose name starts with "metastore".
bool IsForeign(std::string_view name, std::string_view value) {
  const auto is = [name](std::string_view pattern) {
    return GlobMatch(pattern, name, /*ignore_case=*/false);
  };
  return (is("*_PORT") && GlobMatch("*p://*", value, /*ignore_case=*/false)) ||
         is("*_PORT_[0-9]*") || is("*_SERVICE_HOST") || is("*_SERVICE_PORT*") ||
         is("METASTORE_TEST_*");
}

const OptionSpec* OptionOf(const std::string& name, const char* suffix) {
  for (const OptionSpec& option : Options()) {
    if (VariableOf(option) + suffix == name) return &option;
  }
  return nullptr;
}

// The variable that differs from `name` only in case or separators, or "".
std::string Intended(const std::string& name) {
  const auto letters = [](std::string text) {
    std::erase_if(text, [](char c) { return c == '_' || c == '-'; });
    return text;
  };
  for (const OptionSpec& option : Options()) {
    for (const char* suffix : {"", kFileSuffix}) {
      std::string variable = VariableOf(option) + suffix;
      if (EqualsIgnoreCase(letters(variable), letters(name))) return variable;
    }
  }
  return "";
}

Status ReadVariable(const std::string& name, std::string value, Environment* environment) {
  const bool is_default = name.starts_with(kDefaultPrefix);
  std::string option_name = name.substr((is_default ? kDefaultPrefix : kPrefix).size());
  std::ranges::replace(option_name, '_', '-');
  if (const RemovedOption* removed = FindRemovedOption(option_name)) {
    environment->removed.push_back({removed, name, std::move(value)});
    return Status::Ok();
  }
  if (is_default) {
    const std::string plain = std::string(kPrefix) + name.substr(kDefaultPrefix.size());
    if (const OptionSpec* option = OptionOf(plain, "")) {
      environment->defaults.push_back({option, name, std::move(value)});
      return Status::Ok();
    }
  }
  // The whole name goes first: METASTORE_LOG_FILE is the option log-file.
  const OptionSpec* option = OptionOf(name, "");
  const bool names_file = option == nullptr;
  if (names_file) option = OptionOf(name, kFileSuffix);
  if (option == nullptr) {
    const std::string intended = Intended(name);
    if (!intended.empty()) return Status::InvalidArgument("misspelled; rename it to " + intended);
    environment->unknown.push_back(name);
    return Status::Ok();
  }
  for (const Environment::Value& other : environment->values) {
    if (other.option != option) continue;
    return Status::InvalidArgument(other.variable + " is also set; unset one of them");
  }
  if (names_file) {
    const Result<std::string> text =
        ReadValueFile(value, /*may_be_pipe=*/false, option->takes_words());
    if (!text.ok()) return text.status();
    value = *text;
  }
  environment->values.push_back({option, name, std::move(value)});
  return Status::Ok();
}

}  // namespace

std::vector<std::string> ProcessVariables() {
  std::vector<std::string> variables;
  for (char** entry = os::Environment(); *entry != nullptr; ++entry) variables.emplace_back(*entry);
  return variables;
}

Environment ReadEnvironment(const std::vector<std::string>& variables) {
  Environment environment;
  for (const std::string& variable : variables) {
    const size_t equals = variable.find('=');
    if (!variable.starts_with(kPrefix) || equals == std::string::npos) continue;
    const std::string name = variable.substr(0, equals);
    std::string value = variable.substr(equals + 1);
    // Line ends remain from CRLF environment files and from secrets that were made with echo.
    while (value.ends_with('\n') || value.ends_with('\r')) value.pop_back();
    if (value.empty() || IsForeign(name, value)) continue;
    if (name == "METASTORE_CONFIG" || name == "METASTORE_CONFIG_FILE") {
      environment.config_file = value;
    } else if (const Status read = ReadVariable(name, value, &environment); !read.ok()) {
      environment.errors.push_back(name + ": " + read.message());
    }
  }
  return environment;
}

std::string VariableOf(const OptionSpec& option) {
  std::string name(kPrefix);
  for (const char c : option.name) {
    name += c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  }
  std::replace(name.begin(), name.end(), '-', '_');
  return name;
}

}  // namespace metastore::server
