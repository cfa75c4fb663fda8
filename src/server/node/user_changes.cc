#include "server/node/user_changes.h"

#include <algorithm>
#include <array>
#include <utility>

#include "commands/core/command_table.h"

namespace metastore::server {
namespace {

using commands::kDefaultUser;
using commands::Selector;
using commands::User;
using Rules = std::vector<std::string>;

// `metaStore rotate` up to 0.8.0 stored a copy of the new requirepass, and marked it by revoking it
// for this user. The copy does not work on a node with another requirepass.
constexpr std::string_view kRotatedCopyUser = "metastore:requirepass";

bool HasPassword(const User& user, const std::string& hash) {
  return std::ranges::count(user.password_hashes(), hash) > 0;
}

void AddPasswords(const std::vector<std::string>& hashes, Rules* rules) {
  for (const std::string& hash : hashes) rules->push_back("#" + hash);
}

// For two rules of Selector::Rules that name keys or channels.
bool Covers(std::string_view wide, std::string_view narrow) {
  if (wide == "~*") return !narrow.starts_with('&');
  const size_t glob = wide.find_first_of("*?[\\");
  return wide == narrow || (glob + 1 == wide.size() && wide.ends_with('*') &&
                            narrow.starts_with(wide.substr(0, glob)));
}

// False also where that is hard to tell, as with most glob patterns.
bool IsWithin(const Selector& narrow, const Selector& wide) {
  for (int db = 0; db < engine::kDatabases; ++db) {
    if (narrow.AllowsDatabase(db) && !wide.AllowsDatabase(db)) return false;
  }
  const Rules wide_rules = wide.Rules();
  for (const std::string& rule : narrow.Rules()) {
    const auto covers = [&rule](const std::string& other) { return Covers(other, rule); };
    if (rule.find_first_of("~%&") == 0 && std::ranges::none_of(wide_rules, covers)) return false;
  }
  const CommandTable& table = CommandTable::All();
  for (uint32_t i = 0; i < table.size(); ++i) {
    const Command& command = table.at(i);
    const commands::NamedCommand named = {command.spec,
                                          command.parent ? command.parent->spec : nullptr};
    constexpr commands::CommandPlace kAnywhere = {commands::CommandPlace::kAnyDatabase};
    if (narrow.Check(named, {}, kAnywhere).ok() && !wide.Check(named, {}, kAnywhere).ok())
      return false;
  }
  return true;
}

bool HasFewerRights(const User& user, const User& other) {
  return std::ranges::all_of(user.selectors(), [&other](const Selector& narrow) {
    return std::ranges::any_of(other.selectors(),
                               [&narrow](const Selector& wide) { return IsWithin(narrow, wide); });
  });
}

class Planner {
 public:
  Planner(const UserEdits& edits, const std::vector<User>& stored,
          const commands::Revocations& revoked)
      : edits_(edits),
        stored_(stored),
        revoked_(revoked),
        default_(*FindByName(stored, kDefaultUser)) {}

  UserChanges Plan() && {
    changes_.removed = edits_.removed;
    for (const auto& [name, line] : edits_.lines) PlanLine(line);
    if (!edits_.password_hash.empty()) PlanPassword(edits_.password_hash);
    return std::move(changes_);
  }

 private:
  bool IsRevoked(const std::string& name, const std::string& hash) const {
    return edits_.origin != Origin::kStandIn && revoked_.Contains(name, hash) &&
           !revoked_.MayUndo(name, hash, edits_.known);
  }

  void PlanLine(const UserLine& line) {
    if (edits_.origin == Origin::kJoined) return;
    const std::string& name = line.user.name();
    const User* user = FindByName(stored_, name);
    const bool is_first =
        user == nullptr || (user == &default_ && user->Describe() == User::Default().Describe());
    Rules usable = line.user.password_hashes();
    const bool has_revoked =
        std::erase_if(usable, [&](const std::string& hash) { return IsRevoked(name, hash); }) > 0;
    if (edits_.origin == Origin::kRestored && user != nullptr) {
      return PlanStricter(line, *user, usable);
    }
    // A deleted user without a password leaves no trace, so a restore may not create one.
    if (has_revoked || (edits_.origin == Origin::kRestored && usable.empty())) return;
    const bool is_edit = edits_.origin == Origin::kMember || edits_.origin == Origin::kStandIn;
    if (is_edit || is_first) changes_.Replace(line);
  }

  // Either the file or the backup may be the newer one, so each can only take rights away.
  void PlanStricter(const UserLine& line, const User& user, const Rules& usable) {
    if (HasFewerRights(line.user, user)) changes_.Replace(line);
    Rules& rules = changes_.rules[user.name()];
    rules.emplace_back(user.on() && line.user.on() ? "on" : "off");
    rules.emplace_back(user.no_password() && line.user.no_password() ? "nopass" : "resetpass");
    AddPasswords(usable.empty() ? user.password_hashes() : usable, &rules);
  }

  void PlanPassword(const std::string& hash) {
    using enum UserEdits::Password;
    const std::string& name = default_.name();
    const auto line = changes_.rules.contains(name) ? edits_.lines.find(name) : edits_.lines.end();
    const bool has_line = line != edits_.lines.end();
    // Even a revoked password is better than none.
    if (edits_.password == kUnchanged || (!default_.no_password() && IsRevoked(name, hash))) {
      if (has_line) changes_.KeepPassword(line->second, default_, hash);
      return;
    }
    Rules& rules = changes_.rules[name];
    if (edits_.password == kReplaced) {
      rules.emplace_back("resetpass");
      for (const std::string& own : has_line ? line->second.user.password_hashes() : Rules()) {
        if (!IsRevoked(name, own)) rules.push_back("#" + own);
      }
    } else if (!has_line && edits_.origin == Origin::kMember) {
      for (const std::string& copy : default_.password_hashes()) {
        if (copy != hash && revoked_.Contains(kRotatedCopyUser, copy)) rules.push_back("!" + copy);
      }
    }
    rules.push_back("#" + hash);
  }

  const UserEdits& edits_;
  const std::vector<User>& stored_;
  const commands::Revocations& revoked_;
  const User& default_;
  UserChanges changes_;
};

User WithRules(const std::string& name, const User* before, const Rules& rules) {
  User user = before != nullptr ? *before : User(name);
  for (const std::string& rule : rules) std::ignore = user.SetRule(rule, FindCommandSpec);
  // In this form it compares equal to the stored user.
  return User::Decode(name, user.Encode(), FindCommandSpec).value_or(user);
}

}  // namespace

const User* FindByName(const std::vector<User>& users, std::string_view name) {
  const auto found = std::ranges::lower_bound(users, name, std::less<>(), &User::name);
  return found != users.end() && found->name() == name ? &*found : nullptr;
}

std::vector<User> UserChanges::AppliedTo(std::vector<User> users) const {
  std::vector<User> result;
  result.reserve(rules.size() + users.size());
  for (const auto& [name, own] : rules) {
    result.push_back(WithRules(name, FindByName(users, name), own));
  }
  for (User& user : users) {
    if (!rules.contains(user.name()) && !removed.contains(user.name()))
      result.push_back(std::move(user));
  }
  std::ranges::sort(result, {}, &User::name);
  return result;
}

bool UserChanges::AreIn(const std::vector<User>& users) const {
  const auto exists = [&users](const auto& name) { return FindByName(users, name) != nullptr; };
  return std::ranges::none_of(removed, exists) && std::ranges::all_of(rules, [&](const auto& own) {
           const User* user = FindByName(users, own.first);
           return user != nullptr &&
                  WithRules(own.first, user, own.second).Describe() == user->Describe();
         });
}

replica::BatchBuilder UserChanges::Commands(bool as_edit) const {
  using commands::kEditedLine;
  replica::BatchBuilder batch;
  const auto add = [&batch](std::vector<std::string_view> args, const auto& more) {
    args.insert(args.end(), more.begin(), more.end());
    batch.Add(replica::ItemKind::kWrite, /*protocol=*/2, /*db=*/0, args);
  };
  // This changes nothing, and provides the reply.
  add({"ACL", "SETUSER"}, std::array{kDefaultUser});
  if (as_edit) {
    for (const std::string& name : removed) add({"ACL", "SETUSER", kEditedLine}, std::array{name});
    for (const auto& [name, own] : rules) add({"ACL", "SETUSER", kEditedLine, name}, own);
    return batch;
  }
  if (!removed.empty()) add({"ACL", "DELUSER"}, removed);
  for (const auto& [name, own] : rules) add({"ACL", "SETUSER", name}, own);
  return batch;
}

void UserChanges::Replace(const UserLine& line) {
  Rules& own = rules[line.user.name()] = {"reset"};
  own.insert(own.end(), line.rules.begin(), line.rules.end());
}

void UserChanges::KeepPassword(const UserLine& line, const User& stored, const std::string& hash) {
  Rules& own = rules[stored.name()];
  if (HasPassword(stored, hash)) {
    own.push_back("#" + hash);
  } else if (line.user.password_hashes().empty() && !stored.no_password()) {
    own.emplace_back("resetpass");
    AddPasswords(stored.password_hashes(), &own);
  }
}

UserChanges PlanChanges(const UserEdits& edits, const std::vector<User>& stored,
                        const commands::Revocations& revoked) {
  return Planner(edits, stored, revoked).Plan();
}

}  // namespace metastore::server
