// One node on RocksDB whose background jobs run step by step, on a clock that the test moves.
#pragma once

#include <gtest/gtest.h>
#include <rocksdb/perf_context.h>
#include <rocksdb/perf_level.h>

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "features/eviction/eviction.h"
#include "machine/settings_item.h"
#include "machine/state_machine.h"
#include "replica/jobs/all_jobs.h"
#include "replica/jobs/scheduler.h"
#include "tests/support/collection_load.h"
#include "tests/support/scratch.h"
#include "tests/support/words.h"
#include "types/core/keyspace.h"

namespace metastore::replica::jobs {

class JobNodeTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kUnit = 10;

  JobNodeTest() { machine_->feature<eviction::Eviction>().ShareWith(interest_); }

  // Applies and commits one entry, and returns its replies.
  std::string Apply(std::string body, uint32_t count) {
    const raft::Index index = machine_->applied().index + 1;
    std::string data;
    BeginEntry(now_ms_, index, &data, {}, version_);
    data += EncodeBatch({1, 1, index, 0, index, count}, std::move(body));
    std::vector<LaneReply> replies;
    machine_->Apply({1, index, raft::EntryType::kNormal, std::make_shared<std::string>(data)},
                    &replies);
    machine_->Commit();
    return replies.at(0).reply.bytes;
  }
  std::string Write(const test::Words& words, int db = 0) {
    BatchBuilder batch;
    batch.Add(ItemKind::kWrite, 2, db, words);
    return Apply(batch.Take(), 1);
  }
  // One entry with `count` commands, each made from a number that no other command gets.
  using Command = std::function<std::vector<std::string>(const std::string& number)>;
  std::string WriteMany(uint32_t count, const Command& command) {
    BatchBuilder batch;
    for (uint32_t i = 0; i < count; ++i) {
      const std::vector<std::string> words = command(std::to_string(next_number_++));
      batch.Add(ItemKind::kWrite, 2, 0, test::Words(words));
    }
    return Apply(batch.Take(), count);
  }
  std::string SetExpiring(uint32_t count, int ttl_ms) {
    return WriteMany(count, [ttl_ms](const std::string& number) {
      return std::vector<std::string>{"SET", number, "v", "PX", std::to_string(ttl_ms)};
    });
  }
  void Configure(const engine::SettingValues& values) {
    EXPECT_EQ(Apply(SettingsBatch(SettingsAction::kSet, 1, values), 1), "+OK\r\n");
  }

  // Moves the clock, runs the scheduler and completes the steps that it has started.
  void Tick(int64_t ms) {
    now_ms_ += ms;
    node_.now_ns = now_ms_ * 1'000'000;
    node_.expiry_clock_ms = now_ms_;
    node_.logged_ms = engine_->NewView(0)->now_ms();
    node_.applied = machine_->applied().index;
    scheduler_.Run(node_);
    for (auto& [job, step] : std::exchange(steps_, {})) {
      const uint32_t count = step.items.count();
      if (step.local_work) step.local_work();
      if (count > 0) Apply(step.items.Take(), count);
      scheduler_.OnStepEnded(job);
    }
  }
  void Ticks(int count, int64_t ms) {
    for (int i = 0; i < count; ++i) Tick(ms);
  }

  uint64_t BacklogOf(std::string_view job) const {
    for (const Board::Row& row : scheduler_.board().rows) {
      if (row.job == job) return row.backlog;
    }
    ADD_FAILURE() << "no job " << job;
    return 0;
  }
  bool HoldsWrites() const { return now_ms_ * 1'000'000 < scheduler_.board().hold_writes_until_ns; }
  int64_t StoredKeys(int db = 0) const {
    return types::DatabaseCounts(*engine_->NewView(0), db).keys;
  }
  // Also if it has expired.
  bool IsStored(std::string_view key, int db = 0) const {
    const std::unique_ptr<engine::View> view = engine_->NewView(0);
    std::string record;
    return view->Get(engine::Family::kMeta, types::MetaKey(view->databases().prefix.at(db), key),
                     &record);
  }
  static uint64_t TombstonesSkippedBy(const std::function<void()>& work) {
    rocksdb::SetPerfLevel(rocksdb::kEnableCount);
    rocksdb::get_perf_context()->Reset();
    work();
    return rocksdb::get_perf_context()->internal_delete_skipped_count;
  }

  engine::ScratchDirectory scratch_;
  std::unique_ptr<engine::Engine> engine_ =
      std::move(*engine::Engine::Open({.directory = scratch_.path()}));
  engine::Interest interest_;
  eviction::NodeState& eviction_ = interest_.Shared<eviction::NodeState>();
  std::unique_ptr<StateMachine> machine_ =
      std::make_unique<StateMachine>(engine_.get(), 1, 1, FindDataCommand);
  std::vector<std::pair<size_t, Step>> steps_;
  Scheduler scheduler_{
      engine_.get(),
      MakeAllJobs({.engine = engine_.get(), .interest = &interest_, .keys_per_share = kUnit}),
      [this](size_t job, Step step) { steps_.emplace_back(job, std::move(step)); }};
  Conditions node_{.may_propose = true};
  uint8_t version_ = engine::kMachineVersion;
  int64_t now_ms_ = 1'000'000;
  uint64_t next_number_ = 0;
};

}  // namespace metastore::replica::jobs
