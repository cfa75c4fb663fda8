#include "config/user_lines.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <sstream>
#include <utility>

#include "acl/user_store.h"
#include "base/parse.h"
#include "base/text/text_file.h"
#include "commands/core/command_table.h"

namespace metastore::server {
namespace {

Status Bad(std::string why) { return Status::InvalidArgument(std::move(why)); }

// It would join a name and its first rule, and leave the intended user unchanged.
constexpr std::string_view kNoBreakSpace = "\xc2\xa0";

Status NotAUserLine(const std::string& first_word) {
  const bool is_plain = Visible(first_word) == first_word;
  return Bad(fmt::format("a line must have the form `user NAME RULE ...`{}",
                         is_plain ? "" : "; this one has a control or non-ASCII character"));
}

Status SetRules(std::span<const std::string> words, UserLine* line) {
  const std::vector<std::string_view> views(words.begin(), words.end());
  Result<std::vector<std::string>> rules = commands::JoinSelectors(views);
  if (!rules.ok()) return Bad("a selector lacks its closing parenthesis");
  size_t number = 0;
  for (std::string& rule : *rules) {
    ++number;
    if (rule.starts_with('>') || rule.starts_with('<')) {
      rule = (rule[0] == '>' ? '#' : '!') + commands::HashPassword(rule.substr(1));
    }
    if (const Status set = line->user.SetRule(rule, FindCommandSpec); !set.ok()) {
      const std::string shown = rule.find_first_of("+-~%&") == 0 ? " (" + Visible(rule) + ")" : "";
      return Bad(fmt::format("rule {}{}: {}", number, shown, set.message()));
    }
    line->rules.push_back(std::move(rule));
  }
  const std::string encoded = line->user.Encode();
  if (encoded.size() > commands::kMaxUserBytes) return Bad("the rules exceed 64 KB");
  // In this form it compares equal to the stored user.
  auto stored = commands::User::Decode(line->user.name(), encoded, FindCommandSpec);
  if (stored) line->user = std::move(*stored);
  return Status::Ok();
}

}  // namespace

Status AddUserLine(std::span<const std::string> words, UserLines* users) {
  const std::string name = words.empty() ? "" : words[0];
  if (name.empty() || name.size() > commands::kMaxUserNameBytes ||
      std::any_of(name.begin(), name.end(), [](char c) { return IsSpace(c) || c == '\0'; })) {
    return Bad("'user' needs a name of 1 to 1024 bytes without spaces");
  }
  if (name.find(kNoBreakSpace) != std::string::npos)
    return Bad("the user's name contains a no-break space; use a plain space");
  if (users->contains(name)) return Bad("user '" + Visible(name) + "' is declared twice");
  if (users->size() >= kMaxDeclaredUsers) {
    return Bad(
        fmt::format("more than {} users; create the others with ACL SETUSER", kMaxDeclaredUsers));
  }
  UserLine line{commands::User(name), {}};
  const Status set = SetRules(words.subspan(1), &line);
  if (!set.ok()) return Bad("user '" + Visible(name) + "': " + set.message());
  users->emplace(name, std::move(line));
  return Status::Ok();
}

std::vector<std::string> ReadAclFile(const std::string& path, UserLines* users) {
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) return {text.status().message()};
  std::vector<std::string> errors;
  std::string_view rest = *text;
  for (int number = 1; !rest.empty() && errors.size() < kMaxReportedLines; ++number) {
    // As in Redis, quotes are ordinary characters in this file.
    std::istringstream line{std::string(TakeLine(&rest))};
    const std::vector<std::string> words(std::istream_iterator<std::string>(line), {});
    if (words.empty() || words[0].starts_with('#')) continue;
    const Status added = EqualsIgnoreCase(words[0], "user")
                             ? AddUserLine(std::span(words).subspan(1), users)
                             : NotAUserLine(words[0]);
    if (!added.ok()) errors.push_back(fmt::format("{}:{}: {}", path, number, added.message()));
  }
  return errors;
}

}  // namespace metastore::server
