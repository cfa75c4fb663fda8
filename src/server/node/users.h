// Users: who may log in and what they may do, as this node has applied it from the log. Immutable:
// each change publishes another one (Server::users).
//
// The option requirepass is one more password of `default` on its own node, where `nopass` then
// does not hold. It stops working once a command has removed it from `default`.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "acl/revocations.h"
#include "acl/user.h"
#include "config/limits.h"

namespace metastore::server {

using UserRef = std::shared_ptr<const commands::User>;

class Users {
 public:
  // `version`: engine::Interest's. `users` are sorted by name, and `default` is one of them.
  Users(uint64_t version, std::vector<commands::User> users, commands::Revocations revoked = {});

  // The version of the users of a node's own configuration (Server::LacksUsers). None has `nopass`.
  static constexpr uint64_t kOwnVersion = 0;

  uint64_t version() const { return version_; }
  bool are_own() const { return version_ == kOwnVersion; }
  const std::vector<UserRef>& all() const { return users_; }
  // Null: there is none.
  UserRef Find(std::string_view name) const;
  UserRef Default() const { return default_; }

  // Null: a wrong password, or nobody of that name may log in.
  UserRef Authenticate(const Limits& limits, std::string_view name,
                       std::string_view password) const;
  // The first enabled user with one of these names from a certificate, or null.
  UserRef FindCertified(const std::vector<std::string>& names) const;
  bool NeedsPassword(const commands::User& user, const Limits& limits) const;
  // Clients are `default` without logging in.
  bool AreOpen(const Limits& limits) const;
  // With requirepass among the passwords of `default`.
  commands::User AsShown(const commands::User& user, const Limits& limits) const;
  // Whether the password no longer works as requirepass. With `nopass` it always does, because any
  // password would work otherwise.
  bool RefusesRequirepass(std::string_view password) const;

 private:
  const uint64_t version_;
  std::vector<UserRef> users_;
  UserRef default_;
  const commands::Revocations revoked_;
};

}  // namespace metastore::server
