// Runs the commands of the known log, which cover all data types, with the change stream on.
#include <gtest/gtest.h>

#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/parse.h"
#include "commands/core/command_table.h"
#include "engine/engine.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"
#include "tests/support/change_audit.h"
#include "tests/support/scratch.h"
#include "types/core/revision.h"

namespace metastore::replica {
namespace {

class ChangeStreamTest : public testing::Test {
 protected:
  void Apply(const std::string& batch, uint32_t count) {
    std::string data;
    BeginEntry(kNowMs, /*seed=*/++index_, &data);
    data += EncodeBatch({.node = 2, .incarnation = 1, .seq = index_, .count = count}, batch);
    std::vector<LaneReply> replies;
    machine_.Apply({1, index_, raft::EntryType::kNormal, std::make_shared<const std::string>(data)},
                   &replies);
    machine_.Commit();
  }

  // The audit compares revisions, so it cannot see a write that keeps the key's revision.
  void ExpectOneValuePerRevision(const engine::View& view, std::string_view key) {
    const std::optional<types::Record> record = types::Find(view, 0, key);
    if (!record) return;
    std::vector<std::string_view> args = {"DUMP", key};
    if (record->header().type == types::Type::kStream) args = {"XRANGE", key, "-", "+"};
    std::string value;
    resp::Writer reply(&value, 2);
    commands::ReadContext context(view, 0, /*seed=*/0);
    ASSERT_TRUE(server::FindCommandSpec(args[0])->handler.read(context, args, reply).ok());
    EXPECT_TRUE(values_.emplace(record->header().version, value).first->second == value) << key;
  }

  static constexpr int64_t kNowMs = 1'700'000'000'000;
  const engine::ScratchDirectory directory_;
  const std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = directory_.path()}));
  StateMachine machine_{engine_.get(), 1, 1, server::FindCommandSpec};
  uint64_t index_ = 0;
  std::map<uint64_t, std::string> values_;
};

TEST_F(ChangeStreamTest, NoCommandChangesAKeyWithoutAnEntry) {
  Apply(SettingsBatch(SettingsAction::kSet, 2,
                      {{"change-stream", "changes"}, {"change-stream-values", "yes"}}),
        1);
  testing_support::ChangeAudit audit;
  std::ifstream log("tests/server/known_log.txt", std::ios::binary);
  for (std::string line; std::getline(log, line);) {
    std::vector<std::string> words;
    if (!SplitWords(line, &words) || words.empty()) continue;
    Item item;
    item.args.assign(words.begin(), words.end());
    if (!CheckItem(item, server::FindCommandSpec).ok()) continue;
    SCOPED_TRACE(line.substr(0, 100));
    BatchBuilder batch;
    batch.Add(ItemKind::kWrite, 2, 0, item.args);
    Apply(batch.Take(), 1);
    const std::unique_ptr<engine::View> view = engine_->NewView(kNowMs);
    ASSERT_EQ(audit.Check(*view), "");
    for (size_t i = 1; i < words.size() && i < 6; ++i) ExpectOneValuePerRevision(*view, words[i]);
  }
  EXPECT_GT(audit.changes(), 1000u);
}

TEST_F(ChangeStreamTest, TheStreamKeepsTheNewestEntriesThatFitInItsBytes) {
  const auto limit_to = [&](uint64_t bytes) {
    Apply(SettingsBatch(SettingsAction::kSet, 2,
                        {{"change-stream", "changes"},
                         {"change-stream-values", "yes"},
                         {"change-stream-max-bytes", std::to_string(bytes)}}),
          1);
  };
  const auto stream_bytes = [&] {
    return types::Peek(*engine_->NewView(kNowMs), 0, "changes")->header().tree_bytes;
  };
  constexpr uint64_t kLargestEntryBytes = 1200;
  limit_to(256 << 10);
  for (size_t round = 0; round < 40; ++round) {
    BatchBuilder batch;
    for (size_t i = 0; i < 50; ++i) {
      const std::string value((round * 50 + i) * 37 % 1000, 'v');
      batch.Add(ItemKind::kWrite, 2, 0, std::vector<std::string_view>{"SET", "k", value});
    }
    Apply(batch.Take(), 50);
    ASSERT_LE(stream_bytes(), 256U << 10);
    ASSERT_TRUE(round < 15 || stream_bytes() > (256 << 10) - kLargestEntryBytes);
  }
  limit_to(64 << 10);
  EXPECT_LE(stream_bytes(), 64U << 10);
  EXPECT_GT(stream_bytes(), (64 << 10) - kLargestEntryBytes);
  const std::unique_ptr<engine::View> view = engine_->NewView(kNowMs);
  EXPECT_EQ(changes::FindStream(*view)->LastEntry().seq, 2000U);
}

}  // namespace
}  // namespace metastore::replica
