// A private certificate authority and the certificates of nodes, with P-256 keys.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"

namespace metastore::init {

inline constexpr int kAuthorityDays = 3650;
inline constexpr int kNodeDays = 825;  // the most that Apple's TLS clients accept

// Both are PEM. The key is not encrypted.
struct Credentials {
  std::string certificate;
  std::string key;
};

bool IsIpAddress(const std::string& host);

Result<Credentials> MakeAuthority();
// For server and client authentication under each of `names`: DNS names or IP addresses.
Result<Credentials> Issue(const Credentials& authority, const std::vector<std::string>& names);

// The same certificate, for the same key, valid from now on. A `host` replaces its first name.
Result<std::string> Reissue(const Credentials& authority, const std::string& certificate,
                            const std::string& host = "");

}  // namespace metastore::init
