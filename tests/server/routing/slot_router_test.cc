// What the clients of one shard see while a slot moves. The test takes each step of the move.
#include <functional>
#include <string>

#include "commands/core/keys.h"
#include "features/sharding/state/move_source.h"
#include "machine/settings_item.h"
#include "machine/shards/move_requests.h"
#include "machine/shards/published.h"
#include "tests/server/loop_test.h"

namespace metastore::server {
namespace {

using engine::SlotState;

// The tag {a} is in the slot that moves, and {b} in one that stays.
constexpr int kSlot = 15495;
constexpr char kMoved[] = "-MOVED 15495 other:7000\r\n";
constexpr char kOk[] = "+OK\r\n";
constexpr replica::Lane kTestLane = 2;

// Runs a step of the test as an item of the log.
class Steps final : public replica::Feature {
 public:
  static constexpr replica::ItemKind kItem{100};
  static inline std::function<void(engine::Txn&, sharding::MoveSource&)> next;

  std::vector<replica::ItemType> ItemTypes() const override { return {{kItem}}; }
  void Apply(const replica::Item& /*item*/, bool /*own*/, std::string* /*reply*/) override {
    sharding::MoveSource source(txn(), host().features);
    next(txn(), source);
  }
};

class LastReply final : public replica::LaneSink {
 public:
  void Deliver(replica::BatchReply answer) override { reply = std::move(answer); }
  void Deliver(replica::ReadPermission /*permission*/) override {}
  replica::BatchReply reply;
};

class SlotRouterTest : public LoopTest {
 protected:
  static void SetUpTestSuite() {
    replica::SetExtraFeatures([](replica::FeatureSet* features) { features->Add<Steps>(); });
  }
  static void TearDownTestSuite() { replica::SetExtraFeatures(nullptr); }

  SlotRouterTest() : LoopTest(0) {
    replica_.has_presence = true;
    replica_.at_once = false;
    for (replica::Lane lane = 0; lane < kTestLane; ++lane) {
      loops_.push_back(std::make_unique<Loop>(&server_, &replica_, lane));
    }
    replica_.SetLane(kTestLane, &last_);
    EXPECT_EQ(Configure("cluster-strict", "yes"), kOk);
    Step([](engine::Txn& txn, sharding::MoveSource& /*source*/) {
      shards::ShardMap map;
      map.shards.resize(2);
      map.shards[1].id = 1;
      map.shards[1].topology = {1, 1, 5, {{5, std::string(40, 'f'), "other", 7000, false, 7001}}};
      WriteShardMap(txn, map);
    });
  }

  // These overtake the batches that wait.
  std::string Commit(std::string item) {
    replica_.at_once = true;
    replica_.Submit(kTestLane, /*ticket=*/0, std::move(item), 1);
    replica_.at_once = false;
    return last_.reply.bytes;
  }
  std::string Commit(replica::ItemKind kind, const test::Words& words) {
    replica::BatchBuilder batch;
    batch.Add(kind, /*protocol=*/2, /*db=*/0, words);
    return Commit(batch.Take());
  }
  std::string Configure(const std::string& name, const std::string& value) {
    return Commit(SettingsBatch(replica::SettingsAction::kSet, raft::kNoNode, {{name, value}}));
  }
  void Step(decltype(Steps::next) step) {
    Steps::next = std::move(step);
    Commit(Steps::kItem, {"step"});
  }

  void Freeze() {
    Step([this](engine::Txn& txn, sharding::MoveSource& source) {
      const std::string slots = SlotSet(kSlot, kSlot).Encode();
      ASSERT_TRUE(source.Begin(shards::EncodeFields(1, slots, 0, 0), /*own=*/false).ok());
      move_id_ = shards::ReadOutgoing(txn)->id;
      ASSERT_TRUE(source.Freeze(shards::EncodeFields(move_id_)).ok());
    });
  }
  void Abort() {
    Step([this](engine::Txn& /*txn*/, sharding::MoveSource& source) {
      source.AbortCurrent("a test");
      ASSERT_TRUE(source.Forget(shards::EncodeFields(move_id_)).ok());
    });
  }
  void Release() {
    Step([this](engine::Txn& txn, sharding::MoveSource& source) {
      const std::string prepared = shards::Prepared{txn.now_ms(), {}}.Encode();
      ASSERT_TRUE(source.Release(shards::EncodeFields(move_id_, prepared)).ok());
      ASSERT_TRUE(source.Forget(shards::EncodeFields(move_id_)).ok());
    });
  }
  // No job drops the keys here, so the slot comes back with them unchanged.
  void SetState(SlotState state) {
    Step([state](engine::Txn& txn, sharding::MoveSource& /*source*/) {
      shards::SetSlotStates(txn, SlotSet(kSlot, kSlot), state);
    });
  }

  void Settle() {
    for (int turn = 0; turn < 8; ++turn) {
      EndOfTurn();
      replica_.ApplyAll();
    }
  }
  // Each line is a batch of its own, which is not applied yet.
  void Submit(Client& client, std::initializer_list<std::string_view> lines) {
    for (const std::string_view line : lines) {
      EXPECT_TRUE(client.Send(line)) << line;
      clock_.Advance(10);  // beyond any wait for group commit
      EndOfTurn();
      clock_.Advance(10);
      EndOfTurn();
    }
  }
  std::string Answers(Client& client) {
    for (int i = 0; i < 2; ++i) {
      clock_.Advance(10);
      Settle();
    }
    return client.Received();
  }
  std::string Ask(Client& client, std::string_view line) {
    Submit(client, {line});
    return Answers(client);
  }
  size_t Fences() {
    const auto view = replica_.NewView();
    const auto it = view->NewIterator(engine::Family::kSystem, "+fence:", "+fence;");
    size_t fences = 0;
    for (it->Seek("+fence:"); it->Valid(); it->Next()) ++fences;
    return fences;
  }

  LastReply last_;
  uint64_t move_id_ = 0;
};

TEST_F(SlotRouterTest, AnAbortInTheMiddleOfAPipelineKeepsItsOrder) {
  Client client = NewClient();
  Submit(client, {"APPEND {a} 1", "APPEND {a} 2", "GET {a}", "APPEND {a} 3", "APPEND {b} 4"});
  ASSERT_EQ(replica_.submitted(), 5U);
  replica_.Apply();
  Freeze();
  replica_.Apply();
  Abort();
  EXPECT_EQ(Fences(), 1U);
  EXPECT_FALSE(client.Send("APPEND {a} 5"));
  EXPECT_EQ(Answers(client), ":1\r\n:2\r\n$2\r\n12\r\n:3\r\n:1\r\n");
  EXPECT_EQ(Ask(client, "GET {a}"), "$3\r\n123\r\n");
  EXPECT_EQ(Fences(), 0U);
}

TEST_F(SlotRouterTest, AFreezeHoldsOnlyTheClientsThatWriteItsSlots) {
  Client held = NewClient(), other = NewClient(), late = NewClient();
  Submit(held, {"INCR {a}", "INCR {b}"});
  Submit(other, {"INCR {b}"});
  Freeze();
  EXPECT_EQ(Answers(other), ":1\r\n");
  EXPECT_EQ(Ask(other, "EXISTS {a}"), ":0\r\n");
  EXPECT_EQ(held.Received(), "");
  EXPECT_FALSE(late.Send("INCR {a}"));
  Release();
  EXPECT_EQ(Answers(held), std::string(kMoved) + ":2\r\n");
  EXPECT_EQ(Ask(late, "INCR {a}"), kMoved);
}

TEST_F(SlotRouterTest, ALostBatchDoesNotLeaveTheLoopFenced) {
  Client client = NewClient();
  Submit(client, {"INCR {a}"});
  Freeze();
  replica_.Apply();
  Abort();
  EndOfTurn();
  replica_.Refuse(0, replica::BatchOutcome::kUnknown);
  EXPECT_TRUE(client.Received().starts_with("-UNKNOWNOUTCOME"));
  Submit(client, {"INCR {a}"});
  replica_.Apply();
  EXPECT_EQ(client.Received(), ":1\r\n");
}

TEST_F(SlotRouterTest, HeldWritesOfAClientThatHasLeftStillRun) {
  Client client = NewClient(), reader = NewClient();
  Submit(client, {"APPEND {a} 1", "APPEND {a} 2"});
  Freeze();
  Settle();
  client.Close();
  Abort();
  Settle();
  EXPECT_EQ(Ask(reader, "GET {a}"), "$2\r\n12\r\n");
}

TEST_F(SlotRouterTest, HeldCommandsTimeOutWithoutEffect) {
  Client in_log = NewClient(), outside = NewClient();
  Submit(in_log, {"INCR {a}"});
  SetState(SlotState::kPrepared);
  Settle();
  EXPECT_FALSE(outside.Send("GET {a}"));
  clock_.Advance(server_.settings()->request_timeout_ms);
  EXPECT_TRUE(Answers(in_log).starts_with("-CLUSTERDOWN"));
  EXPECT_TRUE(Ask(outside, "GET {a}").starts_with("-CLUSTERDOWN"));
  // The rest of its pipeline does not wait again, but a later move makes it wait.
  EXPECT_TRUE(Ask(outside, "INCR {a}").starts_with("-CLUSTERDOWN"));
  SetState(SlotState::kOwned);
  EXPECT_EQ(Ask(outside, "EXISTS {a}"), ":0\r\n");
  SetState(SlotState::kPrepared);
  EXPECT_FALSE(outside.Send("GET {a}"));
}

TEST_F(SlotRouterTest, ABatchWithoutARoundGetsAnErrorAndRaisesNoFence) {
  Freeze();
  EXPECT_TRUE(Commit(replica::ItemKind::kWrite, {"INCR", "{a}"}).starts_with("-CLUSTERDOWN"));
  EXPECT_EQ(Fences(), 0U);
}

TEST_F(SlotRouterTest, ARedirectIsNotStoredUnderOnce) {
  Client client = NewClient();
  Submit(client, {"ONCE t INCR {a}"});
  SetState(SlotState::kElsewhere);
  EXPECT_TRUE(Answers(client).starts_with("-"));
  EXPECT_EQ(Ask(client, "ONCE {b} PUBLISH c m"), ":0\r\n");
  EXPECT_TRUE(Ask(client, "ONCE {a} PUBLISH c m").starts_with("-"));
  SetState(SlotState::kOwned);
  EXPECT_EQ(Ask(client, "ONCE t INCR {a}"), ":1\r\n");
}

TEST_F(SlotRouterTest, AScriptThatReachesAnUndeclaredFrozenKeyIsHeld) {
  const test::Words script = {
      "EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', '{a}')", "1", "{b}"};
  Client client = NewClient(), reader = NewClient();
  ASSERT_TRUE(client.Send(script));
  Freeze();
  EXPECT_EQ(Answers(client), "");
  EXPECT_EQ(Ask(reader, "EXISTS {b}"), ":0\r\n");
  Abort();
  EXPECT_EQ(Answers(client), ":1\r\n");
  Freeze();
  Release();
  for (const char* name : {"EVAL", "EVAL_RO"}) {
    ASSERT_TRUE(client.Send(test::Words{name, "return redis.call('GET', '{a}')", "0"}));
    EXPECT_TRUE(Answers(client).starts_with("-ERR Script attempted to access a non local key"));
  }
}

TEST_F(SlotRouterTest, NothingFlushesAPreparedCopy) {
  Client client = NewClient(), scripted = NewClient();
  EXPECT_EQ(Ask(client, "SET {b} 1"), kOk);
  Submit(client, {"FLUSHALL"});
  SetState(SlotState::kPrepared);
  EXPECT_EQ(Answers(client), "");
  ASSERT_TRUE(scripted.Send(test::Words{"EVAL", "return redis.call('FLUSHALL')", "0"}));
  EXPECT_TRUE(Answers(scripted).starts_with("-ERR a script cannot run 'flushall'"));
  EXPECT_EQ(Ask(scripted, "EXISTS {b}"), ":1\r\n");
  SetState(SlotState::kOwned);
  EXPECT_EQ(Answers(client), kOk);
}

TEST_F(SlotRouterTest, AReadChecksTheViewThatItUses) {
  Client client = NewClient(), exec = NewClient();
  replica_.may_read_now = false;
  Submit(client, {"GET {a}", "EXISTS {b}"});
  Submit(exec, {"MULTI", "GET {a}", "EXEC"});
  Freeze();
  Release();
  while (replica_.asked() > 0) replica_.Permit(true);
  EXPECT_EQ(client.Received(), std::string(kMoved) + ":0\r\n");
  EXPECT_EQ(exec.Received(), std::string("+OK\r\n+QUEUED\r\n") + kMoved);
}

TEST_F(SlotRouterTest, ANodeCatchesUpOnceBeforeItRedirects) {
  Client first = NewClient(), second = NewClient();
  Freeze();
  Release();
  replica_.may_read_now = false;
  EXPECT_FALSE(first.Send("INCR {a}"));
  EXPECT_FALSE(second.Send("INCR {a}"));
  EndOfTurn();
  ASSERT_EQ(replica_.asked(), 1U);
  SetState(SlotState::kOwned);
  replica_.Permit(true);
  EXPECT_EQ(Ask(first, "INCR {a}"), ":1\r\n");
}

TEST_F(SlotRouterTest, WithoutAQuorumANodeRedirectsFromWhatItKnows) {
  Client client = NewClient();
  client.session()->identity.by_tls = true;
  Freeze();
  Release();
  replica_.may_read_now = false;
  EXPECT_FALSE(client.Send("GET {a}"));
  EndOfTurn();
  clock_.Advance(kCatchUpPatienceNs / 1'000'000);
  EndOfTurn();
  EXPECT_EQ(Ask(client, "GET {a}"), "-MOVED 15495 other:7001\r\n");
  EXPECT_EQ(Ask(client, "SET {a} 1"), "-MOVED 15495 other:7001\r\n");
}

TEST_F(SlotRouterTest, ARestoredShardNamesTheRemedy) {
  Client client = NewClient();
  SetState(SlotState::kUnverified);
  EXPECT_NE(Ask(client, "GET {a}").find("metaStore shard attach"), std::string::npos);
}

TEST_F(SlotRouterTest, AWatchFailsIfItsSlotHasBeenAway) {
  Client present = NewClient(), missing = NewClient(), early = NewClient(), other = NewClient();
  Ask(present, "SET {a}1 v");
  Submit(present, {"WATCH {a}1", "MULTI", "INCR {a}"});
  Submit(missing, {"WATCH {a}2", "MULTI", "INCR {a}"});
  Submit(early, {"WATCH {a}1", "MULTI", "INCR {a}"});
  Submit(other, {"WATCH {b}", "MULTI", "INCR {b}"});
  Freeze();
  Release();
  EXPECT_TRUE(Ask(early, "EXEC").ends_with(kMoved));
  SetState(SlotState::kOwned);
  EXPECT_TRUE(Ask(present, "EXEC").ends_with("*-1\r\n"));
  EXPECT_TRUE(Ask(missing, "EXEC").ends_with("*-1\r\n"));
  EXPECT_TRUE(Ask(other, "EXEC").ends_with("*1\r\n:1\r\n"));
  Submit(early, {"WATCH {a}1 {a}2", "MULTI", "INCR {a}"});
  EXPECT_TRUE(Ask(early, "EXEC").ends_with("*1\r\n:1\r\n"));
}

TEST_F(SlotRouterTest, BlockedClientsAreRedirectedAfterRelease) {
  Client pop = NewClient(), reader = NewClient(1), locker = NewClient(), other = NewClient();
  Ask(other, "LOCK ACQUIRE {a} first 100000");
  EXPECT_EQ(Ask(pop, "BLPOP {a}l 0"), "");
  EXPECT_EQ(Ask(reader, "XREAD BLOCK 0 STREAMS {a}s $"), "");
  EXPECT_EQ(Ask(locker, "LOCK ACQUIRE {a} second 1000 WAIT 0"), "");
  EXPECT_EQ(Ask(other, "BLPOP {b} 0"), "");
  Freeze();
  Release();
  EXPECT_EQ(Answers(pop), kMoved);
  EXPECT_EQ(Answers(reader), kMoved);
  EXPECT_EQ(Answers(locker), kMoved);
  SetState(SlotState::kOwned);
  EXPECT_EQ(Ask(pop, "RPUSH {a}l x"), ":1\r\n");
  EXPECT_EQ(Ask(pop, "LLEN {a}l"), ":1\r\n");
  EXPECT_EQ(Ask(pop, "RPUSH {b} y"), ":1\r\n");
  EXPECT_EQ(other.Received(), "*2\r\n$3\r\n{b}\r\n$1\r\ny\r\n");
}

TEST_F(SlotRouterTest, ABlockedPopIsNotServedWhileFrozen) {
  Client pop = NewClient(), reader = NewClient();
  EXPECT_EQ(Ask(pop, "BLPOP {a} 0"), "");
  // The round stays open until this node confirms that its client is still there.
  replica_.ApplyElsewhere({"RPUSH", "{a}", "x"});
  Freeze();
  EXPECT_EQ(Answers(pop), "");
  EXPECT_EQ(Ask(reader, "LLEN {a}"), ":1\r\n");
  Abort();
  EXPECT_EQ(Answers(pop), "*2\r\n$3\r\n{a}\r\n$1\r\nx\r\n");
}

TEST_F(SlotRouterTest, AHeldPopTakesNothingForAClientThatHasLeft) {
  Client pop = NewClient(), other = NewClient();
  Submit(pop, {"BLPOP {a} 0"});
  Freeze();
  Settle();
  pop.Close();
  Settle();
  Abort();
  Settle();
  Ask(other, "RPUSH {a} x");
  EXPECT_EQ(Ask(other, "LLEN {a}"), ":1\r\n");
}

TEST_F(SlotRouterTest, ReleaseEndsShardSubscriptionsAndInvalidatesTrackedKeys) {
  Client subscriber = NewClient(), cache = NewResp3Client();
  Submit(subscriber, {"SSUBSCRIBE {a}", "SSUBSCRIBE {b}"});
  Submit(cache, {"CLIENT TRACKING ON", "GET {a}"});
  Freeze();
  Answers(subscriber);
  Answers(cache);
  Release();
  EXPECT_EQ(Answers(subscriber), "*3\r\n$12\r\nsunsubscribe\r\n$3\r\n{a}\r\n:1\r\n");
  EXPECT_EQ(Answers(cache), ">2\r\n$10\r\ninvalidate\r\n_\r\n");
  EXPECT_EQ(Ask(subscriber, "SSUBSCRIBE {a}"), kMoved);
  EXPECT_EQ(Ask(cache, "SPUBLISH {a} m"), kMoved);
}

TEST_F(SlotRouterTest, TheChangeStreamBelongsToEveryShard) {
  Client client = NewClient();
  ASSERT_EQ(Configure("change-stream", "{a}changes"), kOk);
  SetState(SlotState::kElsewhere);
  Ask(client, "SET {b} 1");
  EXPECT_EQ(Ask(client, "XLEN {a}changes"), ":1\r\n");
  EXPECT_EQ(Ask(client, "XGROUP CREATE {a}changes g 0"), kOk);
  EXPECT_TRUE(Ask(client, "COPY {a}changes {b}2").starts_with("-CROSSSLOT"));
  // A lock of the same name does not, or each shard would grant it.
  for (const char* line : {"LOCK ACQUIRE {a}changes me 1000", "LOCK INFO {a}changes",
                           "IFLOCK {a}changes 1 XACK {a}changes g 0-1"}) {
    EXPECT_EQ(Ask(client, line), Ask(client, "GET {a}")) << line;
  }
}

TEST_F(SlotRouterTest, StrictCannotBeTurnedOffWithASecondShard) {
  EXPECT_TRUE(Configure("cluster-strict", "no").starts_with("-ERR cluster-strict cannot"));
}

// Routing reads the keys of most commands from their first key, last key and step.
void ExpectSlotOfDeclaredKeys(const commands::CommandSpec& spec) {
  for (const commands::CommandSpec& sub : spec.subcommands) ExpectSlotOfDeclaredKeys(sub);
  if ((spec.flags & (commands::kMovableKeys | commands::kPubsub)) != 0) return;
  if (spec.Has(commands::Trait::kNamesSlot)) return;
  for (const commands::KeySpec& keys : commands::KeySpecsOf(spec)) {
    EXPECT_TRUE(keys.search == commands::KeySearch::kIndex && !keys.counted) << spec.name;
  }
  std::vector<std::string_view> args(spec.arity > 0 ? spec.arity : 6 - spec.arity, "{a}");
  for (std::string_view& arg : args) {
    arg = "{b}";
    int slot = commands::kNoSlot;
    for (const commands::KeyUse& key : commands::FindKeys(spec, args)) {
      slot = commands::JoinSlots(slot, KeySlot(args[key.position]));
    }
    EXPECT_EQ(commands::SlotOfKeys(spec, args, {}), slot) << spec.name;
    arg = "{a}";
  }
}

TEST(CommandSlotTest, EveryCommandIsRoutedByTheKeysThatItDeclares) {
  for (const auto& command : CommandTable::All().commands()) {
    ExpectSlotOfDeclaredKeys(*command->spec);
  }
}

}  // namespace
}  // namespace metastore::server
