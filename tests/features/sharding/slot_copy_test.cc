// The data path of a slot move between two state machines, under the simulation's commands.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "commands/core/keys.h"
#include "disk/write_backlog.h"
#include "features/sharding/node/messages.h"
#include "features/sharding/node/moves/slot_sender.h"
#include "features/sharding/state/slot_copy/slot_keys.h"
#include "features/sharding/state/slot_copy/staged_value.h"
#include "features/sharding/state/slot_copy/steps.h"
#include "machine/item_check.h"
#include "machine/settings_item.h"
#include "machine/shards/items.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"
#include "tests/support/collection_load.h"
#include "tests/support/module_load.h"
#include "tests/support/resp_text.h"
#include "tests/support/seed.h"
#include "tests/support/simulated_replica.h"
#include "types/core/loads.h"
#include "types/core/revision.h"
#include "types/string_value.h"
#include "types/tree/whole_trees.h"

namespace metastore::replica {
namespace {

using engine::SlotState;
using shards::EncodeFields;
using shards::MoveRequest;
using testing::HasSubstr;
using Command = std::vector<std::string>;

// The first two tags move, and the last one stays.
constexpr std::string_view kTags[] = {"{b}", "{c}", "{a}"};
SlotSet MovingSlots() { return {0, kSlots / 2}; }

// One node that is a whole shard.
class LoneShard : public sharding::Port {
 public:
  LoneShard(shards::ShardId id, int64_t* wall_ms) : wall_ms_(*wall_ms) {
    machine.set_interest(&interest_);
    jobs_.push_back(jobs::MakeKeyExpiryJob({}));
    jobs_.push_back(jobs::MakeFieldExpiryJob({}));
    for (const Feature* feature : Features()) feature->AddJobs({}, &jobs_);
    Configure("cluster-strict", "yes");
    Alter([id](engine::Txn& txn) {
      shards::ShardMap map;
      map.own = id;
      map.shards.resize(2);
      map.shards[1].id = 1;
      shards::WriteShardMap(txn, map);
      if (id != 0) shards::SetSlotStates(txn, SlotSet::All(), SlotState::kElsewhere);
    });
  }

  std::string Apply(std::string items, uint32_t count) {
    std::string data;
    BeginEntry(wall_ms_ + expiry_offset_ms, /*seed=*/++index_, &data,
               {.steps = 50'000, .memory_bytes = 1 << 20}, engine::kMachineVersion,
               expiry_offset_ms, /*command_memory_bytes=*/64 << 20);
    data += EncodeBatch({1, disk.Session(), index_, 0, index_, count}, std::move(items));
    raft::Entry entry;
    entry.index = index_;
    entry.term = 1;
    entry.data = std::make_shared<const std::string>(std::move(data));
    std::vector<LaneReply> replies;
    machine.Apply(entry, &replies);
    machine.Commit();
    return replies.empty() ? "" : replies[0].reply.bytes;
  }
  std::string Apply(BatchBuilder* batch) {
    const uint32_t count = batch->count();
    return Apply(batch->Take(), count);
  }
  std::string Run(const Command& command) {
    BatchBuilder batch;
    batch.Add(ItemKind::kWrite, 2, 0,
              std::vector<std::string_view>(command.begin(), command.end()));
    return Apply(&batch);
  }
  void Configure(const std::string& name, const std::string& value) {
    Apply(SettingsBatch(SettingsAction::kSet, 1, {{name, value}}), 1);
  }
  void Alter(const std::function<void(engine::Txn&)>& change) {
    change(disk.engine.txn());
    Apply("", 0);
  }
  // One step of each job. False if none had work.
  bool RunJobs() {
    bool has_worked = false;
    for (const auto& job : jobs_) {
      const std::unique_ptr<engine::View> view = Peek();
      const jobs::Conditions node = {now_ns(), view->now_ms(), view->now_ms(), index_, true};
      if (job->Measure({node, *view}).size == 0) continue;
      jobs::Step step = job->Plan({node, *view}, 1, false);
      has_worked |= step.items.count() > 0;
      Apply(&step.items);
    }
    return has_worked;
  }
  std::string Damage() const {
    int64_t keys = 0;
    return disk.Check(&keys);
  }
  engine::SlotStates::Pointer states() { return Peek()->databases().slots; }

  Result<std::string> Propose(ItemKind kind, std::string_view request) override {
    BatchBuilder batch;
    batch.Add(kind, 2, 0, {&request, 1});
    return shards::ParseItemReply(Apply(&batch));
  }
  Result<std::unique_ptr<engine::View>> Read() override {
    std::unique_ptr<engine::View> view = Peek();
    meanwhile();
    return view;
  }
  std::unique_ptr<engine::View> Peek() override {
    return disk.engine.NewView(wall_ms_ + expiry_offset_ms);
  }
  CallId Send(shards::ShardId /*to*/, std::string message) override {
    meanwhile();
    answers_.emplace(++calls_, deliver(message));
    return calls_;
  }
  Result<std::string> Await(CallId call, int64_t /*timeout_ms*/) override {
    return std::move(answers_.extract(call).mapped());
  }
  bool Leads() override { return leads; }
  bool Sleep(int64_t ms) override {
    slept_ms += ms;
    return leads;
  }
  bool AwaitChange(uint64_t /*seen*/, int64_t ms) override { return Sleep(ms); }
  int64_t now_ns() override { return (slept_ms + static_cast<int64_t>(calls_)) * 1'000'000; }
  const engine::Interest& interest() override { return interest_; }
  sharding::NodeFacts facts() override { return node_facts; }

 private:
  int64_t& wall_ms_;
  engine::Interest interest_;
  std::vector<std::unique_ptr<jobs::Job>> jobs_;
  raft::Index index_ = 0;
  CallId calls_ = 0;
  std::map<CallId, Result<std::string>> answers_;

 public:
  SimulatedDisk disk;
  StateMachine machine{&disk.engine, 1, disk.Session(), FindDataCommand};
  int64_t expiry_offset_ms = 0;
  int64_t slept_ms = 0;
  bool leads = true;
  sharding::NodeFacts node_facts;
  std::function<void()> meanwhile = [] {};  // runs whenever the sender waits
  std::function<Result<std::string>(std::string_view message)> deliver;
};

class SlotCopyTest : public testing::Test {
 protected:
  SlotCopyTest() {
    source_.deliver = [this](std::string_view message) { return Answer(target_, message); };
  }

  // Gives the command's keys a tag. False if it cannot run on a shard.
  static bool Confine(Command* command, std::string_view tag) {
    const std::vector<std::string_view> args(command->begin(), command->end());
    if (args[0] == "ONCE") return true;
    const commands::CommandSpec& spec = *commands::FindSubcommand(FindDataCommand(args[0]), args);
    const std::vector<commands::KeyUse> keys = commands::FindKeys(spec, args);
    const bool fits = (!keys.empty() || args[0] == "EVAL" || args[0] == "FUNCTION") &&
                      args[0] != "MOVE" && std::ranges::count(args, "DB") == 0;
    if (args[0] == "EVAL" && keys.empty() && args.size() > 4) (*command)[4].insert(0, tag);
    for (const commands::KeyUse& key : keys) {
      std::string& name = (*command)[static_cast<size_t>(key.position)];
      if (!name.starts_with(tag)) name.insert(0, tag);
    }
    return fits && spec.handler.write != nullptr;
  }

  Command Coordinate() {
    const std::string owner = std::to_string(random_.Uniform(3));
    const std::vector<Command> choices = {
        {"LOCK", "ACQUIRE", "lock", owner, std::to_string(1 + random_.Uniform(2000))},
        {"LOCK", "RELEASE", "lock", owner},
        {"ONCE", std::to_string(random_.Uniform(100)), "INCR", "{b}once"},
    };
    return choices[random_.Uniform(choices.size())];
  }

  void WriteAtRandom(int operations) {
    for (int i = 0; i < operations; ++i) {
      CollectionLoad::Operation operation =
          random_.OneIn(8) ? modules_.Next(random_, true) : collections_.Next(random_);
      const std::string_view tag = kTags[random_.OneIn(4) ? 1 + random_.Uniform(2) : 0];
      const int protocol = random_.OneIn(2) ? 2 : 3;
      if (random_.OneIn(10)) operation.commands = {Coordinate()};
      BatchBuilder batch;
      for (Command& command : operation.commands) {
        if (!Confine(&command, tag)) continue;
        batch.Add(ItemKind::kWrite, protocol, 0,
                  std::vector<std::string_view>(command.begin(), command.end()));
      }
      BatchBuilder transaction;
      if (batch.count() > 1 && random_.OneIn(3)) transaction.AddTransaction(protocol, {}, &batch);
      source_.Apply(transaction.count() > 0 ? &transaction : &batch);
      wall_ms_ += static_cast<int64_t>(random_.Uniform(20));
      if (random_.OneIn(40)) (random_.OneIn(2) ? source_ : target_).RunJobs();
    }
  }

  void Fill(Command command, int count, const std::function<Command(const std::string&)>& each) {
    for (int i = 0; i < count; ++i) {
      const Command more = each(std::to_string(i));
      command.insert(command.end(), more.begin(), more.end());
    }
    const std::string reply = source_.Run(command);
    ASSERT_NE(reply[0], '-') << reply;
  }

  // Values with several levels of pages, external elements, and rows that await the sweep.
  void WriteLargeValues() {
    source_.Run({"DEL", "{b}z0", "{b}l0", "{b}s0", "{b}h0"});
    source_.Run({"DEL", "{c}a0"});
    const std::string padding(400, 'p');
    Fill({"ZADD", "{b}z0"}, 1200, [&](auto& n) { return Command{n, n + padding}; });
    Fill({"RPUSH", "{b}l0"}, 700, [](auto& n) { return Command{"e1", n}; });
    Fill({"SADD", "{b}s0"}, 1000, [](auto& n) { return Command{"m" + n}; });
    Fill({"HSET", "{b}h0"}, 300, [](auto& n) { return Command{n, std::string(600, 'v')}; });
    Fill({"HPEXPIRE", "{b}h0", "4000", "FIELDS", "200"}, 200, [](auto& n) { return Command{n}; });
    source_.Run({"ZREMRANGEBYRANK", "{b}z0", "10", "850"});
    source_.Run({"LREM", "{b}l0", "0", "e1"});
    source_.Run({"SET", "{b}a0", std::string(200'000, 's')});
    source_.Run({"SETBIT", "{c}a0", "80000000", "1"});
  }

  shards::Outgoing Decide(const std::string& request) {
    const Result<std::string> reply = source_.Propose(shards::kMoveItem, request);
    CHECK_OK(reply.status());
    return shards::Outgoing::Decode(*reply).value();
  }
  std::string Tell(const std::string& request) {
    const Result<std::string> reply = target_.Propose(shards::kMoveItem, request);
    CHECK_OK(reply.status());
    return *reply;
  }

  void Begin() {
    move_ = Decide(EncodeFields(MoveRequest::kBegin, 1, MovingSlots().Encode(), 0, 0));
    Tell(EncodeFields(MoveRequest::kAccept, move_.Encode()));
    sender_ = MakeSlotSender(&source_, move_);
  }
  void End(const std::string& decision) {
    Tell(EncodeFields(MoveRequest::kDecide, Decide(decision).Encode()));
    CHECK(source_.Propose(shards::kMoveItem, EncodeFields(MoveRequest::kForget, move_.id)).ok());
  }
  void Abort() { End(EncodeFields(MoveRequest::kAbort, move_.id, std::string("a test"))); }

  // Completes the move, and compares the target with the source as it was at Freeze.
  void FinishAndCompare() {
    ASSERT_EQ(sender_->Verify().message(), "");
    ASSERT_EQ(sender_->CatchUp().message(), "");
    source_.meanwhile();
    source_.meanwhile = [] {};
    Decide(EncodeFields(MoveRequest::kFreeze, move_.id));
    const Result<uint64_t> steps = sender_->Finish();
    ASSERT_EQ(steps.status().message(), "");
    const std::map<std::string, std::string> expected = Contents(&source_);
    const std::string prepared =
        Tell(EncodeFields(MoveRequest::kPrepare, 0, move_.id, *steps, engine::kMachineVersion));
    EXPECT_EQ(target_.states()->hidden(), target_.Peek()->Counts(0));
    EXPECT_EQ(target_.Damage(), "");
    End(EncodeFields(MoveRequest::kRelease, move_.id, prepared));
    const std::map<std::string, std::string> arrived = Contents(&target_);
    ASSERT_EQ(arrived.size(), expected.size());
    for (const auto& [key, value] : expected) EXPECT_TRUE(arrived.at(key) == value) << key;
    EXPECT_EQ(target_.states()->hidden(), engine::KeyCounts());
    ExpectRemainsToGo(&source_);
  }

  // What clients can learn of the keys of the moving slots.
  static std::map<std::string, std::string> Contents(LoneShard* shard) {
    const std::unique_ptr<engine::View> view = shard->Peek();
    std::map<std::string, std::string> contents;
    for (std::optional<std::string> from = ""; from;) {
      const sharding::SlotKeys batch = sharding::ReadSlotKeys(*view, MovingSlots(), *from);
      for (const sharding::SlotKey& each : batch.keys) {
        const std::string key(each.name());
        contents[key] = std::to_string(types::RevisionOf(*view, 0, key));
        // The dump of a listed Bloom filter has hundreds of megabytes.
        const char* const value = key.find("listed:") == std::string::npos ? "DUMP" : "BF.CARD";
        for (const Command& read : {Command{value, key}, Command{"PEXPIRETIME", key},
                                    Command{"OBJECT", "ENCODING", key}}) {
          const resp::Value reply = CollectionLoad::Ask(*view, 0, read);
          contents[key] += reply.text + std::to_string(reply.integer);
        }
      }
      from = batch.next;
    }
    return contents;
  }

  static void ExpectRemainsToGo(LoneShard* shard) {
    for (int i = 0; i < 1000 && shard->RunJobs();) ++i;
    EXPECT_TRUE(Contents(shard).empty());
    EXPECT_TRUE(shard->states()->In(SlotState::kElsewhere).ContainsAll(MovingSlots()));
    EXPECT_EQ(shard->states()->hidden(), engine::KeyCounts());
    EXPECT_EQ(shard->Damage(), "");
  }

  void MoveUnderLoad() {
    WriteAtRandom(400);
    WriteLargeValues();
    EXPECT_GT(types::CountDetached(*source_.Peek()), 1U);
    // The rate makes the messages small.
    source_.node_facts.move_bytes_per_s = 1 << 20;
    Begin();
    source_.deliver = [this](std::string_view message) -> Result<std::string> {
      if (random_.OneIn(12)) return Status(Code::kUnavailable);
      if (random_.OneIn(12)) static_cast<void>(Answer(target_, message));
      const Result<std::string> answer = Answer(target_, message);
      return random_.OneIn(12) ? Status(Code::kUnavailable) : answer;
    };
    WriteAtRandom(5);
    source_.meanwhile = [this, left = 150]() mutable { WriteAtRandom(--left > 0 ? 8 : 1); };
    ASSERT_EQ(sender_->Copy().message(), "");
    FinishAndCompare();
    EXPECT_GT(target_.Peek()->Counts(0).keys, 30);
  }

  int64_t wall_ms_ = 1'700'000'000'000;
  Random random_{test::Seed()};
  CollectionLoad collections_;
  ModuleLoad modules_;
  LoneShard source_{0, &wall_ms_};
  LoneShard target_{1, &wall_ms_};
  shards::Outgoing move_;
  std::unique_ptr<sharding::SlotSender> sender_;
};

TEST_F(SlotCopyTest, AllTypesArriveUnderLoadAlthoughMessagesAreLostAndRepeated) { MoveUnderLoad(); }

TEST_F(SlotCopyTest, DeadlinesFollowTheExpiryClockOfTheTarget) {
  target_.expiry_offset_ms = 3'600'000;
  MoveUnderLoad();
}

TEST_F(SlotCopyTest, RemovalsTakeTheRevisionsThatTheChangeStreamGaveThem) {
  source_.Configure("change-stream", "{a}changes");
  source_.Configure("change-stream-keys", "{b}*");
  Begin();
  ASSERT_TRUE(sender_->Copy().ok());
  for (const std::string tag : {"{b}", "{c}"}) {
    source_.Run({"SET", tag + "expired", "v", "PX", "1"});
    source_.Run({"SADD", tag + "from", "m"});
    source_.Run({"MSET", tag + "1", "v", tag + "2", "v"});
    wall_ms_ += 2;
    source_.Run({"INCR", tag + "expired"});
    source_.Run({"SMOVE", tag + "from", tag + "to", "m"});
    source_.Run({"DEL", tag + "1", tag + "2"});
  }
  WriteAtRandom(200);
  FinishAndCompare();
}

TEST_F(SlotCopyTest, ALongVerificationDoesNotLookLikeSilence) {
  source_.Run({"SET", "{b}large", std::string(13 << 20, 'v')});
  Begin();
  ASSERT_TRUE(sender_->Copy().ok());
  source_.meanwhile = [this] {
    constexpr int64_t kWaitMs = types::kLoadTimeoutMs / 4;
    wall_ms_ += kWaitMs;
    source_.slept_ms += kWaitMs;
    EXPECT_LT(wall_ms_ - shards::ReadIncoming(*target_.Peek())->touched_ms, types::kLoadTimeoutMs);
  };
  EXPECT_EQ(sender_->Verify().message(), "");
}

TEST_F(SlotCopyTest, RevisionsSurviveTheFloorsOfBothShards) {
  source_.Run({"SET", "{b}raised", "v"});
  source_.Run({"RAISEREV", "1000"});
  source_.Run({"SET", "{b}written", "v"});
  target_.Alter([](engine::Txn& txn) {
    txn.RaiseRevision(5000);
    types::ReviseAllKeys(txn);
  });
  const uint64_t raised = types::RevisionOf(*source_.Peek(), 0, "{b}raised");
  ASSERT_GT(raised, 1000U);
  Begin();
  ASSERT_TRUE(sender_->Copy().ok());
  FinishAndCompare();
  EXPECT_EQ(target_.Run({"IFREV", "{b}raised", std::to_string(raised), "SET", "{b}raised", "w"}),
            "+OK\r\n");
  EXPECT_GT(types::RevisionOf(*target_.Peek(), 0, "{b}raised"), 5000U);
  target_.Run({"RAISEREV", "9000"});
  EXPECT_GT(types::RevisionOf(*target_.Peek(), 0, "{b}written"), 9000U);
}

TEST_F(SlotCopyTest, TheTargetRefusesToExceedMaxmemoryAndDiscardsAHalfLoadedKey) {
  Fill({"MSET"}, 2500, [](auto& n) { return Command{"{b}" + n, "v"}; });
  Fill({"RPUSH", "{c}list"}, 3000, [](auto& n) { return Command{n + std::string(400, 'e')}; });
  // Only the first shard takes CONFIG SET.
  target_.Alter([](engine::Txn& txn) {
    txn.Put(engine::Family::kSystem, engine::kClusterSettingsKey,
            engine::EncodeSettingValues({{"cluster-strict", "yes"}, {"maxmemory", "800000"}}));
    engine::LoadClusterSettings(txn);
  });
  Begin();
  bool was_staged = false;
  source_.meanwhile = [&] {
    was_staged |= sharding::StagedValue::Read(*target_.Peek()).has_value();
    EXPECT_EQ(target_.Damage(), "");
  };
  EXPECT_THAT(sender_->Copy().message(), HasSubstr("maxmemory"));
  EXPECT_TRUE(was_staged);
  EXPECT_EQ(target_.states()->hidden().keys, 2500);
  Abort();
  ExpectRemainsToGo(&target_);
  EXPECT_TRUE(target_.disk.engine.tables()[engine::Family::kData].empty());
}

TEST_F(SlotCopyTest, ADifferenceIsFoundByTheDigestOrByAReplayedCommand) {
  Fill({"RPUSH", "{b}list"}, 600, [](auto& n) { return Command{n + std::string(10'000, 'e')}; });
  source_.Run({"SET", "{c}counter", "1"});
  Begin();
  ASSERT_TRUE(sender_->Copy().ok());
  ASSERT_TRUE(sender_->Verify().ok());
  target_.Alter([](engine::Txn& txn) { types::PutString(txn, 0, "{c}counter", "7"); });
  EXPECT_THAT(sender_->Verify().message(), HasSubstr("copy differs"));
  source_.Run({"INCR", "{c}counter"});
  EXPECT_THAT(sender_->CatchUp().message(), HasSubstr("'INCR {c}counter' had another result"));
}

TEST_F(SlotCopyTest, TheSenderStopsWhenWritesMayBeMissing) {
  const std::pair<std::function<void()>, std::string> causes[] = {
      {[this] { source_.machine.Reload(); }, "reloaded"},
      {[this] { source_.Configure("stream-idmp-maxsize", "5"); }, "option"},
      {[this] { source_.Run({"FLUSHALL"}); }, "flushed"},
      {[this] { source_.leads = false; }, "leader changed"},
  };
  for (const auto& [cause, reason] : causes) {
    source_.Configure("stream-idmp-maxsize", "100");
    Begin();
    ASSERT_EQ(sender_->Copy().message(), "");
    cause();
    EXPECT_THAT(sender_->CatchUp().message(), HasSubstr(reason));
    Abort();
    ExpectRemainsToGo(&target_);
  }
}

TEST_F(SlotCopyTest, ASilentTargetEndsTheCopy) {
  Begin();
  source_.deliver = [](std::string_view) { return Status(Code::kUnavailable, "no route"); };
  EXPECT_THAT(sender_->Copy().message(), HasSubstr("no progress for 30 s: no route"));
}

TEST_F(SlotCopyTest, TheCopyKeepsToTheRateOrYieldsToClients) {
  source_.Run({"SET", "{b}large", std::string(8 << 20, 'v')});
  const auto sleep_of_copy = [this] {
    const int64_t before_ms = source_.slept_ms;
    Begin();
    EXPECT_TRUE(sender_->Copy().ok());
    Abort();
    ExpectRemainsToGo(&target_);
    return source_.slept_ms - before_ms;
  };
  EXPECT_EQ(sleep_of_copy(), 0);
  // A message takes one simulated millisecond, and the value needs 32 of them.
  source_.node_facts.commands_per_s = 10'000;
  EXPECT_NEAR(static_cast<double>(sleep_of_copy()), 3 * 32, 10);
  source_.node_facts.move_bytes_per_s = 2 << 20;
  EXPECT_NEAR(static_cast<double>(sleep_of_copy()), 4000, 150);
}

TEST_F(SlotCopyTest, MalformedStepsEndTheMoveWithoutHarm) {
  using Kind = sharding::Step::Kind;
  const std::string record = types::Record::Encode({}, "v");
  const auto command = [](const auto&... args) {
    return EncodeFields(2, false, 0, std::string(), std::string(), std::string(args)...);
  };
  const std::pair<Kind, std::string> steps[] = {
      {Kind{99}, ""},
      {Kind::kPage, EncodeFields(0, 0, 0, 9)},
      {Kind::kKey, EncodeFields(std::string("{a}stays"), 0) + record},
      {Kind::kKey, EncodeFields(std::string("{b}"), 1, 7) + record},
      {Kind::kKey, EncodeFields(std::string("{b}"), 0, types::Type::kHash, 1)},
      {Kind::kCommand, command("SET", "{a}stays", "v")},
      {Kind::kCommand, command("SET", "{b}")},
      {Kind::kCommand, command("FLUSHALL")},
      {Kind::kExpireFields, EncodeFields(std::string("{b}"), 0)},
      {Kind::kRecord, EncodeFields(200)},
  };
  for (const auto& [kind, body] : steps) {
    Begin();
    std::string request =
        EncodeFields(0, move_.id, engine::kMachineVersion, sharding::ReplaySettings({}), 0);
    sharding::Step{kind, 0, 1, body}.AppendTo(&request);
    EXPECT_EQ(target_.Propose(shards::kStepsItem, request).code(), Code::kReply);
    EXPECT_FALSE(shards::ReadIncoming(*target_.Peek()));
    EXPECT_EQ(target_.Peek()->Counts(0).keys, 0);
    Abort();
    ExpectRemainsToGo(&target_);
  }
}

TEST(WriteBacklogTest, SpillsToAFileAndKeepsTheOrder) {
  const auto fill = [](WriteBacklog* backlog, std::string* all) {
    for (int i = 0; i < 40; ++i) {
      const std::string steps(300'000, static_cast<char>(i));
      RETURN_IF_ERROR(backlog->Append(steps));
      all->append(steps);
    }
    return Status::Ok();
  };
  WriteBacklog backlog(testing::TempDir());
  std::string appended, popped;
  ASSERT_TRUE(fill(&backlog, &appended).ok());
  for (size_t blocks = *backlog.Seal(); blocks > 0; --blocks) popped += *backlog.Pop();
  EXPECT_TRUE(popped == appended);
  EXPECT_EQ(backlog.bytes(), 0U);
  WriteBacklog without_disk(testing::TempDir() + "no such directory");
  EXPECT_FALSE(fill(&without_disk, &appended).ok());
}

}  // namespace
}  // namespace metastore::replica
