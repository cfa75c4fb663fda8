#include "resp/refusal.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "base/parse.h"

namespace metastore::resp {
namespace {

std::string Replace(std::string_view text, char wanted, std::string_view by) {
  std::string result;
  for (const char each : text) each == wanted ? result += by : result += each;
  return result;
}

TEST(RefusalTest, EachRowIsAtItsCauseAndNoEarlierRowHidesIt) {
  EXPECT_EQ(RefusalTable().back().cause, Cause::kNeedsUpgrade);
  for (const RefusalRow& row : RefusalTable()) {
    EXPECT_EQ(&Refusal{row.cause}.row(), &row) << row.pattern;
    const std::string line = Replace(row.pattern, '*', "x; y");
    const Refusal parsed = Refusal::Parse(line);
    EXPECT_EQ(parsed.cause, row.cause) << line;
    EXPECT_EQ(parsed.Line(), line);
  }
}

TEST(RefusalTest, AConstantHasTheSameCauseAsAValueAndAsText) {
  for (const Refusal& refusal :
       {kNoQuorum, kWriteTimedOut, kReadTimedOut, kBackupTimedOut, kUsersUnknown, kCatchingUp,
        kWasAway, kClientLeft, kSlotNotServed, kMoveUndecided, kWorkerCutOff, kNoAnswer, kLostWait,
        kOverMaxMemory, kDiskFull, PartialPipeline("why")}) {
    EXPECT_EQ(Refusal::Of(Status(refusal.ToStatus())).cause, refusal.cause) << refusal.Line();
    EXPECT_EQ(Refusal::OfReply(refusal.Reply()).cause, refusal.cause) << refusal.Line();
  }
}

TEST(RefusalTest, AReplyIsTheCodeTheReasonAndTheEffectOnOneLine) {
  EXPECT_EQ(kWriteTimedOut.Reply(),
            "-CLUSTERDOWN no quorum within the request timeout; the command was not applied\r\n");
  EXPECT_EQ((Refusal{Cause::kTryAgain, "a\r\nb"}.Reply()), "-TRYAGAIN a  b\r\n");
}

TEST(RefusalTest, ACopiedStatusKeepsItsCauseWhateverItsTextQuotes) {
  const Status original =
      Refusal{Cause::kOtherMemory, "'f' says send the command again"}.ToStatus(Code::kLimit);
  const std::vector<Status> copies = {original};
  EXPECT_EQ(Refusal::Of(copies[0]).cause, Cause::kOtherMemory);
}

TEST(RefusalTest, TheTextOfAStatusGivesItNoCause) {
  const Status status(Code::kReply, kOverMaxMemory.Line());
  EXPECT_EQ(Refusal::Of(status).cause, Cause::kNone);
  EXPECT_EQ(Refusal::OfRemote(status).cause, Cause::kMaxMemory);
}

TEST(RefusalTest, ACodeTellsTheSameWhateverTextFollowsIt) {
  EXPECT_EQ(Refusal::OfCode(kNoQuorum.Reply()).cause, Cause::kClusterDown);
  EXPECT_EQ(Refusal::OfCode("-TRYAGAIN in other words\r\n").cause, Cause::kTryAgain);
  for (const std::string_view reply :
       {"", "+TRYAGAIN x\r\n", "-TRYAGAINX y\r\n", "-ERR the reply was dropped\r\n"}) {
    EXPECT_EQ(Refusal::OfCode(reply).cause, Cause::kNone) << reply;
  }
}

TEST(RefusalTest, WhateverShouldBeSentAgainHasStatus503) {
  for (const RefusalRow& row : RefusalTable()) {
    if (row.pattern.ends_with("send the command again")) {
      EXPECT_NE(row.retry, Retry::kNever) << row.pattern;
    }
    if (row.retry != Retry::kNever) {
      EXPECT_EQ(row.http_status, 503) << row.pattern;
    }
  }
}

TEST(RefusalTest, OtherRepliesAreNoRefusals) {
  for (const std::string_view reply :
       {"", "-", "+OOM x\r\n", "$5\r\nOOM x\r\n", "-OOM\r\n", "-OOMX y\r\n", "-ERR OOM x\r\n",
        "-ERR upgrade all members first, or not\r\n", "-WRONGTYPE x\r\n"}) {
    EXPECT_EQ(Refusal::OfReply(reply).cause, Cause::kNone) << reply;
  }
}

TEST(RefusalTest, AQuotedRefusalIsOnlyMentioned) {
  const std::string text = "shard 1 replied: " + kNoQuorum.Line();
  EXPECT_EQ(Refusal::Parse(text).cause, Cause::kNone);
  EXPECT_TRUE(Refusal::IsMentioned(Cause::kClusterDown, text));
  EXPECT_FALSE(Refusal::IsMentioned(Cause::kTryAgain, text));
}

}  // namespace
}  // namespace metastore::resp
