// Revocations: the passwords that commands have removed from users. Configuration files cannot
// bring them back, so an old file on a new machine opens nothing.
//
// They are stored as the passwords of a disabled user whose name no command accepts. They therefore
// reach the disk, snapshots and other shards together with the users. That user's key patterns list
// the revocations that edited lines have caused, so the two lists take no places from each other:
//
//   edit := user:8 mark:16 stamp          in hex: the starts of two hashes, and a number that
//                                         differs for each edit of that user
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "acl/user.h"
#include "engine/core/txn.h"

namespace metastore::commands {

inline constexpr std::string_view kRevocationsName = " revoked";
// A constant of the state machine, for each list. Beyond it, the oldest are forgotten.
inline constexpr size_t kMaxRevocations = 900;

// A node stores an edited line as ACL SETUSER kEditedLine NAME RULE..., and a removed line as the
// same without rules. No client can send this word in the place of a name.
inline constexpr std::string_view kEditedLine = " edited";

class Revocations {
 public:
  enum class Cause : uint8_t {
    kEdit,
    kLoginCommand,  // deletes or disables the user or sets passwords, so no edit can be undone
    kOtherCommand,
  };

  Revocations() = default;
  explicit Revocations(const engine::View& view);
  explicit Revocations(std::vector<std::string> marks) : marks_(std::move(marks)) {}
  const std::vector<std::string>& marks() const { return marks_; }

  bool Contains(std::string_view user, std::string_view password_hash) const;
  // Whether an edited line revoked it, and `known` includes the user's latest edit.
  bool MayUndo(std::string_view user, std::string_view password_hash,
               const Revocations& known) const;

  // `earlier` has every hash that the user had during a command. Those that are not in `current`
  // are revoked, and the others are no longer. Returns whether it wrote.
  static bool Update(engine::Txn& txn, std::string_view user,
                     const std::vector<std::string>& earlier,
                     const std::vector<std::string>& current, Cause cause);

 private:
  std::vector<std::string> marks_;  // oldest first
  std::vector<std::string> edits_;  // oldest first
};

}  // namespace metastore::commands
