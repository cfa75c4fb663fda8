#include "replica/roles/worker.h"

#include <gtest/gtest.h>

#include <atomic>
#include <future>

#include "engine/core/system_keys.h"
#include "tests/support/fake_clock.h"
#include "tests/support/memory_engine.h"

namespace metastore::replica {
namespace {

class WorkerTest : public ::testing::Test {
 protected:
  WorkerOptions Options() {
    return {.directory = ".",
            .disk_reserve_bytes = 0,
            .log_flush_bytes = 100,
            .log_bytes_written = [this] { return logged_.load(); },
            .post_back = [](std::function<void()> done) { done(); },
            .on_flushed = [this](raft::Position flushed) { flushed_.set_value(flushed); }};
  }
  // Does `work` in the worker's thread, which then finds that maintenance is due.
  void Turn(Worker* worker, const std::function<void()>& work) {
    auto done = std::make_shared<std::promise<void>>();
    worker->Post([this, work, done] {
      work();
      clock_.Advance(kMaintenanceIntervalNs / 1'000'000);
      done->set_value();
    });
    done->get_future().wait();
  }

  test::FakeClock clock_;
  testing_support::MemoryEngine engine_;
  std::atomic<uint64_t> logged_ = 0;
  std::promise<raft::Position> flushed_;
};

TEST_F(WorkerTest, FlushesWhenTheLogHasGrownAndSaysWhatIsDurable) {
  engine_.txn().Put(engine::Family::kSystem, engine::kAppliedKey, engine::EncodeApplied({7, 2, 0}));
  engine_.Commit();
  Worker worker(Options(), &engine_, &clock_);
  worker.Start();
  logged_ = 100;
  Turn(&worker, [] {});
  Turn(&worker, [&] {
    EXPECT_EQ(engine_.ReadFlushed(engine::kAppliedKey), std::nullopt);
    logged_ = 101;
  });
  EXPECT_EQ(flushed_.get_future().get(), (raft::Position{2, 7}));
  worker.Stop();
}

TEST_F(WorkerTest, FlushesAlsoByWorkByAgeAndUnderDiskPressure) {
  struct Case {
    int64_t busy_ns;
    int64_t age_ns;
    uint64_t reserve_bytes;
    bool flushes;
  };
  raft::Index index = 0;
  for (const Case c :
       {Case{kMaxReplayNs - 1, kMaxUnflushedNs / 2, 0, false}, Case{kMaxReplayNs, 0, 0, true},
        Case{0, kMaxUnflushedNs, 0, true}, Case{0, kMaxUnflushedWhenFullNs, UINT64_MAX, true}}) {
    const std::string applied = engine::EncodeApplied({++index, 2, 0});
    engine_.txn().Put(engine::Family::kSystem, engine::kAppliedKey, applied);
    engine_.Commit();
    WorkerOptions options = Options();
    options.on_flushed = [](raft::Position) {};
    options.disk_reserve_bytes = c.reserve_bytes;
    options.applied_index = [index] { return index; };
    options.apply_busy_ns = [c] { return c.busy_ns; };
    Worker worker(options, &engine_, &clock_);
    worker.Post([&] { clock_.Advance(c.age_ns / 1'000'000); });
    worker.Start();
    Turn(&worker, [] {});
    Turn(&worker, [] {});
    worker.Stop();
    EXPECT_EQ(engine_.ReadFlushed(engine::kAppliedKey) == applied, c.flushes) << index;
  }
}

TEST(FlushFailureTest, OnlyAFullDiskIsSurvived) {
  EXPECT_FALSE(SurviveIfFull({Code::kNoSpace, "full"}));
  EXPECT_DEATH(SurviveIfFull(Status::IoError("cannot flush")), "cannot flush");
}

TEST_F(WorkerTest, HasLookedAtTheDiskWhenItStarts) {
  for (uint64_t reserve : {uint64_t{0}, UINT64_MAX}) {
    WorkerOptions options = Options();
    options.disk_reserve_bytes = reserve;
    Worker worker(options, &engine_, &clock_);
    worker.Start();
    EXPECT_EQ(worker.disk_nearly_full(), reserve != 0);
    worker.Stop();
  }
}

}  // namespace
}  // namespace metastore::replica
