#include "server/node/users.h"

#include <algorithm>

#include "acl/revocations.h"
#include "acl/user_store.h"
#include "base/check.h"
#include "commands/core/command_table.h"

namespace metastore::server {

using commands::kDefaultUser;
using commands::User;

Users::Users(uint64_t version, std::vector<User> users) : version_(version) {
  for (User& user : users) {
    if (are_own() && user.no_password()) CHECK_OK(user.SetRule("resetpass", nullptr));
    users_.push_back(std::make_shared<const User>(std::move(user)));
  }
  default_ = Find(kDefaultUser);
  CHECK(default_ != nullptr);
}

Users::Users(uint64_t version, const Users& before, const std::set<std::string>& changed,
             const engine::View& view)
    : version_(version), users_(before.users_) {
  for (const std::string& name : changed) {
    if (name == commands::kRevocationsName) continue;
    auto place = std::ranges::lower_bound(users_, name, {}, &User::name);
    if (place != users_.end() && (*place)->name() == name) place = users_.erase(place);
    if (std::optional<User> user = commands::FindUser(view, name, FindCommandSpec)) {
      users_.insert(place, std::make_shared<const User>(std::move(*user)));
    }
  }
  default_ = Find(kDefaultUser);
}

UserRef Users::Find(std::string_view name) const {
  const auto place = std::lower_bound(
      users_.begin(), users_.end(), name,
      [](const UserRef& user, std::string_view wanted) { return user->name() < wanted; });
  return place != users_.end() && (*place)->name() == name ? *place : nullptr;
}

UserRef Users::Authenticate(std::string_view name, std::string_view password) const {
  UserRef user = Find(name);
  if (user == nullptr || !user->on()) return nullptr;
  return user->Accepts(password) ? user : nullptr;
}

UserRef Users::FindCertified(const std::vector<std::string>& names) const {
  for (const std::string& name : names) {
    if (UserRef user = Find(name); user != nullptr && user->on()) return user;
  }
  return nullptr;
}

}  // namespace metastore::server
