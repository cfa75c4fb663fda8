// User: who may log in under a name, and what its clients may do. Pure data, made of the rules of
// ACL SETUSER. Passwords are kept as SHA-256 only.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "acl/selector.h"
#include "base/status.h"
#include "commands/core/command_spec.h"

namespace metastore::commands {

// There always is one of this name. Clients have it until they log in.
inline constexpr std::string_view kDefaultUser = "default";

// SHA-256 in lower-case hex.
std::string HashPassword(std::string_view password);

class User {
 public:
  // One that may do nothing. `id` tells it from others that had the name before.
  explicit User(std::string name, uint64_t id = 0) : name_(std::move(name)), id_(id) {}
  // What `default` is until a rule says something else: it may do everything without a password.
  static User Default();

  const std::string& name() const { return name_; }
  uint64_t id() const { return id_; }

  // Applies one rule. The message of an error is what Redis says of such a rule.
  Status SetRule(std::string_view rule, CommandFinder find);
  void AddPassword(std::string hash);

  //   user := id:be64 rules selector*     rules := count:varint (len:varint bytes)*
  // The first rules are the user's own, each selector's are another list of them.
  std::string Encode() const;
  static std::optional<User> Decode(std::string_view name, std::string_view bytes,
                                    CommandFinder find);

  bool on() const { return on_; }
  // Any password will do.
  bool no_password() const { return no_password_; }
  // Takes as long for every password, whichever it is.
  bool Accepts(std::string_view password) const;
  const std::vector<std::string>& password_hashes() const { return passwords_; }
  // "on", "nopass" and so on.
  std::vector<std::string_view> Flags() const;
  // The rules that hold for all its commands stand first.
  const std::vector<Selector>& selectors() const { return selectors_; }
  // As ACL LIST shows it.
  std::string Describe() const;

  bool MayDoEverything() const;
  // Whether some selector leaves out a database.
  bool IsConfined() const;
  // Some selector must allow all of the command.
  Verdict Check(const NamedCommand& command, Args args, CommandPlace place) const;
  bool AllowsChannel(std::string_view channel, bool is_pattern) const;
  // Why it may not, as Redis says it: "User x has no permissions to run the 'get' command".
  // `names_all`: with the key or the channel, which only those learn who look into the rules.
  std::string Explain(const Verdict& verdict, const NamedCommand& command, Args args,
                      bool names_all = false) const;

 private:
  Status SetSelector(std::string_view rules, CommandFinder find);
  Status RemovePassword(std::string_view hash);

  std::string name_;
  uint64_t id_;
  bool on_ = false;
  bool no_password_ = false;
  bool skips_sanitizing_ = false;  // shown, and without effect: RESTORE looks at everything
  std::vector<std::string> passwords_;
  std::vector<Selector> selectors_ = std::vector<Selector>(1);
};

// The rules of one ACL SETUSER, with selectors that stand in several arguments joined. Redis's
// error where a parenthesis stays open.
Result<std::vector<std::string>> JoinSelectors(Args rules);

}  // namespace metastore::commands
