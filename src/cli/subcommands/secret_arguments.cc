#include "cli/subcommands/secret_arguments.h"

#include <algorithm>
#include <cctype>
#include <string>

#include "base/parse.h"

namespace metastore::cli {

bool IsSecretOption(std::string_view name) {
  return name.ends_with("pass") || name.ends_with("password") || name.ends_with("secret") ||
         name == "masterauth" || name == "primaryauth";
}

void HideSecretArguments(char** argv) {
  if (argv[0] == nullptr || argv[1] == nullptr) return;
  // A subcommand also takes PASSWORD@HOST, without a scheme.
  const bool may_be_subcommand = std::isalpha(static_cast<unsigned char>(argv[1][0])) != 0;
  std::string flag;  // an option may have several values
  while (char* const argument = *++argv) {
    const std::string text = argument;
    const auto hide = [&](size_t from, size_t to) {
      if (from < to) std::fill(argument + from, argument + to, '*');
    };
    size_t value = 0;
    if (text.starts_with("--")) {
      value = std::min(text.find_first_of("= "), text.size()) + 1;
      flag = text.substr(2, value - 3);
      std::ranges::transform(flag, flag.begin(), ToLowerAscii);
    }
    if (IsSecretOption(flag)) hide(value, text.size());
    // The rules that add or remove a password or its hash. One argument may hold several rules.
    if (flag == "user") hide(text.find_first_of("><#!"), text.size());
    const size_t scheme = text.find("://"), at = text.rfind('@');
    if (at != text.npos && (scheme < at || may_be_subcommand))
      hide(scheme < at ? scheme + 3 : value, at);
  }
}

}  // namespace metastore::cli
