#include "server/node/users.h"

#include <algorithm>

#include "base/check.h"
#include "server/node/peer_secrets.h"

namespace metastore::server {

using commands::kDefaultUser;
using commands::User;

Users::Users(uint64_t version, std::vector<User> users, commands::Revocations revoked)
    : version_(version), revoked_(std::move(revoked)) {
  for (User& user : users) {
    if (are_own() && user.no_password()) CHECK_OK(user.SetRule("resetpass", nullptr));
    users_.push_back(std::make_shared<const User>(std::move(user)));
  }
  default_ = Find(kDefaultUser);
  CHECK(default_ != nullptr);
}

UserRef Users::Find(std::string_view name) const {
  const auto place = std::lower_bound(
      users_.begin(), users_.end(), name,
      [](const UserRef& user, std::string_view wanted) { return user->name() < wanted; });
  return place != users_.end() && (*place)->name() == name ? *place : nullptr;
}

UserRef Users::Authenticate(const Limits& limits, std::string_view name,
                            std::string_view password) const {
  UserRef user = Find(name);
  if (user == nullptr || !user->on()) return nullptr;
  return AsShown(*user, limits).Accepts(password) ? user : nullptr;
}

UserRef Users::FindCertified(const std::vector<std::string>& names) const {
  for (const std::string& name : names) {
    if (UserRef user = Find(name); user != nullptr && user->on()) return user;
  }
  return nullptr;
}

bool Users::NeedsPassword(const User& user, const Limits& limits) const {
  return !user.no_password() || (user.name() == kDefaultUser && !limits.requirepass.empty());
}

bool Users::AreOpen(const Limits& limits) const {
  return default_->on() && !NeedsPassword(*default_, limits);
}

bool Users::RefusesRequirepass(std::string_view password) const {
  return !default_->no_password() &&
         revoked_.Contains(kDefaultUser, commands::HashPassword(password));
}

User Users::AsShown(const User& user, const Limits& limits) const {
  User shown = user;
  if (user.name() == kDefaultUser && !limits.requirepass.empty() &&
      !RefusesRequirepass(limits.requirepass)) {
    for (const std::string& hash : user.password_hashes()) {
      if (revoked_.Contains(kRequirepassUser, hash)) CHECK_OK(shown.SetRule("!" + hash, nullptr));
    }
    shown.AddPassword(commands::HashPassword(limits.requirepass));
  }
  return shown;
}

}  // namespace metastore::server
