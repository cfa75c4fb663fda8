#include "server/node/user_changes.h"

#include <gtest/gtest.h>

#include "base/parse.h"

namespace metastore::server {
namespace {

using commands::HashPassword;
using commands::User;
using Password = UserEdits::Password;

UserLines Lines(const std::vector<std::string>& texts) {
  UserLines lines;
  for (const std::string& text : texts) CHECK_OK(AddUserLine(SplitAtAny(text, " "), &lines));
  return lines;
}

std::vector<User> UsersOf(const std::vector<std::string>& texts) {
  UserChanges changes;
  for (const auto& [name, line] : Lines(texts)) changes.Replace(line);
  return changes.AppliedTo({User::Default()});
}

// Whether `edits` turn the first users into the second, and then have nothing more to do.
void ExpectResult(const UserEdits& edits, const std::vector<std::string>& before,
                  const std::vector<std::string>& after,
                  const commands::Revocations& revoked = {}) {
  const std::vector<User> users =
      PlanChanges(edits, UsersOf(before), revoked).AppliedTo(UsersOf(before));
  const auto describe = [](const std::vector<User>& all) {
    std::string text;
    for (const User& user : all) text += user.Describe() + "\n";
    return text;
  };
  EXPECT_EQ(describe(users), describe(UsersOf(after)));
  EXPECT_TRUE(PlanChanges(edits, users, revoked).AreIn(users));
}

commands::Revocations Revoked(const std::string& user, const std::string& password) {
  return commands::Revocations(std::vector{HashPassword(user + " " + HashPassword(password))});
}

TEST(UserChangesTest, AnEditedRequirepassReplacesPasswordsAndAFirstOneIsAdded) {
  UserEdits edits = {.password_hash = HashPassword("new"), .password = Password::kReplaced};
  ExpectResult(edits, {"default off >a >b +get"}, {"default off >new +get"});
  ExpectResult(edits, {"default on >a"}, {"default on >a"}, Revoked("default", "new"));
  ExpectResult(edits, {"default on nopass"}, {"default on >new"}, Revoked("default", "new"));
  edits.password = Password::kAdded;
  ExpectResult(edits, {"default on >a"}, {"default on >a >new"});
  ExpectResult(edits, {"default on >a"}, {"default on >new"},
               Revoked("metastore:requirepass", "a"));
}

TEST(UserChangesTest, BesideRequirepassALineWithoutPasswordsNeitherOpensNorLocks) {
  UserEdits edits = {.lines = Lines({"default on nopass +get"}),
                     .password_hash = HashPassword("own")};
  ExpectResult(edits, {"default on >own >other"}, {"default on >own +get"});
  ExpectResult(edits, {"default on >other"}, {"default on >other +get"});
  edits.lines = Lines({"default on +get"});
  ExpectResult(edits, {"default on >other"}, {"default on >other +get"});
}

TEST(UserChangesTest, AJoinedNodeChangesNothingAndAFounderOnlyWhatIsNew) {
  UserEdits edits = {.origin = Origin::kJoined, .lines = Lines({"a on >new", "b on >new"})};
  ExpectResult(edits, {"a on >old"}, {"a on >old"});
  edits.origin = Origin::kFounder;
  ExpectResult(edits, {"a on >old"}, {"a on >old", "b on >new"});
}

TEST(UserChangesTest, AfterARestoreTheStricterSideWins) {
  const auto expect = [](const std::string& file, const std::string& backup,
                         const std::string& result) {
    SCOPED_TRACE(file + " and " + backup);
    ExpectResult({.origin = Origin::kRestored, .lines = Lines({file})}, {backup}, {result},
                 Revoked("a", "stale"));
  };
  expect("a on >new +get", "a on >old +get", "a on >new +get");
  expect("a on >stale +get", "a on >old +get", "a on >old +get");
  expect("a on nopass +get", "a on >old +get", "a on >old +get");
  expect("a on >new +get", "a on nopass +get", "a on >new +get");
  expect("a on >new +get", "a off >old +get", "a off >new +get");
  expect("a off >old +get", "a on >old +get", "a off >old +get");
  expect("a on >p ~app:1:* +get", "a on >p ~app:* +@read", "a on >p ~app:1:* +get");
  expect("a on >p ~* +get", "a on >p ~app:* +@all", "a on >p ~app:* +@all");
  expect("a on >p ~k &* +get", "a on >p ~* +get", "a on >p ~* +get");
  expect("a on >p ~k +@all", "a on >p ~k +@all -flushall", "a on >p ~k +@all -flushall");
  expect("b on nopass +get", "a on >p", "a on >p");
}

}  // namespace
}  // namespace metastore::server
