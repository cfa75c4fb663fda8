// The checker of retried writes, on small histories.
#include "tests/cluster/attempts.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace metastore::cluster_test {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;
using testing::Pair;

constexpr int64_t kBoundMs = 100;

// The first letter of `id` names the write.
Attempt Unanswered(const std::string& id, int64_t sent_ms) {
  return {id, id.substr(0, 1), "pause", sent_ms, sent_ms};
}

Attempt Answered(const std::string& id, int64_t sent_ms, int64_t reply_ms,
                 Attempt::Outcome outcome = Attempt::Outcome::kAcknowledged) {
  return {id, id.substr(0, 1), "kill", sent_ms, sent_ms, outcome, reply_ms};
}

std::vector<std::string> Violations(const std::vector<Attempt>& attempts,
                                    const std::vector<std::string>& effects) {
  return CheckAttempts(attempts, effects, kBoundMs).violations;
}

TEST(AttemptsTest, AnOvertakenAttemptTakesEffectWithinTheBoundOrNever) {
  const std::vector<Attempt> attempts = {Unanswered("a", 0), Answered("b", 10, 20),
                                         Unanswered("c", 120), Unanswered("d", 121)};
  EXPECT_THAT(Violations(attempts, {"b", "c", "d"}), IsEmpty());
  EXPECT_THAT(Violations(attempts, {"b", "c", "a", "d"}), IsEmpty());
  EXPECT_THAT(Violations(attempts, {"b", "d", "c", "a"}),
              ElementsAre("pause: a took effect at least 101 ms after it was overtaken"));
}

TEST(AttemptsTest, TheBoundStartsAtTheEarliestAcknowledgementOfALaterAttempt) {
  const std::vector<Attempt> attempts = {Unanswered("a", 0), Answered("b", 10, 500),
                                         Answered("c", 20, 30), Unanswered("d", 200)};
  EXPECT_THAT(Violations(attempts, {"b", "c", "d", "a"}),
              ElementsAre("pause: a took effect at least 170 ms after it was overtaken"));
}

TEST(AttemptsTest, AnAttemptMayWaitWhileNoLaterOneIsAcknowledged) {
  const std::vector<Attempt> attempts = {Answered("a", 0, 20), Unanswered("b", 10),
                                         Answered("c", 30, 40, Attempt::Outcome::kRefused),
                                         Answered("d", 900, 910)};
  EXPECT_THAT(Violations(attempts, {"a", "d", "b"}), IsEmpty());
}

TEST(AttemptsTest, AnAttemptIsNotOvertakenWhileItIsBeingSent) {
  std::vector<Attempt> attempts = {Unanswered("a", 0), Answered("b", 10, 20), Unanswered("c", 900)};
  attempts[0].send_end_ms = 10;
  EXPECT_THAT(Violations(attempts, {"b", "c", "a"}), IsEmpty());
}

TEST(AttemptsTest, AnOutageOfTheWholeClusterDoesNotCount) {
  const std::vector<Attempt> attempts = {Unanswered("a", 0), Answered("b", 10, 20),
                                         Answered("c", 5000, 5010), Answered("d", 5200, 5210)};
  EXPECT_THAT(Violations(attempts, {"b", "c", "a", "d"}), IsEmpty());
  EXPECT_EQ(Violations(attempts, {"b", "c", "d", "a"}).size(), 1U);
}

TEST(AttemptsTest, EffectsMustMatchTheReplies) {
  const std::vector<Attempt> attempts = {
      Answered("a", 0, 1), Answered("b", 2, 3, Attempt::Outcome::kRefused), Unanswered("c", 4)};
  EXPECT_THAT(Violations(attempts, {}), ElementsAre("kill: a was acknowledged but is lost"));
  EXPECT_THAT(Violations(attempts, {"a", "a"}), ElementsAre("kill: a took effect 2 times"));
  EXPECT_THAT(Violations(attempts, {"a", "b"}), ElementsAre("kill: b was refused but took effect"));
  EXPECT_THAT(Violations(attempts, {"a", "c", "c"}), ElementsAre("pause: c took effect 2 times"));
  EXPECT_THAT(Violations(attempts, {"a", "x"}), ElementsAre("x took effect but was never sent"));
}

TEST(AttemptsTest, ADoubledWriteIsCountedOnceForTheEventThatCausedTheRetry) {
  const std::vector<Attempt> attempts = {Unanswered("a1", 0), Unanswered("a2", 1),
                                         Answered("a3", 2, 3), Unanswered("b1", 4),
                                         Answered("b2", 5, 6)};
  const AttemptReport report = CheckAttempts(attempts, {"a3", "a1", "a2", "b2"}, kBoundMs);
  EXPECT_THAT(report.violations, IsEmpty());
  EXPECT_THAT(report.doubled, ElementsAre(Pair("pause", 1)));
}

}  // namespace
}  // namespace metastore::cluster_test
