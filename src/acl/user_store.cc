#include "acl/user_store.h"

#include <algorithm>
#include <string>
#include <utility>

#include "acl/revocations.h"
#include "base/check.h"
#include "base/coding.h"
#include "commands/core/errors.h"
#include "engine/core/released_versions.h"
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

// Of all users but one. It reads them all only until the first change of a state that counts them.
UserTotals TotalsWithout(const engine::Txn& txn, std::string_view name) {
  UserTotals totals;
  std::string record;
  if (txn.machine_version() >= engine::kOneConfiguration &&
      txn.Get(Family::kSystem, kUserTotalsKey, &record)) {
    const std::optional<UserTotals> stored = UserTotals::Decode(record);
    CHECK_MSG(stored.has_value(), "the stored count of the users is malformed");
    if (!txn.Get(Family::kSystem, KeyOf(name), &record)) return *stored;
    return {stored->count - 1, stored->bytes - name.size() - record.size()};
  }
  ForEachRecord(txn, [&](std::string_view other, std::string_view value) {
    if (other == name || other == kRevocationsName) return;
    ++totals.count;
    totals.bytes += other.size() + value.size();
  });
  return totals;
}

void StoreTotals(engine::Txn& txn, const UserTotals& totals) {
  std::string record;
  PutVarint(&record, totals.count);
  PutVarint(&record, totals.bytes);
  txn.Put(Family::kSystem, kUserTotalsKey, std::move(record));
}

}  // namespace

std::optional<UserTotals> UserTotals::Decode(std::string_view record) {
  UserTotals totals;
  const bool is_whole = TakeVarint(&record, &totals.count) && TakeVarint(&record, &totals.bytes);
  return is_whole && record.empty() ? std::optional(totals) : std::nullopt;
}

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
  const UserTotals others = TotalsWithout(txn, user.name());
  if (others.count >= kMaxUsers || others.bytes + value.size() > kMaxUsersBytes) {
    return errors::Limit("ERR there may be at most 10000 users, whose rules take 16 MB together");
  }
  if (txn.machine_version() >= engine::kOneConfiguration) {
    StoreTotals(txn, {others.count + 1, others.bytes + user.name().size() + value.size()});
  }
  txn.Put(Family::kSystem, KeyOf(user.name()), std::move(value));
  txn.events().TouchUser(user.name());
  return Status::Ok();
}

bool DeleteUser(engine::Txn& txn, std::string_view name) {
  std::string value;
  if (!txn.Get(Family::kSystem, KeyOf(name), &value)) return false;
  if (txn.machine_version() >= engine::kOneConfiguration && name != kRevocationsName) {
    StoreTotals(txn, TotalsWithout(txn, name));
  }
  txn.Delete(Family::kSystem, KeyOf(name));
  txn.events().TouchUser(name);
  return true;
}

}  // namespace metastore::commands
