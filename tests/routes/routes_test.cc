#include "tests/routes/routes.h"

#include <gtest/gtest.h>

#include <map>
#include <set>

#include "base/parse.h"

namespace metastore::routes {
namespace {

// If this fails, give the command's arguments values in vocabulary.cc. Otherwise the fuzzer checks
// only its errors.
TEST(RoutesTest, EveryCommandSucceedsInSomeSequence) {
  constexpr int kSequences = 30'000;
  std::set<std::string> unseen;
  std::map<const commands::CommandSpec*, std::string> names;
  for (const server::Command* command : AllCommands()) {
    unseen.insert(names[command->spec] = command->full_name);
  }
  // These are not supported, or work only when a node answers them by itself.
  for (const std::string_view name :
       SplitAtAny("debug function|kill script|kill sync ft.config ft.cursor ft.dictadd ft.dictdel "
                  "ft.dictdump ft.explain ft.explaincli ft.profile ft.spellcheck ft.sugadd "
                  "ft.sugdel ft.sugget ft.suglen ft.syndump ft.synupdate ft.tagvals",
                  " ")) {
    EXPECT_EQ(unseen.erase(std::string(name)), 1U) << name;
  }
  Random random(1);
  for (int i = 0; i < kSequences && !unseen.empty(); ++i) {
    const PlainRun plain(NewInput(random), {});
    for (const PlainRun::Step& step : plain.steps()) {
      for (size_t n = 0; n < step.replies.size(); ++n) {
        const Request& request = step.entry.requests[n];
        if (!request.is_command()) continue;
        const std::string& name = names[request.calls[0].spec];
        // The log refuses every valid FT.HYBRID in this way. CheckTrials then runs it on a View.
        const bool is_for_a_view = name == "ft.hybrid" && step.replies[n].starts_with(
                                                              "-ERR a query with words or vectors");
        if (is_for_a_view || !step.replies[n].starts_with('-')) unseen.erase(name);
      }
    }
  }
  EXPECT_EQ(unseen, std::set<std::string>());
}

// The route aborts the process if it differs from the plain run, whose last reply is `reply`.
void ExpectOnRoute(void (*check)(PlainRun&), const std::vector<std::string>& lines,
                   std::string_view reply) {
  constexpr uint64_t kSeeds = 30;
  for (uint64_t seed = 0; seed < kSeeds; ++seed) {
    PlainRun plain(lines, seed);
    ASSERT_EQ(plain.steps().back().replies.at(0), reply);
    check(plain);
  }
}

TEST(RoutesTest, ADeferredReadSeesTheStateAtItsPlaceInRocksDb) {
  constexpr int kSequences = 60;
  Random random(1);
  size_t steps = 0;
  for (int i = 0; i < kSequences; ++i) {
    PlainRun plain(NewInput(random), {.storage = Node::Storage::kRocksDb});
    CheckDeferredReads(plain);  // It aborts at a difference.
    steps += plain.steps().size();
  }
  EXPECT_GT(steps, size_t{kSequences});
}

TEST(RoutesTest, AStoppedCommandOrTransactionLeavesNoToken) {
  const std::string large(5000, 'v');
  ExpectOnRoute(
      CheckAborts,
      {"once old set k " + large, "once older getset k " + large, "1000000", "once a incr n",
       "once b getset k v", "once c eval 'return 1' 0", "once a incr n", "once old incr n"},
      ":2\r\n");
}

TEST(RoutesTest, ATrialThatNeedsANewIdGivesUp) {
  const std::string large(20000, 'v');
  ExpectOnRoute(CheckTrials,
                {"bf.insert filter capacity 10000 items a b c", "copy filter copy",
                 "set zeros " + large + " nx", "xadd stream maxlen 0 * field " + large, "dbsize"},
                ":4\r\n");
}

TEST(RoutesTest, AllNodesLearnOfTheKeyThatAnIdleWriteUses) {
  ExpectOnRoute(CheckTrials, {"sadd set a", "sadd set a"}, ":0\r\n");
}

TEST(RoutesTest, AStandbyLearnsOfTheFieldsThatAConditionDeletes) {
  ExpectOnRoute(CheckStandby,
                {"hset k holder a", "expire k 900", "hpexpire k 1 fields 1 holder", "3",
                 "ifrev k 0 hset k owner b", "ttl k"},
                ":-1\r\n");
}

}  // namespace
}  // namespace metastore::routes
