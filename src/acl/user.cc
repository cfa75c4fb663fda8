#include "acl/user.h"

#include <openssl/crypto.h>
#include <openssl/sha.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/coding.h"
#include "base/parse.h"
#include "base/text/encodings.h"
#include "commands/core/errors.h"

namespace metastore::commands {
namespace {

constexpr size_t kHashChars = 2 * SHA256_DIGEST_LENGTH;

Status Bad(std::string what) { return Status::InvalidArgument(std::move(what)); }

Status CheckHash(std::string_view hash) {
  if (hash.size() == kHashChars && hash.find_first_not_of("0123456789abcdef") == hash.npos) {
    return Status::Ok();
  }
  return Bad(
      "The password hash must be exactly 64 characters and contain only lowercase hexadecimal "
      "characters");
}

void PutRules(std::string* out, const std::vector<std::string>& rules) {
  PutVarint(out, rules.size());
  for (const std::string& rule : rules) PutBytes(out, rule);
}

bool TakeRules(std::string_view* in, std::vector<std::string_view>* rules) {
  uint64_t count;
  if (!TakeVarint(in, &count) || count > in->size()) return false;
  rules->resize(count);
  return std::all_of(rules->begin(), rules->end(),
                     [in](std::string_view& rule) { return TakeBytes(in, &rule); });
}

// "on", a password's hash and the like, as opposed to the rules of a selector.
bool IsOwnRule(std::string_view rule) {
  return rule.find_first_of("~%&+") != 0 && !rule.starts_with('-');
}

// SORT's BY and GET read keys whose names follow from what is stored, so they need all of them.
Denial SortDenial(Args args) {
  for (size_t i = 2; i < args.size(); ++i) {
    if (EqualsIgnoreCase(args[i], "LIMIT")) {
      i += 2;
    } else if (EqualsIgnoreCase(args[i], "STORE")) {
      ++i;
    } else if (EqualsIgnoreCase(args[i], "GET")) {
      return Denial::kSortGet;
    } else if (EqualsIgnoreCase(args[i], "BY") && ++i < args.size() &&
               args[i].find('*') != args[i].npos) {
      return Denial::kSortBy;
    }
  }
  return Denial::kNone;
}

}  // namespace

std::string HashPassword(std::string_view password) {
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest;
  SHA256(reinterpret_cast<const unsigned char*>(password.data()), password.size(), digest.data());
  return EncodeHex(digest);
}

User User::Default() {
  User user{std::string(kDefaultUser)};
  const CommandFinder none = [](std::string_view) -> const CommandSpec* { return nullptr; };
  for (std::string_view rule : {"on", "nopass", "~*", "&*", "+@all"}) {
    CHECK_OK(user.SetRule(rule, none));
  }
  return user;
}

// --- rules -----------------------------------------------------------------------------------

Status User::SetRule(std::string_view rule, CommandFinder find) {
  const auto is = [rule](std::string_view word) { return EqualsIgnoreCase(rule, word); };
  if (is("on") || is("off")) {
    on_ = is("on");
  } else if (is("nopass") || is("resetpass")) {
    no_password_ = is("nopass");
    passwords_.clear();
  } else if (is("skip-sanitize-payload") || is("sanitize-payload")) {
    skips_sanitizing_ = is("skip-sanitize-payload");
  } else if (is("reset")) {
    *this = User(std::move(name_), id_);
  } else if (is("clearselectors")) {
    selectors_.resize(1);
  } else if (rule.starts_with('>')) {
    AddPassword(HashPassword(rule.substr(1)));
  } else if (rule.starts_with('#')) {
    RETURN_IF_ERROR(CheckHash(rule.substr(1)));
    AddPassword(std::string(rule.substr(1)));
  } else if (rule.starts_with('<')) {
    return RemovePassword(HashPassword(rule.substr(1)));
  } else if (rule.starts_with('!')) {
    RETURN_IF_ERROR(CheckHash(rule.substr(1)));
    return RemovePassword(rule.substr(1));
  } else if (rule.size() >= 2 && rule.starts_with('(') && rule.ends_with(')')) {
    return SetSelector(rule.substr(1, rule.size() - 2), find);
  } else {
    return selectors_[0].SetRule(rule, find);
  }
  return Status::Ok();
}

void User::AddPassword(std::string hash) {
  no_password_ = false;
  if (std::find(passwords_.begin(), passwords_.end(), hash) == passwords_.end()) {
    passwords_.push_back(std::move(hash));
  }
}

Status User::RemovePassword(std::string_view hash) {
  if (std::erase(passwords_, hash) > 0) return Status::Ok();
  return Bad("The password you are trying to remove from the user does not exist");
}

Status User::SetSelector(std::string_view rules, CommandFinder find) {
  Selector selector;
  while (!rules.empty()) {
    const size_t end = std::min(rules.find(' '), rules.size());
    if (end > 0) RETURN_IF_ERROR(selector.SetRule(rules.substr(0, end), find));
    rules.remove_prefix(std::min(end + 1, rules.size()));
  }
  selectors_.push_back(std::move(selector));
  return Status::Ok();
}

Result<std::vector<std::string>> JoinSelectors(Args rules) {
  std::vector<std::string> joined;
  std::string_view open;  // how the selector begins that is not closed
  for (std::string_view rule : rules) {
    if (!open.empty()) {
      joined.back().append(" ").append(rule);
    } else {
      joined.emplace_back(rule);
      if (rule.starts_with('(')) open = rule;
    }
    if (rule.ends_with(')')) open = {};
  }
  if (open.empty()) return joined;
  return errors::Custom("ERR Unmatched parenthesis in acl selector starting at '" +
                        std::string(open) + "'.");
}

// --- the state -------------------------------------------------------------------------------

std::string User::Encode() const {
  std::string bytes;
  PutBig64(&bytes, id_);
  std::vector<std::string> rules;
  for (std::string_view flag : Flags()) rules.emplace_back(flag);
  for (const std::string& hash : passwords_) rules.push_back("#" + hash);
  for (std::string& rule : selectors_[0].Rules()) rules.push_back(std::move(rule));
  PutRules(&bytes, rules);
  for (size_t i = 1; i < selectors_.size(); ++i) PutRules(&bytes, selectors_[i].Rules());
  return bytes;
}

std::optional<User> User::Decode(std::string_view name, std::string_view bytes,
                                 CommandFinder find) {
  User user{std::string(name)};
  std::vector<std::string_view> rules;
  if (!TakeBig64(&bytes, &user.id_) || !TakeRules(&bytes, &rules)) return std::nullopt;
  for (std::string_view rule : rules) {
    if (!IsOwnRule(rule)) {
      user.selectors_[0].RestoreRule(rule, find);
    } else if (!user.SetRule(rule, find).ok()) {
      return std::nullopt;
    }
  }
  while (!bytes.empty()) {
    if (!TakeRules(&bytes, &rules)) return std::nullopt;
    Selector& selector = user.selectors_.emplace_back();
    for (std::string_view rule : rules) selector.RestoreRule(rule, find);
  }
  return user;
}

// --- what is shown ---------------------------------------------------------------------------

std::vector<std::string_view> User::Flags() const {
  std::vector<std::string_view> flags = {on_ ? "on" : "off"};
  if (no_password_) flags.push_back("nopass");
  flags.push_back(skips_sanitizing_ ? "skip-sanitize-payload" : "sanitize-payload");
  return flags;
}

std::string User::Describe() const {
  std::string line = "user " + name_;
  for (std::string_view flag : Flags()) line.append(" ").append(flag);
  for (const std::string& hash : passwords_) line += " #" + hash;
  line += " " + selectors_[0].Describe();
  for (size_t i = 1; i < selectors_.size(); ++i) line += " (" + selectors_[i].Describe() + ")";
  return line;
}

// --- what is allowed -------------------------------------------------------------------------

bool User::Accepts(std::string_view password) const {
  if (no_password_) return true;
  const std::string given = HashPassword(password);
  bool accepted = false;
  for (const std::string& hash : passwords_) {
    accepted |= CRYPTO_memcmp(given.data(), hash.data(), kHashChars) == 0;
  }
  return accepted;
}

bool User::MayDoEverything() const {
  return std::ranges::any_of(selectors_, &Selector::AllowsEverything);
}

bool User::IsConfined() const {
  return !std::ranges::all_of(selectors_, &Selector::AllowsAllDatabases);
}

bool User::AllowsChannel(std::string_view channel, bool is_pattern) const {
  return std::any_of(selectors_.begin(), selectors_.end(), [&](const Selector& selector) {
    return selector.AllowsChannel(channel, is_pattern);
  });
}

Verdict User::Check(const NamedCommand& command, Args args, CommandPlace place) const {
  Verdict relevant{Denial::kCommand};
  bool allowed = false;
  for (const Selector& selector : selectors_) {
    const Verdict verdict = selector.Check(command, args, place);
    if (verdict.ok()) {
      allowed = true;
      break;
    }
    // What came closest is told.
    if (verdict.denial > relevant.denial ||
        (verdict.denial == relevant.denial && verdict.position > relevant.position)) {
      relevant = verdict;
    }
  }
  if (!allowed) return relevant;
  if (!command.spec->Has(Trait::kReadsByPattern)) return {};
  const Denial denial = SortDenial(args);
  if (denial == Denial::kNone) return {};
  const bool reads_all = std::any_of(
      selectors_.begin(), selectors_.end(),
      [&](const Selector& selector) { return selector.AllowsWithAnyKey(command, args, place); });
  return reads_all ? Verdict() : Verdict{denial};
}

std::string User::Explain(const Verdict& verdict, const NamedCommand& command, Args args,
                          bool names_all) const {
  const std::string user = "User " + name_ + " has no permissions to ";
  const std::string named = "'" + std::string(args[static_cast<size_t>(verdict.position)]) + "' ";
  switch (verdict.denial) {
    case Denial::kNone:
      break;
    case Denial::kCommand:
      return user + "run the '" + command.FullName() + "' command";
    case Denial::kDatabase:
      if (!names_all) return "No permissions to access database";
      return user + "access database " + std::string(args[static_cast<size_t>(verdict.position)]);
    case Denial::kKey:
      return names_all ? user + "access the " + named + "key" : "No permissions to access a key";
    case Denial::kChannel:
      return names_all ? user + "access the " + named + "channel"
                       : "No permissions to access a channel";
    case Denial::kSortBy:
      return "BY option of SORT denied due to insufficient ACL permissions.";
    case Denial::kSortGet:
      return "GET option of SORT denied due to insufficient ACL permissions.";
  }
  return "";
}

}  // namespace metastore::commands
