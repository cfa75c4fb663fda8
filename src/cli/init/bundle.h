// Writes the directory of `metaStore init`: the CA, the password and one directory for each host.
#pragma once

#include <string>
#include <vector>

#include "base/status.h"
#include "cli/init/plan.h"

namespace metastore::init {

// `directory` must not exist. Only its owner can read what is written, and a failure removes it.
// The plan must be valid.
Status WriteBundle(const Plan& plan, const std::string& directory);

// Adds the directories of further hosts: members of the first group, or the group of a new shard.
// Their paths, ports and passwords are those of the first host.
Status ExtendBundle(const std::string& directory, const Plan& added, bool is_shard);

// Gives a host another name or address in its certificate and in all hosts' files. It keeps its
// key.
Status RenameHost(const std::string& directory, const std::string& from, const std::string& to);

// Issues each host's certificate again. Returns the hosts.
Result<std::vector<std::string>> RenewBundle(const std::string& directory);

// These set an option or a user's password for every host, so that a replaced machine gets it.
// They set `*changed`, unless it is null, if a file had to be written.
Status UpdateBundle(const std::string& directory, const std::string& option,
                    const std::string& value, bool* changed = nullptr);
Status UpdatePassword(const std::string& directory, const std::string& user,
                      const std::string& password, bool* changed);

// 256 random bits, in hex.
Status MakeSecret(std::string* secret);

}  // namespace metastore::init
