// Users: who may log in and what they may do, as this node has applied it from the log. Immutable:
// each change publishes another one (Server::users).
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "acl/user.h"
#include "engine/core/view.h"

namespace metastore::server {

using UserRef = std::shared_ptr<const commands::User>;

class Users {
 public:
  // `version`: engine::Interest's. `users` are sorted by name, and `default` is one of them.
  Users(uint64_t version, std::vector<commands::User> users);
  // The users of `before`, but those with these names as in `view`.
  Users(uint64_t version, const Users& before, const std::set<std::string>& changed,
        const engine::View& view);

  // The version of the users of a node's own configuration (Server::LacksUsers). None has `nopass`.
  static constexpr uint64_t kOwnVersion = 0;

  uint64_t version() const { return version_; }
  bool are_own() const { return version_ == kOwnVersion; }
  const std::vector<UserRef>& all() const { return users_; }
  // Null: there is none.
  UserRef Find(std::string_view name) const;
  UserRef Default() const { return default_; }

  // Null: a wrong password, or nobody of that name may log in.
  UserRef Authenticate(std::string_view name, std::string_view password) const;
  // The first enabled user with one of these names from a certificate, or null.
  UserRef FindCertified(const std::vector<std::string>& names) const;
  // Clients are `default` without logging in.
  bool AreOpen() const { return default_->on() && default_->no_password(); }
  bool HasDefaultPassword() const { return !default_->password_hashes().empty(); }

 private:
  const uint64_t version_;
  std::vector<UserRef> users_;
  UserRef default_;
};

}  // namespace metastore::server
