// What the entries of the log compute must not change with the program. Else nodes of two builds
// would come to two states, and a node that was upgraded would compute the end of its log otherwise
// than the others did.
#include <gtest/gtest.h>

#include <cstdio>
#include <cstdlib>
#include <deque>
#include <fstream>
#include <memory>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "commands/core/command_table.h"
#include "engine/engine.h"
#include "machine/proposal.h"
#include "machine/state_machine.h"
#include "resp/parser.h"
#include "tests/server/released_version.h"
#include "tests/support/backlog.h"
#include "tests/support/scratch.h"
#include "types/core/keyspace.h"

namespace metastore::server {
namespace {

using replica::ItemKind;

constexpr char kLog[] = "tests/server/known_log.txt";
constexpr int kCommandsPerDatabase = 50;
constexpr int kDatabases = 4;
constexpr int64_t kBeganMs = 1'700'000'000'000;

// The release of versions 2 and 3 also counted the hits of a cache outside scripts, where no limit
// applies. This is the part of the work in its digest of that number which comes from them.
uint64_t CachedSearchWork(uint8_t version, int digest) {
  if (version > 3 || digest < 7) return 0;
  if (digest < 30) return digest < 15 ? 5940 : 6380;
  return version == 2 ? 343'640 : 343'200;
}

// Applies one command after the other, each in an entry of its own.
class Machine {
 public:
  explicit Machine(uint8_t version) : version_(version) {}
  bool is_released() const { return version_ <= kNewestReleased; }
  // False: it may not stand in the log, as it has too few arguments, say.
  bool Write(const std::vector<std::string_view>& args) {
    const int db = static_cast<int>(index_) / kCommandsPerDatabase % kDatabases;
    replica::Item item;
    item.args = args;
    if (!replica::CheckItem(item, FindCommandSpec).ok()) return false;
    Apply(ItemKind::kWrite, db, args);
    return true;
  }
  // What nodes propose by themselves.
  void Clean() {
    std::vector<std::string> words;
    for (const types::ExpiredKey& key :
         types::CollectExpired(*engine_->NewView(now_ms()), now_ms(), 100)) {
      words.push_back(key.meta_key);
      words.push_back(std::to_string(key.deadline_ms));
    }
    if (!words.empty()) Apply(ItemKind::kExpire, 0, {words.begin(), words.end()});
    Apply(ItemKind::kReclaim, 0, {});
  }
  // Of the work, too: by that scripts are ended, so it is the same on every replica.
  std::string Digest() {
    engine::EffectDigest digest = engine_->txn().digest();
    digest.Entry(work_ + CachedSearchWork(version_, digests_++));
    char text[17];
    std::snprintf(text, sizeof text, "%016llx", static_cast<unsigned long long>(digest.value()));
    return text;
  }

 private:
  int64_t now_ms() const { return kBeganMs + static_cast<int64_t>(index_) * 10; }

  void Apply(ItemKind kind, int db, const std::vector<std::string_view>& args) {
    ++index_;
    std::string data;
    replica::BeginEntry(now_ms(), /*seed=*/index_, &data, {}, version_);
    replica::BatchBuilder batch;
    batch.Add(kind, 2, db, args);
    data += replica::EncodeBatch({.node = 2, .incarnation = 1, .seq = index_, .count = 1},
                                 batch.Take());
    const uint64_t before = engine_->txn().work();
    machine_.Apply(
        {1, index_, raft::EntryType::kNormal, std::make_shared<const std::string>(std::move(data))},
        &replies_);
    work_ += engine_->txn().work() - before;
    machine_.Commit();
  }

  const uint8_t version_;
  const engine::ScratchDirectory directory_;
  const std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = directory_.path()}));
  replica::StateMachine machine_{engine_.get(), 1, 1, FindCommandSpec};
  std::vector<replica::LaneReply> replies_;  // to nobody: another node took the commands
  uint64_t index_ = 0;
  uint64_t work_ = 0;  // of scripts
  int digests_ = 0;
};

// The log is a text: inline commands, and between them what they must come to, as `= digest …`, one
// for each version. NEW_DIGESTS=1 writes those of the unreleased version, and fills in a bare `=`.
TEST(KnownLogTest, EachVersionComputesWhatItAlwaysDid) {
  std::stringstream text;
  text << std::ifstream(kLog, std::ios::binary).rdbuf();
  ASSERT_FALSE(text.str().empty()) << kLog;
  std::string renewed;
  std::deque<Machine> machines;
  for (int v = engine::kOldestMachineVersion; v <= engine::kMachineVersion; ++v) {
    if (!engine::IsUnreleasedVersion(v)) machines.emplace_back(static_cast<uint8_t>(v));
  }
  int number = 0, commands = 0, before = 1;
  for (std::string line; std::getline(text, line); renewed += line + "\n") {
    ++number;
    if (line.starts_with('#')) continue;
    if (line.starts_with('=')) {
      std::string now = "=";
      size_t released_size = 0;
      for (Machine& machine : machines) {
        machine.Clean();
        now += " " + machine.Digest();
        if (machine.is_released()) released_size = now.size();
      }
      size_t compared = std::string::npos;
      if (std::getenv("NEW_DIGESTS") != nullptr) compared = line == "=" ? 0 : released_size;
      ASSERT_EQ(now.substr(0, compared), line.substr(0, compared))
          << kLog << ", lines " << before << " to " << number
          << ": the state machine computes other bytes than it did: see "
             "engine/core/machine_version.h, and record an unreleased version with NEW_DIGESTS=1";
      line = now;
      before = number;
      continue;
    }
    const std::string command = line + "\n";
    resp::Parser parser;
    size_t consumed = 0;
    std::vector<std::string_view> args;
    ASSERT_EQ(parser.Next(command, &consumed, &args), resp::Parser::Result::kCommand) << line;
    for (Machine& machine : machines) commands += machine.Write(args) ? 1 : 0;
  }
  EXPECT_GT(commands, 1000);
  if (std::getenv("NEW_DIGESTS") != nullptr) std::ofstream(kLog, std::ios::binary) << renewed;
}

}  // namespace
}  // namespace metastore::server
