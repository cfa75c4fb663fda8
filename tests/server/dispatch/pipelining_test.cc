// Commands that arrive together share log entries and read rounds. The replica answers only when
// the loop has nothing left to do, so each of its answers stands for one entry or one round.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <vector>

#include "base/log.h"
#include "base/parse.h"
#include "machine/logged_reads.h"
#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

constexpr int kPairs = 200;
constexpr int kHandful = 3;

struct Exception {
  std::string_view reason;
  std::string_view commands;
};

// The commands that may wait for the earlier ones of their connection, or hold up the later ones.
// So may every command of the category @admin, which operators send and applications do not.
constexpr std::array<Exception, 8> kExceptions = {{
    {"Whether the next command may run depends on whether this one blocks.",
     "blpop brpop brpoplpush blmove blmpop bzpopmin bzpopmax bzmpop"},
    {"It changes how the connection's other commands are checked, run or answered, and libraries "
     "send it once.",
     "auth hello reset client|tracking client|no-touch client|consistency"},
    {"Writes of one log entry share a version, so it must see a committed state. No library sends "
     "it on a shared connection.",
     "watch"},
    {"Its reply has many kilobytes, and a connection's unsent replies are limited.",
     "info command command|docs command|info command|list"},
    {"It must not take the scripts from deferred reads before it.", "script|flush"},
    {"It talks to another server, and its connection waits for that.", "migrate"},
    {"It changes the connection, so that the write after it does not run as such.", "multi quit"},
    {"It reports on a whole shard, and only with cluster-enabled.", "cluster|slot-stats"},
}};

class PipeliningTest : public LoopTest {
 protected:
  struct Cost {
    int entries = 0;
    int read_rounds = 0;
  };

  PipeliningTest() : LoopTest(0) {
    replica_.at_once = false;
    replica_.has_presence = true;
    for (const raft::NodeId id : {2, 3}) replica_.peers.emplace_back().id = id;
    replica_.copies = {0, 0};
    loops_.push_back(std::make_unique<Loop>(&server_, &replica_, 0));
    Client first = NewClient();
    Pipeline(first, {"SET first 1"});
  }

  // Leaves the replies in replies_.
  Cost Pipeline(Client& client, const std::vector<std::string>& lines) {
    constexpr int kMaxTurns = 10'000;
    Cost cost;
    replies_.clear();
    auto next = lines.begin();
    for (int turn = 0; next != lines.end() || client.session()->replies.has_slots(); ++turn) {
      if (turn == kMaxTurns) {
        ADD_FAILURE() << "the pipeline is stuck";
        break;
      }
      const auto before = next;
      while (next != lines.end() && client.Send(*next)) ++next;
      EndOfTurn();
      const std::string received = client.Received();
      replies_ += received;
      if (next != before || !received.empty()) continue;
      cost.entries += replica_.submitted() > 0 ? 1 : 0;
      cost.read_rounds += replica_.asked() > 0 ? 1 : 0;
      replica_.ApplyAll();
      while (replica_.asked() > 0) replica_.Permit(true);
      clock_.Advance(3);  // no batch waits for other clients any more
    }
    replies_ += client.Received();
    return cost;
  }

  static std::vector<std::string> Repeat(const std::vector<std::string>& lines, int times) {
    std::vector<std::string> all;
    for (int i = 0; i < times; ++i) all.insert(all.end(), lines.begin(), lines.end());
    return all;
  }

  // With and without a lease, as on the leader and on a follower.
  void ExpectShared(const std::vector<std::string>& lines,
                    const std::vector<std::string>& set_up = {}) {
    for (const bool leads : {true, false}) {
      replica_.may_read_now = leads;
      Client client = NewClient();
      Pipeline(client, {"HELLO 3"});
      Pipeline(client, set_up);
      const Cost cost = Pipeline(client, Repeat(lines, kPairs));
      EXPECT_LE(cost.entries, kHandful)
          << lines[0] << (leads ? " on the leader" : " on a follower");
      EXPECT_LE(cost.read_rounds, kHandful) << lines[0];
    }
  }

  std::string replies_;
};

// Most of these are refused by their handlers, which is after the route has been chosen.
std::string LineOf(const Command& command) {
  std::string line = command.full_name;
  std::ranges::replace(line, '|', ' ');
  for (int words = command.parent == nullptr ? 1 : 2; words < std::abs(command.spec->arity);
       ++words) {
    line += " 1";
  }
  return line;
}

TEST_F(PipeliningTest, EveryCommandSharesEntriesAndReadRoundsWithTheWritesAroundIt) {
  const CommandTable& table = CommandTable::All();
  std::set<std::string> exceptions;
  for (const Exception& exception : kExceptions) {
    for (const std::string_view name : SplitAtAny(exception.commands, " ")) {
      EXPECT_NE(table.FindByFullName(name), nullptr) << name;
      exceptions.emplace(name);
    }
  }
  ASSERT_TRUE(log::SetLevel("warning").ok());  // some commands write to the audit log
  int walked = 0;
  for (uint32_t i = 0; i < table.size(); ++i) {
    const Command& command = table.at(i);
    const bool administers = (command.spec->flags & commands::kAdmin) != 0 ||
                             (command.spec->categories & commands::kAclAdmin) != 0;
    if (administers || exceptions.contains(command.full_name)) continue;
    ExpectShared({LineOf(command), "SET w v"});
    ++walked;
  }
  EXPECT_GT(walked, 300);
  ASSERT_TRUE(log::SetLevel("info").ok());
}

TEST_F(PipeliningTest, SequencesThatLibrariesSendShareEntriesAndReadRounds) {
  const std::vector<std::string> miss = {"CLIENT CACHING YES", "MULTI", "PTTL k", "GET k", "EXEC"};
  std::vector<std::string> miss_and_write = miss;
  miss_and_write.emplace_back("SET w v");
  ExpectShared(miss, {"CLIENT TRACKING ON OPTIN"});
  ExpectShared(miss_and_write, {"CLIENT TRACKING ON OPTIN"});
  ExpectShared({"GET k", "SET w v"}, {"CLIENT NO-TOUCH ON"});
  ExpectShared({"EVAL_RO return(1) 0", "SET w v"});
  ExpectShared({"MULTI", "INCR n", "GET n", "EXEC", "HGETALL h"});
  ExpectShared({"SET w v", "WAIT 2 1000", "SET w v", "WAITAOF 1 2 1000"});
  ExpectShared({"SUBSCRIBE c", "PUBLISH c m", "UNSUBSCRIBE c", "EVAL return(1) 0"});
}

TEST_F(PipeliningTest, WatchSharesItsReadRoundWithTheReadsAfterIt) {
  replica_.may_read_now = false;
  Client client = NewClient();
  EXPECT_EQ(Pipeline(client, {"WATCH k", "GET k", "MULTI"}).read_rounds, 1);
  EXPECT_EQ(client.session()->transaction->watched().size(), 1U);
}

TEST_F(PipeliningTest, AFollowerAnswersALostTransactionWithoutTheLog) {
  replica_.may_read_now = false;
  Client client = NewClient();
  Pipeline(client, {"WATCH k"});
  replica_.ApplyElsewhere({"SET", "k", "theirs"});
  EXPECT_EQ(Pipeline(client, {"MULTI", "SET k mine", "EXEC"}).entries, 0);
  EXPECT_EQ(replies_, "+OK\r\n+QUEUED\r\n*-1\r\n");
  EXPECT_EQ(replica_.Waiting(), std::vector<std::string>{"transaction:"}) << "the others are told";
  Pipeline(client, {"GET k"});
  EXPECT_EQ(replies_, "$6\r\ntheirs\r\n");
}

TEST_F(PipeliningTest, ATransactionYieldsToANodeThatKeepsLosingButNotForLong) {
  auto& contention = replica_.interest().Shared<replica::Contention>();
  Client client = NewClient();
  Pipeline(client, {"WATCH k", "MULTI", "SET k mine"});
  for (int i = 0; i < replica::Contention::kMinLosses; ++i) {
    contention.OnRace("k", /*node=*/2, /*has_won=*/false, clock_.BootNs());
  }
  EXPECT_FALSE(client.Send("EXEC"));
  EndOfTurn();
  EXPECT_EQ(loops_[0]->dispatcher().next_deadline_ns(), clock_.BootNs() + kClientTimePerAttemptNs);
  clock_.Advance(kClientTimePerAttemptNs / 1'000'000);
  Pipeline(client, {"EXEC"});
  EXPECT_EQ(replies_, "*1\r\n+OK\r\n");
}

TEST_F(PipeliningTest, ALargeReplyShowsTheStateAtItsPlaceAndIsNotBuiltByApply) {
  Client client = NewClient();
  const std::string large(2 * kShortReplyBytes, 'v');
  const std::string element = "$" + std::to_string(large.size()) + "\r\n" + large + "\r\n";
  for (const std::string& line :
       {"RPUSH l " + large, std::string("LRANGE l 0 -1"), std::string("DEL l")}) {
    ASSERT_TRUE(client.Send(line));
  }
  EndOfTurn();
  replica_.ApplyAll();
  EXPECT_EQ(client.Received(), ":1\r\n");
  Pipeline(client, {"EXISTS l"});
  EXPECT_TRUE(replies_ == "*1\r\n" + element + ":1\r\n:0\r\n");
}

TEST_F(PipeliningTest, ApplyBuildsABoundedPartOfTheRepliesToABatchOfReads) {
  constexpr size_t kValueBytes = 100'000;
  Client client = NewClient();
  ASSERT_TRUE(client.Send("SET k " + std::string(kValueBytes, 'v')));
  for (int i = 0; i < kPairs; ++i) ASSERT_TRUE(client.Send("GET k"));
  EndOfTurn();
  replica_.ApplyAll();
  EXPECT_LT(client.session()->replies.reply_bytes(),
            replica::kMaxLoggedRepliesBytes + 2 * kValueBytes);
  Pipeline(client, {});
  EXPECT_GT(replies_.size(), kPairs * kValueBytes);
}

TEST_F(PipeliningTest, ASubscriptionTakesEffectWhileAnEarlierOneIsUnconfirmed) {
  Client subscriber = NewClient();
  ASSERT_TRUE(subscriber.Send("SUBSCRIBE a"));
  EndOfTurn();
  ASSERT_TRUE(subscriber.Send("SUBSCRIBE b"));
  EndOfTurn();
  replica_.ApplyElsewhere({"PUBLISH", "b", "m"});
  EXPECT_EQ(subscriber.Received(), "") << "the other nodes do not count it yet";
  Pipeline(subscriber, {});
  EXPECT_EQ(replies_,
            "*3\r\n$9\r\nsubscribe\r\n$1\r\na\r\n:1\r\n*3\r\n$9\r\nsubscribe\r\n$1\r\nb\r\n:2\r\n"
            "*3\r\n$7\r\nmessage\r\n$1\r\nb\r\n$1\r\nm\r\n");
}

TEST_F(PipeliningTest, ASubscriptionAppliesBetweenTheMessagesAroundIt) {
  Client client = NewClient();
  Pipeline(client, {"HELLO 3"});
  Pipeline(client, {"PUBLISH c 1", "SUBSCRIBE c", "PUBLISH c 2", "UNSUBSCRIBE c", "PUBLISH c 3"});
  EXPECT_EQ(replies_,
            ":0\r\n>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n"
            ":1\r\n>3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\n2\r\n"
            ">3\r\n$11\r\nunsubscribe\r\n$1\r\nc\r\n:0\r\n:0\r\n");
}

TEST_F(PipeliningTest, ASubscriptionKeepsItsPlaceHoweverLongTheCommitTakes) {
  Client client = NewClient();
  Client other = NewClient();
  Pipeline(client, {"HELLO 3"});
  ASSERT_TRUE(client.Send("PUBLISH c 1"));
  ASSERT_TRUE(client.Send("SUBSCRIBE c"));
  ASSERT_TRUE(other.Send("SUBSCRIBE d"));
  EndOfTurn();
  clock_.Advance(2 * kMaxReportHoldNs / 1'000'000);
  EndOfTurn();
  EXPECT_EQ(other.Received(), "*3\r\n$9\r\nsubscribe\r\n$1\r\nd\r\n:1\r\n");
  Pipeline(client, {});
  EXPECT_EQ(replies_, ":0\r\n>3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
}

TEST_F(PipeliningTest, AWaitForMoreNodesThanKeepUpHoldsTheNextCommand) {
  Client client = NewClient();
  replica_.peers[1].behind = true;
  replica_.applied = 5;
  replica_.copies = {5, 0};
  ASSERT_TRUE(client.Send("SET k v"));
  ASSERT_TRUE(client.Send("WAIT 2 50"));
  EXPECT_FALSE(client.Send("SET after v"));
  Pipeline(client, {"GET after"});
  EXPECT_EQ(replies_, "+OK\r\n:1\r\n$-1\r\n");
}

}  // namespace
}  // namespace metastore::server
