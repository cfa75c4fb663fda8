#include "features/search/access.h"

#include <algorithm>
#include <string>
#include <vector>

#include "acl/user.h"
#include "base/glob.h"
#include "features/search/arguments.h"

namespace metastore::search {
namespace {

// Whether the last byte is a '*' that is neither escaped nor within brackets.
bool EndsWithWildcard(std::string_view pattern) {
  bool in_brackets = false;
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (i + 1 == pattern.size()) return pattern[i] == '*' && !in_brackets;
    if (pattern[i] == '\\') {
      ++i;
    } else if (pattern[i] == '[' || pattern[i] == ']') {
      in_brackets = pattern[i] == '[';
    } else if (in_brackets && pattern.substr(i, 2) == "-]") {
      return false;  // the bracket may be the end of a range
    }
  }
  return false;
}

// `rule` is one of Selector::Rules. A pattern that matches the prefix and ends with a wildcard
// matches every key with that prefix.
bool GrantsPrefix(std::string_view rule, std::string_view prefix, Access access) {
  if (rule == "~*") return true;
  if (!rule.starts_with("%RW~") && (access != Access::kRead || !rule.starts_with("%R~"))) {
    return false;
  }
  const std::string_view pattern = rule.substr(rule.find('~') + 1);
  return pattern == "*" || (EndsWithWildcard(pattern) && GlobMatch(pattern, prefix));
}

bool GrantsPrefixes(const commands::Selector& selector, const Definition& definition,
                    Access access) {
  const std::vector<std::string> rules = selector.Rules();
  return std::ranges::all_of(definition.prefixes, [&](const std::string& prefix) {
    return std::ranges::any_of(
        rules, [&](const std::string& rule) { return GrantsPrefix(rule, prefix, access); });
  });
}

}  // namespace

Status CheckAccess(const commands::User* user, const commands::CommandSpec& command,
                   commands::Args args, const Definition& definition, Access access) {
  if (user == nullptr) return Status::Ok();
  for (const commands::Selector& selector : user->selectors()) {
    // Indexes cover database 0, whichever the client has selected.
    if (selector.Check({&command}, args, {.db = 0}).ok() &&
        GrantsPrefixes(selector, definition, access)) {
      return Status::Ok();
    }
  }
  return commands::errors::Refused(
      resp::Cause::kNoPermission,
      fmt::format("User {} has no permissions to {} all keys with the index's prefixes",
                  user->name(), access == Access::kRead ? "read" : "read and write"));
}

}  // namespace metastore::search
