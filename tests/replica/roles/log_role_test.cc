#include "replica/roles/log_role.h"

#include <gtest/gtest.h>

#include <atomic>
#include <cerrno>
#include <filesystem>
#include <memory>
#include <string>
#include <thread>
#include <utility>

#include "tests/replica/failing_disk.h"
#include "tests/support/scratch.h"

namespace metastore::replica {
namespace {

class LogRoleTest : public testing::Test {
 protected:
  void SetUp() override {
    SetFull(false);
    role_.Start();
  }
  void TearDown() override { role_.Stop(); }

  // The role asks for the free space of a link, and /proc has none.
  void SetFull(bool full) {
    std::filesystem::create_symlink(full ? "/proc" : scratch_.path(), scratch_ / "next");
    std::filesystem::rename(scratch_ / "next", scratch_ / "disk");
  }
  void Write(raft::Index index) {
    engine::LogWrite write;
    write.entries = {{1, index, raft::EntryType::kNormal, std::make_shared<std::string>("entry")}};
    role_.Write(index, std::move(write));
    role_.Call();
  }
  template <class Condition>
  static void Await(const Condition& condition) {
    while (!condition()) std::this_thread::yield();
  }

  const engine::ScratchDirectory scratch_;
  const raft::Membership members_ = {{1}, {}, {}, {}};
  const std::unique_ptr<engine::LogStore> log_ =
      std::move(*engine::LogStore::Open({.directory = scratch_.path()}));
  std::atomic<uint64_t> persisted_ = 0;
  std::atomic<raft::Index> compacted_ = 0;
  LatencyEvents events_;
  LogRole role_{{.directory = scratch_ / "disk",
                 .on_persisted = [this](uint64_t number) { persisted_ = number; },
                 .on_compacted = [this](raft::Index upto) { compacted_ = upto; },
                 .after_turn = [] {},
                 .latency_events = &events_},
                log_.get(),
                SystemClock()};
};

TEST_F(LogRoleTest, ACompactionPassesWritesThatWaitForSpaceUnlessItCoversThem) {
  Write(1);
  Await([&] { return persisted_ == 1; });
  SetFull(true);
  // The role may use its last measurement for a moment.
  raft::Index last = 1;
  while (!role_.waits_for_room()) {
    Write(++last);
    Await([&] { return persisted_ == last || role_.waits_for_room(); });
  }

  role_.Compact({1, 1}, members_);
  role_.Compact({1, last}, members_);
  Await([&] { return compacted_ > 0; });
  EXPECT_EQ(log_->start().index, 1u);
  EXPECT_EQ(persisted_, last - 1);

  SetFull(false);
  Await([&] { return compacted_ == last; });
  EXPECT_EQ(persisted_, last);
}

TEST_F(LogRoleTest, AWriteThatFindsTheDiskFullIsRepeated) {
  if (!test::kCanFailDisk) GTEST_SKIP() << "this build cannot fail the disk";
  test::ArmDisk({.directory = scratch_.path(), .nth = 1, .error = ENOSPC});
  Write(1);
  Await([&] { return persisted_ == 1; });
  EXPECT_NE(test::FailedOperation().find("write"), std::string::npos);
  test::ArmDisk({});
  EXPECT_EQ(log_->Read(1, 2, SIZE_MAX)->front().Data(), "entry");
}

}  // namespace
}  // namespace metastore::replica
