// Replicas may abandon a script at different points, so a rollback must leave no trace: in the
// stored bytes, in the digest, or in the result of any later command of the same entry.
#include <fmt/format.h>
#include <gtest/gtest.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/memory_budget.h"
#include "base/parse.h"
#include "commands/core/command_table.h"
#include "engine/core/save_point.h"
#include "engine/engine.h"
#include "machine/presence/items.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"
#include "tests/support/scratch.h"
#include "tests/support/seed.h"

namespace metastore::replica {
namespace {

using Command = std::vector<std::string>;

constexpr int64_t kNowMs = 1'700'000'000'000;
constexpr uint64_t kBudgetBytes = 1 << 20;

// Stores ARGV[1], runs the commands that follow, and then exceeds script-memory.
constexpr std::string_view kDoomedScript = R"(
  redis.call('PUBLISH', 'channel', 'message')
  if ARGV[1] ~= '' then redis.call('SET', 'filler', ARGV[1]) end
  local at = 2
  while ARGV[at] do
    redis.pcall(unpack(ARGV, at + 1, at + ARGV[at]))
    at = at + ARGV[at] + 1
  end
  return string.rep('x', 2 ^ 24))";

// A word that ends in # gets a random digit. LONG is a value that the entry's weight remembers, and
// MANY gives a collection pages of its own.
constexpr std::string_view kWrites[] = {"SET string# LONG",
                                        "SET string# short PX 2#",
                                        "APPEND string# LONG",
                                        "SETBIT bitmap# 13107# 1",
                                        "INCR counter#",
                                        "MSET MANY",
                                        "DEL string# bitmap# list# set# hash# zset#",
                                        "RPUSH list# MANY",
                                        "LPOP list# 20#",
                                        "LINSERT list# BEFORE 7 LONG",
                                        "SADD set# MANY",
                                        "SPOP set# 3",
                                        "SRANDMEMBER set#",
                                        "SUNIONSTORE set# set# set#",
                                        "HSET hash# MANY",
                                        "HPEXPIRE hash# 3# FIELDS 1 1#",
                                        "ZADD zset# MANY",
                                        "ZPOPMIN zset# 5",
                                        "XADD stream# * field LONG",
                                        "XGROUP CREATE stream# group 0 MKSTREAM",
                                        "XREADGROUP GROUP group reader# STREAMS stream# >",
                                        "XTRIM changes MAXLEN 1#",
                                        "RPUSH awaited a",
                                        "LSET awaited 0 b",
                                        "RANDOMKEY",
                                        "COPY list# list# REPLACE",
                                        "RENAME hash# hash#",
                                        "PEXPIRE zset# 4#",
                                        "MOVE set# 1",
                                        "SWAPDB 0 1",
                                        "FLUSHDB"};

Command Expand(std::string_view pattern, Random* random) {
  Command words, command;
  CHECK(SplitWords(pattern, &words));
  for (std::string& word : words) {
    if (word.ends_with('#')) word.back() = static_cast<char>('0' + random->Uniform(2));
    if (word == "LONG") word.assign(2100 + random->Uniform(100), 'v');
    if (word != "MANY") {
      command.push_back(word);
      continue;
    }
    const int count = words[0] == "MSET" ? 140 : 300;
    for (int i = 0; i < count; ++i) command.push_back(std::to_string(i));
  }
  return command;
}

std::vector<std::string_view> ViewsOf(const Command& command) {
  return {command.begin(), command.end()};
}

bool IsWrite(const Command& command) {
  return CheckItem({.args = ViewsOf(command)}, server::FindCommandSpec).ok();
}

// A state machine on RocksDB, with the change stream on. Its own node sends the writes.
class Machine {
 public:
  Machine() {
    interest_.AddKeys(1);
    interest_.AddMessages(1);
    machine_.set_interest(&interest_);
    Apply(1, SettingsBatch(SettingsAction::kSet, 1, {{"change-stream", "changes"}}), 1);
    Run({{"SCRIPT", "LOAD", std::string(kDoomedScript)}});
  }
  ~Machine() { engine_->txn().events().set_interest(nullptr); }

  // Applies one entry and returns its replies.
  std::vector<std::string> Run(const std::vector<Command>& commands) {
    BatchBuilder batch;
    for (const Command& command : commands) {
      if (IsWrite(command)) batch.Add(ItemKind::kWrite, 2, 0, ViewsOf(command));
    }
    return Apply(&batch, 1);
  }

  // Node 2 waits for a list. Its wait is served only by a batch that vouches for it.
  void AddWait() {
    std::string id;
    PutVarint(&id, index_);
    BatchBuilder batch;
    batch.Add(ItemKind::kWait, 2, 0,
              std::vector<std::string_view>{id, "default", "BLPOP", "awaited", "0"});
    Apply(&batch, 2);
  }
  void RunVouching(const Command& command) {
    const std::string vouch = EncodeReport(PresenceOp::kVouch);
    BatchBuilder batch;
    batch.Add(ItemKind::kPresence, 2, 0, std::vector<std::string_view>{vouch});
    batch.Add(ItemKind::kWrite, 2, 0, ViewsOf(command));
    Apply(&batch, 2);
  }

  // What a later command or a client can observe, without the stored rows.
  std::string Summary() {
    engine::Txn& txn = engine_->txn();
    return fmt::format("digest {} revision {} weight {} random {} version {} events {}",
                       txn.digest().value(), txn.last_revision(), txn.weight().bytes(),
                       txn.random().Next(), txn.NewVersion(), txn.events().size());
  }
  std::map<std::pair<int, std::string>, std::string> CommitAndReadRows() {
    machine_.Commit();
    machine_.TakeEvents();
    std::map<std::pair<int, std::string>, std::string> rows;
    const std::unique_ptr<engine::View> view = engine_->NewView(kNowMs);
    for (int family = 0; family < engine::kFamilyCount; ++family) {
      const auto it = view->NewIterator(static_cast<engine::Family>(family), "", "");
      for (it->Seek(""); it->Valid(); it->Next()) {
        rows[{family, std::string(it->key())}] = it->value();
      }
    }
    return rows;
  }

 private:
  std::vector<std::string> Apply(BatchBuilder* batch, raft::NodeId node) {
    const auto count = static_cast<uint32_t>(batch->count());
    return Apply(node, batch->Take(), count);
  }
  std::vector<std::string> Apply(raft::NodeId node, std::string batch, uint32_t count) {
    if (machine_.must_commit()) machine_.Commit();
    std::string data;
    ++index_;
    BeginEntry(kNowMs + static_cast<int64_t>(index_), /*seed=*/index_, &data, {},
               engine::kMachineVersion, 0, kBudgetBytes);
    data += EncodeBatch({.node = node, .incarnation = 1, .seq = ++seqs_[node], .count = count},
                        std::move(batch));
    std::vector<LaneReply> lanes;
    machine_.Apply({1, index_, raft::EntryType::kNormal, std::make_shared<const std::string>(data)},
                   &lanes);
    std::vector<std::string> replies;
    for (const LaneReply& lane : lanes) {
      size_t begin = 0;
      for (const auto& item : lane.reply.ends) {
        replies.push_back(lane.reply.bytes.substr(begin, item.at - begin));
        begin = item.at;
      }
    }
    return replies;
  }

  const engine::ScratchDirectory directory_;
  const std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = directory_.path()}));
  engine::Interest interest_;
  StateMachine machine_{engine_.get(), 1, 1, server::FindCommandSpec};
  uint64_t index_ = 0;
  std::map<raft::NodeId, uint64_t> seqs_;
};

class RollbackTest : public testing::Test {
 protected:
  std::vector<Command> Draw(size_t count) {
    std::vector<Command> commands;
    while (commands.size() < count) {
      commands.push_back(Expand(kWrites[random_.Uniform(std::size(kWrites))], &random_));
    }
    return commands;
  }

  static Command Doomed(size_t filler_bytes, std::span<const Command> calls) {
    Command script = {"EVALSHA", types::ToHex(types::ScriptIdOf(kDoomedScript)), "0",
                      std::string(filler_bytes, 'x')};
    for (const Command& call : calls) {
      script.push_back(std::to_string(call.size()));
      script.insert(script.end(), call.begin(), call.end());
    }
    return script;
  }

  // Runs one entry on both machines: `entry`, then `script` on one and `substitute` on the other,
  // then `calls`. Returns the script's reply.
  std::string Compare(std::vector<Command> entry, const Command& script, const Command& substitute,
                      std::span<const Command> calls) {
    std::erase_if(entry, [](const Command& command) { return !IsWrite(command); });
    const size_t place = entry.size();
    entry.push_back(script);
    entry.insert(entry.end(), calls.begin(), calls.end());
    // Its error reports how much of the budget the entry has used.
    entry.push_back({"SETRANGE", "too-large", "0", std::string(kBudgetBytes / 2, 'x')});
    std::vector<std::string> replies = stopped_.Run(entry);
    entry[place] = substitute;
    std::vector<std::string> expected = untouched_.Run(entry);
    std::string reply = std::exchange(replies.at(place), expected.at(place));
    EXPECT_EQ(replies, expected);
    EXPECT_EQ(stopped_.Summary(), untouched_.Summary());
    return reply;
  }

  void ExpectEqualRows() {
    EXPECT_TRUE(stopped_.CommitAndReadRows() == untouched_.CommitAndReadRows());
  }

  Random random_{test::Seed()};
  Machine stopped_;
  Machine untouched_;
};

TEST_F(RollbackTest, AScriptLeavesNoTraceAfterAnyNumberOfCalls) {
  for (int sequence = 0; sequence < 20 && !HasFailure(); ++sequence) {
    const std::vector<Command> calls = Draw(6);
    for (size_t stop = 1; stop <= calls.size(); ++stop) {
      const std::string reply =
          Compare(Draw(2), Doomed(0, std::span(calls).first(stop)), Doomed(0, {}), calls);
      EXPECT_TRUE(reply.starts_with("-ERR the script was stopped")) << reply;
    }
    ExpectEqualRows();
  }
}

// The filler leaves ever more of the budget. Every write weighs at least kWriteBytes, so the budget
// runs out at each of a command's first writes, and then at random later ones.
TEST_F(RollbackTest, AScriptThatStopsWithinACommandIsAsIfItHadNeverStarted) {
  constexpr size_t kStops = 30;
  constexpr size_t kSmallSteps = 24;
  constexpr size_t kMaxLargeStepBytes = 5000;
  for (const std::string_view pattern : kWrites) {
    SCOPED_TRACE(pattern);
    const std::vector<Command> before = Draw(3);
    for (Machine* machine : {&stopped_, &untouched_}) machine->Run(before);
    const std::vector<Command> calls = {Expand(pattern, &random_)};
    const std::vector<Command> too_much = {
        calls[0],
        {"SET", "last", std::string(2 * (kStops - kSmallSteps) * kMaxLargeStepBytes, 'x')}};
    size_t filler_bytes = kBudgetBytes / 2;
    for (size_t stop = 1; stop <= kStops && !HasFailure(); ++stop) {
      filler_bytes -= stop <= kSmallSteps ? engine::EntryWeight::kWriteBytes
                                          : random_.Uniform(kMaxLargeStepBytes);
      const std::string reply = Compare({}, Doomed(filler_bytes, too_much), {"DEL", "absent"},
                                        std::span(calls).first(stop == kStops ? 1 : 0));
      EXPECT_TRUE(reply.starts_with("-OOM")) << reply;
    }
    ExpectEqualRows();
  }
}

TEST_F(RollbackTest, AKeyThatOnlyAStoppedScriptWroteServesNoWait) {
  for (Machine* machine : {&stopped_, &untouched_}) {
    machine->AddWait();
    machine->Run({{"RPUSH", "awaited", "job"}});
  }
  const std::vector<Command> calls = {{"LSET", "awaited", "0", "other"}};
  stopped_.RunVouching(Doomed(0, calls));
  untouched_.RunVouching(Doomed(0, {}));
  ExpectEqualRows();
}

TEST_F(RollbackTest, TrimmingTheChangeStreamInAStoppedScriptDoesNotHastenItsAppends) {
  const std::vector<Command> calls = {{"XGROUP", "CREATE", "changes", "group", "0"},
                                      {"XTRIM", "changes", "MAXLEN", "0"}};
  for (Machine* machine : {&stopped_, &untouched_}) machine->Run({{"SET", "first", "v"}});
  const std::vector<Command> later = {{"SET", "second", "v"}, {"SET", "third", "v"}};
  Compare({}, Doomed(0, calls), Doomed(0, {}), later);
  ExpectEqualRows();
}

class VersionsTest : public testing::Test {
 protected:
  static constexpr uint64_t kPerEntry = uint64_t{1} << engine::kVersionCounterBits;

  engine::Txn& Open() {
    engine_.reset();
    engine_ = std::move(*engine::Engine::Open({.directory = directory_.path()}));
    engine_->txn().set_machine_version(engine::kCoordination);
    return engine_->txn();
  }

  const engine::ScratchDirectory directory_;
  std::unique_ptr<engine::Engine> engine_;
};

TEST_F(VersionsTest, AnOldEntryThatUsesUpItsVersionsBorrowsFromTheNextEvenAcrossARestart) {
  engine::Txn& txn = Open();
  txn.BeginEntry(5, kNowMs, 1);
  {
    const engine::SavePoint rolled_back(&txn);
    for (uint64_t i = 0; i <= kPerEntry; ++i) txn.NewVersion();
  }
  EXPECT_EQ(txn.NewVersion(), 6 * kPerEntry + 1);
  ASSERT_TRUE(engine_->Commit());
  ASSERT_TRUE(engine_->Flush().ok());

  engine::Txn& reopened = Open();
  reopened.BeginEntry(6, kNowMs, 1);
  EXPECT_EQ(reopened.NewVersion(), 7 * kPerEntry);
  reopened.BeginEntry(8, kNowMs, 1);
  EXPECT_EQ(reopened.NewVersion(), 8 * kPerEntry);
}

TEST_F(VersionsTest, ARollbackReturnsVersionsOnlyFromStateMachine10) {
  engine::Txn& txn = Open();
  for (const uint8_t version : {engine::kCoordination, engine::kBoundedWork}) {
    txn.set_machine_version(version);
    txn.BeginEntry(version, kNowMs, 1);
    txn.SetSavePoint();
    const uint64_t dropped = txn.NewVersion();
    txn.RollbackToSavePoint();
    EXPECT_EQ(txn.NewVersion() == dropped, version == engine::kBoundedWork);
  }
}

}  // namespace
}  // namespace metastore::replica
