// The users as part of the state, so that every node knows them, also after a restart and from a
// snapshot. `default` has a record once a rule was said of it.
#pragma once

#include <cstddef>
#include <optional>
#include <string_view>
#include <vector>

#include "acl/user.h"
#include "base/status.h"
#include "engine/core/txn.h"
#include "engine/core/view.h"

namespace metastore::commands {

// Every node holds all users in memory, and looks through one's rules at each of his commands.
inline constexpr size_t kMaxUserNameBytes = 1024;
inline constexpr size_t kMaxUserBytes = 64 << 10;  // of rules and passwords
inline constexpr size_t kMaxUsers = 10000;
inline constexpr size_t kMaxUsersBytes = 16 << 20;  // all together

// From version 16 on, the state keeps these sums, so that a change need not read all users. They
// are counted again if the record is absent.
//
//   '+users:' := count:varint bytes:varint
inline constexpr std::string_view kUserTotalsKey = "+users:";
struct UserTotals {
  static std::optional<UserTotals> Decode(std::string_view record);

  uint64_t count = 0;
  uint64_t bytes = 0;  // of names and records
};

// `default` is always found.
std::optional<User> FindUser(const engine::View& view, std::string_view name, CommandFinder find);
// By name.
std::vector<User> AllUsers(const engine::View& view, CommandFinder find);
// An error where that would exceed a limit.
Status StoreUser(engine::Txn& txn, const User& user);
// False: there is no such user.
bool DeleteUser(engine::Txn& txn, std::string_view name);

}  // namespace metastore::commands
