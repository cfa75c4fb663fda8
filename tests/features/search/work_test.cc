// What queries, builds and the follower cost. The tests count reads and steps, never time.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "engine/core/metered_view.h"
#include "features/search/derived/follower.h"
#include "tests/features/search/follow.h"
#include "tests/features/search/node.h"

namespace metastore::search {
namespace {

constexpr int kDocuments = 6000;
// Reading each document takes at least as many reads as there are documents.
constexpr uint64_t kReadsOfPostings = kDocuments / 8;

class SearchWorkTest : public testing::Test {
 protected:
  struct Answer {
    std::string total;
    size_t keys;
    uint64_t reads;
  };

  SearchWorkTest() {
    node_.Configure({{"module-rules", "redis-8.8"}});
    StartFollower();
  }

  // Applies the line for each number, which replaces {0}. {1} is its parity, and {2} its remainder
  // by three.
  void ForEach(int first, int end, std::string_view line) {
    std::vector<Command> commands;
    for (int i = first; i < end; ++i) {
      commands.push_back(Split(fmt::format(fmt::runtime(line), i, i % 2, i % 3)));
    }
    ASSERT_FALSE(node_.Apply(commands).IsError());
  }
  void FillWithTags(int first, int end) {
    node_.Do("FT.CREATE i SCHEMA half TAG third TAG n NUMERIC");
    ForEach(first, end, "HSET k{0} half {1} third {2} n {0}");
  }
  void FillWithText(int count) {
    node_.Do(
        "FT.CREATE i SCHEMA text TEXT half TAG "
        "v VECTOR FLAT 6 TYPE UINT8 DIM 4 DISTANCE_METRIC L2");
    ForEach(0, count, "HSET k{0} text 'common w{0}' half {1} v {0:04}");
  }

  Answer Ask(const std::string& arguments) {
    constexpr uint64_t kStepsPerPage = 20;
    const std::unique_ptr<engine::View> view = node_.NewView();
    const engine::MeteredView metered(*view);
    const resp::Value reply = node_.Read(metered, Split("FT.SEARCH i " + arguments + " NOCONTENT"));
    if (reply.children.empty()) return {reply.text, 0, 0};
    return {Show(reply.children[0]), reply.children.size() - 1, metered.steps() / kStepsPerPage};
  }
  void ExpectPage(const std::string& arguments, int total, uint64_t max_reads) {
    const Answer answer = Ask(arguments);
    EXPECT_EQ(answer.total, std::to_string(total)) << arguments;
    EXPECT_EQ(answer.keys, static_cast<size_t>(std::min(total, 10))) << arguments;
    EXPECT_LT(answer.reads, max_reads) << arguments;
  }

  void StartFollower(uint64_t max_bytes = 64 << 20) {
    follower_.reset();
    follower_.emplace(Follower::Options{checkpoints_.path(), max_bytes});
  }
  // Returns how many documents it has read.
  uint64_t Follow() {
    const uint64_t before = follower_->totals().added;
    FollowToTheEnd(&node_, &*follower_, &now_ms_);
    return follower_->totals().added - before;
  }

  Node node_;
  const engine::ScratchDirectory checkpoints_;
  std::optional<Follower> follower_;
  int64_t now_ms_ = 0;
};

TEST_F(SearchWorkTest, BroadConditionsReadPostingsInsteadOfDocuments) {
  FillWithTags(0, kDocuments);
  ExpectPage("'@half:{1} @third:{0|1}'", kDocuments / 3, kReadsOfPostings);
  ExpectPage("'@half:{1} @n:[600 +inf]' SORTBY n DESC", kDocuments / 2 - 300, kReadsOfPostings);
  ExpectPage("'@half:{1} | @third:{0}'", kDocuments * 2 / 3, kReadsOfPostings);
  ExpectPage("'@half:{1} (-@third:{0})'", kDocuments / 3, kReadsOfPostings);
}

TEST_F(SearchWorkTest, DocumentsWithTwoTagsDoNotMakeAUnionReadAllDocuments) {
  FillWithTags(0, kDocuments);
  const uint64_t reads = Ask("@third:{0|1}").reads;
  node_.Do("HSET k0 third 0,1");
  ExpectPage("@third:{0|1}", kDocuments * 2 / 3, 2 * reads + 50);
  ForEach(0, kDocuments / 2, "HSET k{0} third 0,1");
  ExpectPage("@third:{0|1}", kDocuments * 5 / 6, kReadsOfPostings);
}

TEST_F(SearchWorkTest, ConditionsThatMostDocumentsMeetReadThePostingsOfTheOthers) {
  node_.Do("FT.CREATE i SCHEMA kind TAG deleted NUMERIC");
  ForEach(0, kDocuments, "HSET k{0} kind electric deleted 0");
  ForEach(0, 30, "HSET k{0} kind gas");
  ForEach(20, 50, "HSET k{0} deleted 1");
  const std::string query = "'@kind:{electric} @deleted:[0 0]'";
  const uint64_t reads = Ask(query).reads;
  ExpectPage(query, kDocuments - 50, kReadsOfPostings);
  node_.Apply({Split("HSET k0 kind gas,electric"), Split("HSET k1 kind gas,coal")});
  ExpectPage(query, kDocuments - 49, reads + 40);
  node_.Do("HDEL k100 kind");
  ExpectPage(query, kDocuments - 50, kReadsOfPostings);
}

TEST_F(SearchWorkTest, WithoutCountAQueryCostsItsPage) {
  const std::string queries[] = {"'@half:{1} @third:{0|1}' WITHOUTCOUNT",
                                 "'@half:{1} @third:{0}' SORTBY n DESC WITHOUTCOUNT",
                                 "'@half:{1} | @third:{0}' WITHOUTCOUNT"};
  FillWithTags(0, kDocuments / 10);
  std::vector<uint64_t> among_few;
  for (const std::string& query : queries) among_few.push_back(Ask(query).reads);

  FillWithTags(kDocuments / 10, kDocuments);
  for (size_t i = 0; i < among_few.size(); ++i) ExpectPage(queries[i], 10, 2 * among_few[i]);
}

TEST_F(SearchWorkTest, MassExpiryDoesNotMakeQueriesReadTheExpiredKeys) {
  constexpr int kLeft = kDocuments / 5;
  FillWithTags(0, kDocuments);
  ForEach(kLeft, kDocuments, "PEXPIRE k{0} 5");
  node_.Advance(10);
  ExpectPage("*", kLeft, kReadsOfPostings);
  ExpectPage("@half:{1} SORTBY n DESC", kLeft / 2, kReadsOfPostings);
  ExpectPage("'@half:{1} @third:{0}'", kLeft / 6, kReadsOfPostings);
  ExpectPage("'@n:[5 5]'", 1, 100);
}

TEST_F(SearchWorkTest, ApplyDoesNotScanUnrelatedKeysForANewIndex) {
  constexpr int kUnrelated = 60'000;
  Command many = {"MSET"};
  for (int i = 0; i < kUnrelated; ++i) many.insert(many.end(), {std::to_string(i), ""});
  node_.Apply({many});
  ForEach(0, 20, "HSET doc:{0} text word half {1}");
  node_.Do("FT.CREATE i PREFIX 1 doc: SCHEMA text TEXT half TAG");
  EXPECT_EQ(Ask("'word @half:{1}'").total, "10");

  const uint64_t before = node_.txn().script_steps();
  EXPECT_GT(node_.FinishJobs(), 0);
  EXPECT_LT(node_.txn().script_steps() - before, uint64_t{kUnrelated / 10});
  ExpectPage("@half:{1}", 10, 100);
}

TEST_F(SearchWorkTest, DerivedStateSparesAQueryTheOtherDocuments) {
  FillWithText(kDocuments);
  EXPECT_GT(Ask("w77").reads, uint64_t{kDocuments});
  EXPECT_EQ(Follow(), uint64_t{kDocuments});
  ForEach(kDocuments, kDocuments + 5, "HSET k{0} text fresh");
  ExpectPage("w77", 1, 300);
  ExpectPage("'w777* | fresh'", 6, 300);
  ExpectPage("common", kDocuments, 300);
  ExpectPage("'*=>[KNN 3 @v $p]' PARAMS 2 p 1234 DIALECT 2", 3, kReadsOfPostings);
  ExpectPage("'@v:[VECTOR_RANGE 0 $p]' PARAMS 2 p 1234 DIALECT 2", 1, 300);

  ForEach(100, kDocuments, "PEXPIRE k{0} 5");
  node_.Advance(10);
  ExpectPage("w77", 1, kReadsOfPostings);
}

TEST_F(SearchWorkTest, OnlyNewTextOrVectorsCauseDerivedWork) {
  FillWithText(100);
  EXPECT_EQ(Follow(), 100U);
  for (const char* line : {"PEXPIRE k{0} 100000", "PEXPIRE k{0} 200000", "PERSIST k{0}",
                           "HPEXPIRE k{0} 100000 FIELDS 1 text", "HSET k{0} half 2 other 1",
                           "HSET k{0} text 'common w{0}'"}) {
    ForEach(0, 100, line);
    EXPECT_EQ(Follow(), 0U) << line;
  }
  node_.Apply({Split("HSET k1 text new"), Split("HSET k1 text newer"), Split("HSET k2 v abcd")});
  EXPECT_EQ(Follow(), 2U);
}

TEST_F(SearchWorkTest, ARestartReadsOnlyWhatChangedSinceTheCheckpoint) {
  FillWithText(100);
  Follow();
  ASSERT_TRUE(follower_->Save(0, /*all=*/true).ok());
  node_.Apply({Split("HSET k1 text new"), Split("DEL k2")});
  StartFollower();
  EXPECT_EQ(node_.RestartAndCheck(), Lines());
  EXPECT_EQ(Follow(), 1U);
  EXPECT_EQ(Ask("common").total, "98");
}

TEST_F(SearchWorkTest, ADamagedCheckpointIsIgnored) {
  FillWithText(100);
  Follow();
  ASSERT_TRUE(follower_->Save(0, /*all=*/true).ok());
  const std::string path = engine::FilesEndingIn(checkpoints_.path(), "").at(0);
  const std::string whole = engine::ReadWhole(path);
  std::string flipped = whole;
  flipped[whole.size() / 2] ^= 1;
  for (const std::string& bytes : {flipped, whole.substr(0, whole.size() / 2), std::string()}) {
    engine::WriteWhole(path, bytes);
    StartFollower();
    EXPECT_EQ(Follow(), 100U);
    EXPECT_EQ(Ask("common").total, "100");
  }
}

TEST_F(SearchWorkTest, TheFollowerStopsAtItsMemoryLimit) {
  FillWithText(kDocuments);
  Follow();
  const uint64_t limit = follower_->totals().bytes / 2;
  StartFollower(limit);
  Follow();
  EXPECT_TRUE(follower_->totals().is_full);
  EXPECT_LE(follower_->totals().bytes, limit);
  EXPECT_EQ(Ask("common").total, std::to_string(kDocuments));
}

TEST_F(SearchWorkTest, ATextThatDoesNotFitKeepsNoOtherDocumentOut) {
  StartFollower(2 << 20);
  FillWithText(100);
  std::string book = "common";
  for (int i = 0; i < 100'000; ++i) book += fmt::format(" b{}", i);
  for (const bool is_deleted : {true, false}) {
    node_.Apply({{"HSET", "book", "text", book, "v", "zzzz"}});
    ForEach(100, 200, "HSET k{0} text common");
    Follow();
    EXPECT_EQ(follower_->totals().lag, 1U);
    EXPECT_TRUE(follower_->totals().is_full);
    EXPECT_EQ(Ask("common").total, "201");
    ExpectPage("'*=>[KNN 1 @v $p]' PARAMS 2 p zzzz", 1, 100);
    if (is_deleted) {
      node_.Do("DEL book");
    } else {
      follower_->SetMaxBytes(64 << 20);
    }
    Follow();
    EXPECT_EQ(follower_->totals().lag, 0U);
    EXPECT_FALSE(follower_->totals().is_full);
    ExpectPage("b99999", is_deleted ? 0 : 1, 100);
  }
}

TEST_F(SearchWorkTest, ATextIsLongIfLittleMemoryIsFree) {
  StartFollower(200 << 10);
  node_.Do("FT.CREATE i SCHEMA text TEXT");
  std::string page;
  for (int i = 0; i < 15'000; ++i) page += fmt::format(" b{}", i);
  node_.Apply({{"HSET", "page", "text", page}});
  ForEach(0, 100, "HSET k{0} text common");
  Follow();
  EXPECT_EQ(follower_->totals().lag, 1U);
}

TEST_F(SearchWorkTest, AnIndexGetsTheMemoryThatAnotherHasFreed) {
  for (const std::string name : {"i", "j"}) {
    node_.Do(fmt::format(
        "FT.CREATE {0} PREFIX 1 {0} SCHEMA v VECTOR FLAT 6 TYPE UINT8 DIM 500 DISTANCE_METRIC L2",
        name));
  }
  ForEach(0, kDocuments, "HSET i{0} v {0:0500}");
  Follow();
  follower_->SetMaxBytes(follower_->totals().bytes * 12 / 10);
  ForEach(0, kDocuments / 2, "DEL i{0}");
  ForEach(0, kDocuments / 2, "HSET j{0} v {0:0500}");
  Follow();
  EXPECT_EQ(follower_->totals().lag, 0U);
  EXPECT_EQ(Ask(fmt::format("'@v:[VECTOR_RANGE 0 $p]' PARAMS 2 p {:0500}", kDocuments - 1)).total,
            "1");
}

TEST_F(SearchWorkTest, TheMemoryLimitCanBeChangedAndWarnsBeforeItIsReached) {
  FillWithText(kDocuments);
  Follow();
  const uint64_t needed = follower_->totals().bytes;
  EXPECT_FALSE(follower_->totals().is_nearly_full);
  for (const uint64_t limit : {needed + needed / 8, needed / 2, needed + needed / 8}) {
    follower_->SetMaxBytes(limit);
    Follow();
    EXPECT_LE(follower_->totals().bytes, limit);
    EXPECT_TRUE(follower_->totals().is_nearly_full);
    EXPECT_EQ(follower_->totals().is_full, limit < needed);
    EXPECT_EQ(Ask("common").total, std::to_string(kDocuments));
  }
}

TEST_F(SearchWorkTest, ReplacedDocumentsStayInMemoryAndAreReadOnce) {
  constexpr int kReplaced = kDocuments / 50;
  node_.Do("FT.CREATE i SCHEMA text TEXT v VECTOR FLAT 6 TYPE UINT8 DIM 200 DISTANCE_METRIC L2");
  const auto write = [&](int first, int end, int round) {
    ForEach(first, end,
            fmt::format("HSET k{{0}} text 'common r{0} w{{0}}' v {{0:0199}}{0}", round));
  };
  write(0, kDocuments, 0);
  Follow();
  follower_->SetMaxBytes(follower_->totals().bytes * 13 / 10);
  for (int i = 0; i < 3 * kDocuments; i += kReplaced) {
    const int first = i * 7 % kDocuments;
    write(first, first + kReplaced, 1 + i / kDocuments);
    const auto view = node_.NewView();
    const uint64_t added = follower_->totals().added;
    while (follower_->Advance(*view, now_ms_))
      ASSERT_LE(follower_->totals().lag, uint64_t{kReplaced});
    ASSERT_EQ(follower_->totals().added - added, uint64_t{kReplaced}) << i;
    now_ms_ += 100;
  }
  ExpectPage("r3", kDocuments, 300);
  ExpectPage("'r0 | r1 | r2'", 0, 300);
}

TEST_F(SearchWorkTest, MemoryIsFreedAfterAMassDeletion) {
  node_.Do("FT.CREATE i SCHEMA text TEXT v VECTOR FLAT 6 TYPE UINT8 DIM 200 DISTANCE_METRIC L2");
  ForEach(0, kDocuments, "HSET k{0} text w{0} v {0:0200}");
  Follow();
  const uint64_t before = follower_->totals().bytes;
  ForEach(kDocuments / 10, kDocuments, "DEL k{0}");
  EXPECT_EQ(Follow(), 0U);
  EXPECT_LT(follower_->totals().bytes, before / 5);
  ExpectPage(fmt::format("'w7=>[KNN 3 @v $p]' PARAMS 2 p {:0200}", 0), 1, 100);
}

// The filters pass the documents that are farthest from the query, or almost none of a tenant's.
TEST_F(SearchWorkTest, AFilteredVectorQueryDoesNotReadTheDocumentsThatFail) {
  node_.Do(
      "FT.CREATE i SCHEMA n NUMERIC half TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC "
      "L2");
  std::vector<Command> commands;
  for (int i = 0; i < kDocuments; ++i) {
    const auto x = static_cast<float>(i);
    commands.push_back({"HSET", fmt::format("k{}", i), "n", std::to_string(i), "half",
                        i % 2 == 0 || i == kDocuments - 1 ? "0" : "1", "v",
                        std::string(reinterpret_cast<const char*>(&x), sizeof(x))});
  }
  node_.Apply(commands);
  Follow();
  const std::string nearest = R"(=>[KNN 10 @v $p]' PARAMS 2 p "\x00\x00\x00\x00")";
  for (const int per_mille : {2, 14, 25, 100, 500, 900}) {
    const int first = kDocuments - kDocuments * per_mille / 1000;
    ExpectPage(fmt::format("'@n:[{} +inf]{}", first, nearest), 10, kDocuments / 3);
    ExpectPage(fmt::format("'(-@n:[0 ({}]){}", first, nearest), 10, kDocuments / 3);
    ExpectPage(fmt::format("'(@n:[{} +inf] @half:{{0}} @half:{{1}}){}", first, nearest), 0,
               kDocuments / 3);
  }
}

TEST_F(SearchWorkTest, FewLargeDeadVectorsMakeRoomForLiveOnes) {
  StartFollower(2 << 20);
  node_.Do("FT.CREATE i SCHEMA v VECTOR FLAT 6 TYPE UINT8 DIM 8000 DISTANCE_METRIC L2");
  for (const char round : std::string("abcdefgh")) {
    ForEach(0, 99, "HSET k{0} v " + std::string(8000, round));
    node_.Apply({{"HSET", "kept", "v", std::string(8000, 'z')}});
    Follow();
    EXPECT_EQ(follower_->totals().lag, 0U) << round;
  }
}

TEST_F(SearchWorkTest, EachUseOfAValueInAnAggregationIsChargedForItsSize) {
  constexpr uint64_t kBytes = 100'000;
  constexpr uint64_t kUses = 20;
  node_.Do("FT.CREATE i SCHEMA half TAG");
  node_.Apply({{"HSET", "k", "z", "0." + std::string(kBytes, '1')}});
  for (const char* use : {" REDUCE SUM 1 @z", " REDUCE COUNT_DISTINCT 1 @z", " FILTER @z>0",
                          " SORTBY 1 @z", " GROUPBY 1 @z"}) {
    std::string line = "FT.AGGREGATE i * LOAD 1 z GROUPBY 1 @z";
    for (uint64_t i = 0; i < kUses; ++i) line += use;
    const std::unique_ptr<engine::View> view = node_.NewView();
    const engine::MeteredView metered(*view);
    EXPECT_EQ(node_.Read(metered, Split(line)).children.size(), 2U) << use;
    EXPECT_GE(metered.script_steps(), kUses * kBytes / 8) << use;
  }
}

}  // namespace
}  // namespace metastore::search
