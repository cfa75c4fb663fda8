// Revocations: the passwords that commands have removed from users. Configuration files cannot
// bring them back, so an old file on a new machine opens nothing.
//
// They are stored as the passwords of a disabled user whose name no command accepts. They therefore
// reach the disk, snapshots and other shards together with the users.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "engine/core/txn.h"

namespace metastore::commands {

inline constexpr std::string_view kRevocationsName = " revoked";
// A constant of the state machine. Beyond it, the oldest are forgotten.
inline constexpr size_t kMaxRevocations = 900;

// A node that stores an edited line marks the passwords that the edit removes, by revoking
// Revocations::MarkOf each for this user, whom it creates and deletes in the same entry.
inline constexpr std::string_view kEditedLineUser = "metastore:edited-line";

class Revocations {
 public:
  Revocations() = default;
  explicit Revocations(const engine::View& view);
  explicit Revocations(std::vector<std::string> marks) : marks_(std::move(marks)) {}
  const std::vector<std::string>& marks() const { return marks_; }

  bool Contains(std::string_view user, std::string_view password_hash) const;
  // Whether its latest revocation came from an edited line, and not from a client's command.
  bool IsByEdit(std::string_view user, std::string_view password_hash) const;
  static std::string MarkOf(std::string_view user, std::string_view password_hash);

  // `earlier` has every hash that the user had during a command. Those that are not in `current`
  // are revoked, and the others are no longer.
  static void Update(engine::Txn& txn, std::string_view user,
                     const std::vector<std::string>& earlier,
                     const std::vector<std::string>& current);

 private:
  std::vector<std::string> marks_;  // oldest first
};

}  // namespace metastore::commands
