// Users that the configuration declares, in `user` lines or in aclfile.
#pragma once

#include <cstddef>
#include <map>
#include <span>
#include <string>
#include <vector>

#include "acl/user.h"
#include "base/status.h"

namespace metastore::server {

// All of them are stored by one batch.
inline constexpr size_t kMaxDeclaredUsers = 1000;

struct UserLine {
  commands::User user;
  std::vector<std::string> rules;  // passwords are hashed
};
using UserLines = std::map<std::string, UserLine>;

// `words` are a name and its rules. An error never quotes what could be a password.
Status AddUserLine(std::span<const std::string> words, UserLines* users);

// Returns all errors, each with its path and line number.
std::vector<std::string> ReadAclFile(const std::string& path, UserLines* users);

}  // namespace metastore::server
