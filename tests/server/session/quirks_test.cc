#include "server/session/quirks.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>

namespace metastore::server {
namespace {

TEST(QuirksTest, TheManualListsEveryGuessWithItsVersionAndReason) {
  std::ostringstream manual;
  manual << std::ifstream("docs/using/compatibility.md").rdbuf();
  for (const LibraryGuess& guess : kLibraryGuesses) {
    const std::string row = "| " + std::string(guess.library) + " " + std::string(guess.version) +
                            " | " + std::string(guess.reason) + " |";
    EXPECT_NE(manual.str().find(row), std::string::npos) << row;
  }
}

TEST(QuirksTest, AGuessNeedsBothItsNameAndItsCommands) {
  EXPECT_TRUE(HasQuirk(Quirk::kAwaitsRedirect, "redis-rs", " client|setinfo readonly"));
  EXPECT_FALSE(HasQuirk(Quirk::kAwaitsRedirect, "redis-rs", " client|setinfo select"));
  EXPECT_FALSE(HasQuirk(Quirk::kAwaitsRedirect, "jedis", " client|setinfo readonly"));
  EXPECT_TRUE(HasQuirk(Quirk::kResendsOnlyUnanswered, "anything", ""));
  EXPECT_FALSE(HasQuirk(Quirk::kResendsOnlyUnanswered, "", ""));
  EXPECT_FALSE(HasQuirk(Quirk::kNeedsNullMaster, "", "SENTINEL"));
}

}  // namespace
}  // namespace metastore::server
