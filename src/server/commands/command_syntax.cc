// Parses the syntax in a command's row into the arguments of COMMAND DOCS. The notation is:
//
//   key  count           an argument. Its name tells its type: see kTypes
//   start:string         one of another type than that
//   GET                  a word that the client writes as it is
//   COUNT count          an argument behind such a word
//   LIMIT (offset count) several in a row
//   order(ASC|DESC)      one of several. "order" is shown to nobody; without it the group is called
//                        after its members: (ON|OFF) is on_off
//   CH:change            a word that has another name than "ch"
//   [x]                  may be left out
//   x...                 may be repeated; [GET x]... with its word, [WEIGHTS x...] without
//   x@6.2.0              came with that version of Redis, later than the command
//   key#1                is found by the command's second key specification, not the first
#include "server/commands/command_syntax.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/parse.h"

namespace metastore::server {
namespace {

// Names that tell a type; all others are strings.
struct TypeNames {
  std::string_view type;
  std::string_view names;  // each between spaces
};
constexpr TypeNames kTypes[] = {
    {"key",
     " key key1 key2 newkey source sourcekey src storedistkey storekey destination destkey dst "},
    {"integer",
     " bit bits client-id count cursor db decrement destination-db end entries-added "
     "entriesread frequency increment index index1 index2 len limit milliseconds min-match-len ms "
     "num-matches numfields numkeys numlocal numreplicas offset protover rank seconds slot start "
     "stop ttl version weight "},
    {"double", " height latitude longitude radius score timeout width "},
    {"pattern", " by-pattern get-pattern pattern "},
    {"unix-time", " unix-time-seconds unix-time-milliseconds "},
};

std::string_view TypeOf(std::string_view name) {
  const std::string word = " " + std::string(name) + " ";
  for (const TypeNames& entry : kTypes) {
    if (entry.names.find(word) != entry.names.npos) return entry.type;
  }
  return "string";
}

// "start:string" is "start" and "string"; the second is empty without a colon. One name has a colon
// itself, ip:port, and so always tells its type.
std::pair<std::string_view, std::string_view> SplitAtColon(std::string_view word) {
  size_t colon = word.rfind(':');
  if (colon == word.npos) return {word, ""};
  return {word.substr(0, colon), word.substr(colon + 1)};
}

bool IsToken(std::string_view word) {
  return !word.empty() && !(word.front() >= 'a' && word.front() <= 'z');
}

Argument PureToken(std::string_view word) {
  auto [token, name] = SplitAtColon(word);
  Argument argument;
  argument.name = name.empty() ? token : name;
  std::ranges::transform(argument.name, argument.name.begin(), ToLowerAscii);
  argument.type = "pure-token";
  argument.token = token;
  return argument;
}

Argument Value(std::string_view word) {
  auto [name, type] = SplitAtColon(word);
  Argument argument;
  argument.name = name;
  argument.type = type.empty() ? TypeOf(name) : type;
  if (argument.type == "key") argument.key_spec_index = 0;
  return argument;
}

// The lines are ours: one that cannot be read is a broken table (CHECK).
class Parser {
 public:
  explicit Parser(std::string_view text) : rest_(text) {}

  std::vector<Argument> All() {
    Argument all = Group();
    CHECK_MSG(rest_.empty(), "syntax not read: " + std::string(rest_));
    return std::move(all.arguments);
  }

 private:
  // What stands in parentheses, as far as the closing one.
  Argument Group() {
    Argument group;
    group.type = "block";
    do {
      if (!group.name.empty()) group.name += '_';
      group.arguments.push_back(Next());
      group.name += group.arguments.back().name;
      if (rest_.starts_with('|')) group.type = "oneof";
    } while (Take(" ") || Take("|"));
    return group;
  }

  Argument Next() {
    if (!Take("[")) return Required();
    Argument argument = Required();
    CHECK(Take("]"));
    argument.optional = true;
    if (Take("...")) {
      argument.multiple = true;
      argument.multiple_token = !argument.token.empty();
    }
    return argument;
  }

  Argument Required() {
    std::string_view word = Word();
    std::string_view token;
    if (IsToken(word)) {
      if (rest_.starts_with(" [") || !Take(" ")) return WithMarks(PureToken(word));
      token = word;
      word = Word();
    }
    Argument argument;
    if (Take("(")) {
      argument = Group();
      CHECK(Take(")"));
      if (!word.empty()) argument.name = word;
    } else {
      argument = Value(word);
    }
    argument.token = token;
    return WithMarks(std::move(argument));
  }

  Argument WithMarks(Argument argument) {
    if (Take("#")) argument.key_spec_index = Word().front() - '0';
    if (Take("...")) argument.multiple = true;
    if (Take("@")) argument.since = Until(" |)]");
    return argument;
  }

  std::string_view Word() { return Until(" |()[]#.@"); }

  std::string_view Until(std::string_view ends) {
    std::string_view text = rest_.substr(0, rest_.find_first_of(ends));
    rest_.remove_prefix(text.size());
    return text;
  }

  bool Take(std::string_view text) {
    if (!rest_.starts_with(text)) return false;
    rest_.remove_prefix(text.size());
    return true;
  }

  std::string_view rest_;
};

std::string Format(const Argument& argument);

// The argument without its token, its repetition and its brackets.
std::string FormatBody(const Argument& argument) {
  if (argument.type == "pure-token") return "";
  if (argument.arguments.empty()) return "<" + std::string(DisplayTextOf(argument.name)) + ">";
  const bool is_choice = argument.type == "oneof";
  std::string text;
  for (Argument member : argument.arguments) {
    if (is_choice) member.optional = false;
    if (!text.empty()) text += is_choice ? " | " : " ";
    text += Format(member);
  }
  return text;
}

std::string Format(const Argument& argument) {
  std::string text = FormatBody(argument);
  const bool is_choice = argument.type == "oneof";
  const bool repeats_body = argument.multiple && !argument.multiple_token;
  // The brackets of an optional choice delimit it, unless a token or dots stand inside them.
  const bool is_delimited = argument.optional && argument.token.empty() && !repeats_body;
  if (is_choice ? !is_delimited : repeats_body && argument.type == "block") text = "(" + text + ")";
  if (repeats_body) text += "...";
  if (!argument.token.empty()) {
    text = std::string(argument.token) + (text.empty() ? "" : " ") + text;
  }
  if (argument.optional) text = "[" + text + "]";
  if (argument.multiple_token) text += "...";
  return text;
}

}  // namespace

std::vector<Argument> ParseSyntax(std::string_view syntax) {
  if (syntax.empty()) return {};
  return Parser(syntax).All();
}

std::string_view DisplayTextOf(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> kTexts[] = {
      {"addr", "ip:port"},        {"by-pattern", "pattern"}, {"entriesread", "entries-read"},
      {"get-pattern", "pattern"}, {"laddr", "ip:port"},      {"old-format", "ip:port"},
      {"storedistkey", "key"},    {"storekey", "key"},
  };
  for (const auto& [other, text] : kTexts) {
    if (name == other) return text;
  }
  return name;
}

std::string Usage(std::string_view name, const std::vector<Argument>& arguments) {
  std::string text;
  for (const char c : name) {
    text += c == '|' ? ' ' : static_cast<char>(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
  }
  for (const Argument& argument : arguments) text += " " + Format(argument);
  return text;
}

}  // namespace metastore::server
