#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/endpoint.h"
#include "commands/core/command_table.h"
#include "features/migration/node/node_side.h"
#include "features/migration/node/stream_decoder.h"
#include "features/migration/state/step_runner.h"
#include "machine/state_machine.h"
#include "tests/support/backlog.h"
#include "tests/support/memory_engine.h"
#include "types/core/keyspace.h"
#include "types/core/loads.h"

namespace metastore::migration {
namespace {

using replica::ItemKind;
using ::testing::HasSubstr;
using Kind = Step::Kind;
using Steps = std::vector<std::string>;

// Decodes inline commands, which arrive `piece_bytes` at a time.
Result<Steps> DecodeStream(std::string_view stream, StreamDecoder::Options options = {},
                           size_t piece_bytes = 1 << 20) {
  Steps steps;
  options.find_command = server::FindCommandSpec;
  StreamDecoder decoder(options, [&steps](const Step& step) {
    step.AppendTo(&steps.emplace_back());
    return Status::Ok();
  });
  std::string buffer;
  for (size_t at = 0; at < stream.size(); at += piece_bytes) {
    const Result<size_t> consumed = decoder.Decode(buffer.append(stream.substr(at, piece_bytes)));
    RETURN_IF_ERROR(consumed.status());
    buffer.erase(0, *consumed);
  }
  return steps;
}

std::vector<client::Master> TwoMasters() {
  return client::ParseClusterNodes(
             "a :1@2 myself,master - 0 0 1 connected 0-8191\n"
             "b ::1:3@4,name master - 0 0 2 connected 8192 8193-16383\n"
             "c ::1:5@6 slave a 0 0 1 connected\n",
             "asked")
      ->masters;
}

// Every entry is applied by a new state machine, as after a restart or a snapshot.
class ImportTest : public ::testing::Test {
 protected:
  std::string Apply(ItemKind kind, const std::vector<std::string_view>& args, int db = 0) {
    std::string data;
    replica::BeginEntry(now_ms_, 7, &data, {}, engine::kMachineVersion, 0, memory_bytes_);
    replica::BatchBuilder batch;
    batch.Add(kind, 2, db, args);
    ++index_;
    data += replica::EncodeBatch({1, 1, index_, 0, index_, 1}, batch.Take());
    replica::StateMachine machine(&engine_, 1, 1, server::FindCommandSpec);
    std::vector<replica::LaneReply> replies;
    machine.Apply({1, index_, raft::EntryType::kNormal, std::make_shared<const std::string>(data)},
                  &replies);
    machine.Commit();
    return replies.at(0).reply.bytes;
  }
  std::string Propose(const std::string& request) { return Apply(ItemKind::kFollow, {request}); }
  std::string Get(std::string_view key, int db = 0) {
    return Apply(ItemKind::kRead, {"GET", key}, db);
  }
  Import Current() const { return ReadImport(*engine_.NewView(0)).value(); }
  ImportProgress Position() const { return Current().progress[0]; }
  void Attach() {
    Propose(EncodeRequest(ImportRequest::kAttach, Current().plan.generation, 0, ++token_));
  }

  std::string StepsRequest(const Steps& steps, uint64_t first) const {
    std::string request = EncodeRequest(ImportRequest::kSteps, 0, token_, first);
    for (const std::string& step : steps) request += step;
    return request;
  }
  // Resends as a link does, and returns the number of entries that it took.
  int Send(const Steps& steps) {
    Attach();
    int entries = 1;
    while (Propose(StepsRequest(steps, 0))[0] == ':' && Position().steps < steps.size()) ++entries;
    return entries;
  }
  int Stream(std::string_view commands) { return Send(*DecodeStream(commands)); }
  int LoadEmptySnapshot() {
    Steps steps;
    for (const Kind kind : {Kind::kBeginSnapshot, Kind::kPurge, Kind::kEndSnapshot}) {
      Step{kind, "id"}.AppendTo(&steps.emplace_back());
    }
    return Send(steps);
  }
  void Start(std::vector<client::Master> sources = {{"host", 1, ""}}) {
    Plan plan;
    plan.flush = true;
    plan.sources = std::move(sources);
    ASSERT_EQ(Propose(EncodeRequest(ImportRequest::kStart, plan.Encode())), "+OK\r\n");
    LoadEmptySnapshot();
  }
  void ExpireDueKeys() {
    for (const auto& key : types::CollectExpired(*engine_.NewView(0), now_ms_, 100)) {
      Apply(ItemKind::kExpire, {key.meta_key, std::to_string(key.deadline_ms)});
    }
  }

  testing_support::MemoryEngine engine_;
  uint64_t index_ = 0;
  uint64_t token_ = 0;
  int64_t now_ms_ = 1000;
  uint64_t memory_bytes_ = 0;
};

TEST_F(ImportTest, LostRepeatedAndLateRequestsOfManyLinksApplyEachCommandOnce) {
  std::string stream;
  for (int i = 0; i < 20; ++i)
    stream += "SELECT 0\nINCR n\nMULTI\nSELECT 1\nINCR n\nEXEC\nINCR n\n";
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    Start();
    std::vector<std::string> network;
    while (Position().offset < stream.size()) {
      Attach();
      const ImportProgress start = Position();
      const Steps steps =
          *DecodeStream(stream.substr(start.offset, random.Uniform(150)), {start.offset, start.db},
                        /*piece_bytes=*/1 + random.Uniform(9));
      for (size_t i = 0; i + 1 < steps.size(); ++i) {
        network.push_back(StepsRequest({steps[i], steps[i + 1]}, i));
        if (random.Uniform(3) != 0) Propose(network.back());
        Propose(network[random.Uniform(network.size())]);
      }
      if (steps.size() == 1) Propose(StepsRequest(steps, 0));
    }
    EXPECT_EQ(Get("n", 0), "$2\r\n20\r\n");
    EXPECT_EQ(Get("n", 1), "$2\r\n40\r\n");
  }
}

TEST_F(ImportTest, OnlyTheSourceExpiresKeysUntilTheCutover) {
  Start();
  Stream(
      "SET n 5 PXAT 2000\nSET late 1 PXAT 500\nSET gone 1\nPEXPIREAT gone 500\n"
      "HSET h f 5\nHPEXPIREAT h 500 FIELDS 1 f\n");
  now_ms_ = 3000;
  ExpireDueKeys();
  EXPECT_EQ(Get("n"), "$-1\r\n");
  Stream("INCR n\nPERSIST n\nPERSIST late\nHINCRBY h f 1\nHPERSIST h FIELDS 1 f\n");
  EXPECT_EQ(Get("n"), "$1\r\n6\r\n");
  EXPECT_EQ(Apply(ItemKind::kRead, {"HGET", "h", "f"}), "$1\r\n6\r\n");
  EXPECT_EQ(Apply(ItemKind::kRead, {"DBSIZE"}), ":4\r\n");
  Propose(EncodeRequest(ImportRequest::kStop, Current().plan.generation, false));
  ExpireDueKeys();
  EXPECT_EQ(Apply(ItemKind::kRead, {"DBSIZE"}), ":3\r\n");
}

TEST_F(ImportTest, NoStepIsAppliedAfterTheCutover) {
  Start();
  const std::string late = StepsRequest(*DecodeStream("INCR n\n"), Position().steps);
  Propose(EncodeRequest(ImportRequest::kStop, Current().plan.generation, false));
  Propose(late);
  EXPECT_EQ(Apply(ItemKind::kWrite, {"INCR", "n"}), ":1\r\n");
}

TEST_F(ImportTest, AFailingCommandUndoesItsTransactionAndStopsAtItsOffset) {
  for (const std::string bad : {"LPUSH n x", "TS.ADD n 1 1", "SET n", "ACL SETUSER x on",
                                "EVAL return 0", "IMPORT BEGIN x", "CONFIG SET maxmemory 1"}) {
    Start();
    Stream("INCR n\nMULTI\nINCR n\n" + bad + "\nEXEC\nINCR n\n");
    Stream("INCR n\n");
    EXPECT_EQ(Get("n"), "$1\r\n1\r\n") << bad;
    EXPECT_EQ(Position().offset, 7u);
    EXPECT_THAT(Position().error, HasSubstr(bad.substr(0, 5)));
  }
}

TEST_F(ImportTest, AFullEntryDefersAStepAndOnlyAnOversizedOneFails) {
  memory_bytes_ = 66'000;
  Start();
  const auto set = [](char key, size_t bytes) {
    return std::string("SET ") + key + ' ' + std::string(bytes, 'x') + '\n';
  };
  EXPECT_EQ(Stream(set('a', 10'000) + set('b', 25'000) + set('c', 1)), 3);
  EXPECT_EQ(Apply(ItemKind::kRead, {"DBSIZE"}), ":3\r\n");
  Stream(set('d', 50'000));
  EXPECT_THAT(Position().error, HasSubstr("command-memory"));
}

TEST_F(ImportTest, ReloadingAMergedSourceDeletesOnlyItsSlotsInBoundedSteps) {
  Start(TwoMasters());
  std::string command = "MSET";
  int others = 0;
  for (uint64_t key = 0; key < kKeysPerPurge + 100; ++key) {
    command.append(" ").append(std::to_string(key)).append(" v");
    others += KeySlot(std::to_string(key)) >= 8192;
  }
  Stream(command + '\n');
  EXPECT_EQ(LoadEmptySnapshot(), 2);
  EXPECT_EQ(types::DatabaseCounts(*engine_.NewView(0), 0).keys, others);
}

TEST_F(ImportTest, ASnapshotContinuesAfterALongPause) {
  Start();
  Steps steps(3);
  Step{Kind::kBeginSnapshot, "id"}.AppendTo(&steps[0]);
  Step{Kind::kChunk}.AppendTo(&steps[1]);
  Step{Kind::kEndSnapshot}.AppendTo(&steps[2]);
  Send({steps[0]});
  now_ms_ += 2 * types::kLoadTimeoutMs;
  Apply(ItemKind::kReclaim, {});
  EXPECT_FALSE(types::HasAbandonedLoads(*engine_.NewView(now_ms_)));
  EXPECT_EQ(Propose(StepsRequest(steps, 0)), ":3\r\n");
  EXPECT_EQ(Position().Phase(), "streaming");
}

TEST_F(ImportTest, AnOldSampleIsNotReportedAsTheLag) {
  Start();
  Steps steps(2);
  Step{Kind::kResume, "id"}.AppendTo(&steps[0]);
  Step{Kind::kLag, {}, 7, 7}.AppendTo(&steps[1]);
  Send({steps[0]});
  now_ms_ += 2 * kMaxLagSampleAgeMs;
  Propose(StepsRequest(steps, 0));
  const auto lag_after = [this](int64_t ms) {
    return ReadImportForReport(*engine_.NewView(now_ms_ + ms))->progress[0].lag_bytes;
  };
  EXPECT_EQ(lag_after(kMaxLagSampleAgeMs), 7);
  EXPECT_EQ(lag_after(kMaxLagSampleAgeMs + 1), -1);
}

TEST_F(ImportTest, DamagedRequestsGetAReplyAndLeaveReadableRecords) {
  Random random(1);
  for (int i = 0; i < 100; ++i) {
    Start();
    std::string request = i % 2 == 0 ? EncodeRequest(ImportRequest::kStart, Current().plan.Encode())
                                     : StepsRequest(*DecodeStream("SET a 1\n"), Position().steps);
    request[random.Uniform(request.size())] = static_cast<char>(random.Uniform(i < 50 ? 12 : 256));
    EXPECT_NE(Propose(request), "");
    EXPECT_EQ(Current().progress.size(), 1u);
  }
}

TEST(ImportRecordsTest, KeepTheirEncoding) {
  EXPECT_EQ((Plan{1, "x", "u", "p", true, "s", true, {{"h", 2, ""}}}.Encode()),
            std::string("\1\1x\1u\1p\1\1s\1\1\1h\2") + '\0');
  EXPECT_EQ((ImportProgress{1, 2, Copy::kComplete, "r", 3, 4, 5, 6, LinkState::kUp, "x", 7, 1, 2, 3,
                            4, 5, 6}
                 .Encode()),
            "\1\2\2\1r\3\4\5\6\1\1x\7\1\2\3\4\5\6");
}

TEST(StreamDecoderTest, RefusesWhatCannotBeImported) {
  for (const char* stream : {"EXEC\n", "MULTI\nMULTI\n", "SELECT x\n", "*1\r\n:1\r\n",
                             "MULTI\nSET a 0123456789\nSET b 0123456789\n",
                             "*1\r\n$99\r\n012345678901234567890123456789"}) {
    EXPECT_EQ(DecodeStream(stream, {.max_step_bytes = 30}).code(), Code::kCorruption) << stream;
  }
  const std::string slots = TwoMasters()[0].slots;
  EXPECT_TRUE(DecodeStream("DEL b\n", {.slots = slots}).ok());
  EXPECT_EQ(DecodeStream("DEL a\n", {.slots = slots}).code(), Code::kCorruption);
  EXPECT_EQ(DecodeStream("FLUSHALL\n", {.slots = slots}).code(), Code::kBusy);
}

TEST(SourceAddressTest, ComesFromClusterNodes) {
  const std::vector<client::Master> masters = TwoMasters();
  ASSERT_EQ(masters.size(), 2u);
  EXPECT_EQ(masters[0].host, "asked");
  EXPECT_EQ(masters[1].host, "::1");
  EXPECT_EQ(masters[1].port, 3);
  EXPECT_FALSE(client::ParseClusterNodes("a :1@2 master - 0 0 1 connected 0-16384", "").ok());
}

TEST(SourceAddressTest, ComesFromAUrl) {
  client::Endpoint endpoint;
  ASSERT_TRUE(client::ParseUrl("rediss://me:p%40s:%2f@[::1]:7000", &endpoint).ok());
  EXPECT_TRUE(endpoint.uses_tls);
  EXPECT_EQ(endpoint.Name(), "[::1]:7000");
  EXPECT_EQ(endpoint.user, "me");
  EXPECT_EQ(endpoint.password, "p@s:/");
  for (const char* url : {"", "http://h", "h:0", "h:65536", "h:1/2", "[::1", ":%4@h"}) {
    EXPECT_FALSE(client::ParseUrl(url, &endpoint).ok()) << url;
  }
}

}  // namespace
}  // namespace metastore::migration
