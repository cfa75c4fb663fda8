#include "acl/user_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "acl/revocations.h"
#include "base/check.h"
#include "commands/core/errors.h"
#include "engine/core/system_keys.h"

namespace metastore::commands {
namespace {

using engine::Family;

std::string KeyOf(std::string_view name) { return std::string(engine::kUserPrefix).append(name); }

template <class Visit>  // of each record's name and value
void ForEachRecord(const engine::View& view, const Visit& visit) {
  const std::string_view prefix = engine::kUserPrefix;
  auto it = view.NewIterator(Family::kSystem, prefix, engine::PrefixEnd(prefix));
  for (it->Seek(prefix); it->Valid(); it->Next()) {
    visit(it->key().substr(prefix.size()), it->value());
  }
}

User Decode(std::string_view name, std::string_view value, CommandFinder find) {
  std::optional<User> user = User::Decode(name, value, find);
  CHECK_MSG(user.has_value(), "a stored user record is malformed");
  return std::move(*user);
}

}  // namespace

std::optional<User> FindUser(const engine::View& view, std::string_view name, CommandFinder find) {
  std::string value;
  if (view.Get(Family::kSystem, KeyOf(name), &value)) return Decode(name, value, find);
  if (name == kDefaultUser) return User::Default();
  return std::nullopt;
}

std::vector<User> AllUsers(const engine::View& view, CommandFinder find) {
  std::vector<User> users;
  ForEachRecord(view, [&](std::string_view name, std::string_view value) {
    if (name != kRevocationsName) users.push_back(Decode(name, value, find));
  });
  const auto place =
      std::lower_bound(users.begin(), users.end(), kDefaultUser,
                       [](const User& user, std::string_view name) { return user.name() < name; });
  if (place == users.end() || place->name() != kDefaultUser) users.insert(place, User::Default());
  return users;
}

Status StoreUser(engine::Txn& txn, const User& user) {
  std::string value = user.Encode();
  if (user.name().size() > kMaxUserNameBytes) {
    return errors::Limit("ERR a user's name may have at most 1024 bytes");
  }
  if (value.size() > kMaxUserBytes) {
    return errors::Limit("ERR the rules of a user may take at most 64 KB");
  }
  size_t others = 0;
  size_t bytes = value.size();
  ForEachRecord(txn, [&](std::string_view name, std::string_view old) {
    if (name == user.name() || name == kRevocationsName) return;
    ++others;
    bytes += name.size() + old.size();
  });
  if (others >= kMaxUsers || bytes > kMaxUsersBytes) {
    return errors::Limit("ERR there may be at most 10000 users, whose rules take 16 MB together");
  }
  txn.Put(Family::kSystem, KeyOf(user.name()), std::move(value));
  txn.events().TouchUsers();
  return Status::Ok();
}

bool DeleteUser(engine::Txn& txn, std::string_view name) {
  std::string value;
  if (!txn.Get(Family::kSystem, KeyOf(name), &value)) return false;
  txn.Delete(Family::kSystem, KeyOf(name));
  txn.events().TouchUsers();
  return true;
}

}  // namespace metastore::commands
