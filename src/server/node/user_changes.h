// What a node's `user` lines and requirepass do to the cluster's users. These functions only
// compute; DeclaredUsers decides when to store the result.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "acl/revocations.h"
#include "config/user_lines.h"
#include "machine/batch.h"

namespace metastore::server {

// How the node came by its data. Only a member's file can have been edited for this cluster. The
// edits of a member that has restarted itself for a repair wait until an operator starts it.
// A stand-in without peers applies all of its configuration at each start, as Redis does.
enum class Origin : uint8_t { kMember, kFounder, kJoined, kRestored, kRepaired, kStandIn };

// How the configuration differs from the one that the node last stored.
struct UserEdits {
  enum class Password : uint8_t { kUnchanged, kAdded, kReplaced };

  Origin origin = Origin::kMember;
  UserLines lines = {};
  std::set<std::string> removed = {};  // never `default`
  std::string password_hash = {};      // of requirepass; empty if there is none
  Password password = Password::kUnchanged;
  commands::Revocations known = {};  // before this start; empty unless the node has a record
};

// Users are sorted by name here.
struct UserChanges {
  std::vector<commands::User> AppliedTo(std::vector<commands::User> users) const;
  bool AreIn(const std::vector<commands::User>& users) const;
  // The first command replies OK. With `as_edit`, another edit may restore the passwords that these
  // commands remove.
  replica::BatchBuilder Commands(bool as_edit) const;

  void Replace(const UserLine& line);
  // After Replace of `default`: the password with this hash stays if it works,
  // and a line without passwords neither opens the cluster nor locks it.
  void KeepPassword(const UserLine& line, const commands::User& stored, const std::string& hash);

  std::map<std::string, std::vector<std::string>> rules = {};  // of ACL SETUSER, by user
  std::set<std::string> removed = {};
};

// The part of `edits` that the cluster takes. Once it is applied, planning again adds nothing.
UserChanges PlanChanges(const UserEdits& edits, const std::vector<commands::User>& stored,
                        const commands::Revocations& revoked);

// Null if there is none.
const commands::User* FindByName(const std::vector<commands::User>& users, std::string_view name);

}  // namespace metastore::server
