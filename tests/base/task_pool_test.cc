#include "base/task_pool.h"

#include <gtest/gtest.h>
#include <sys/resource.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <future>
#include <latch>
#include <set>
#include <thread>
#include <vector>

#include "base/memory.h"

namespace metastore {
namespace {

TEST(TaskPoolTest, TasksThatWaitForEachOtherAllRunAtOnce) {
  constexpr int kTasks = 20;
  std::latch all_started(kTasks);
  std::atomic<int> finished = 0;
  {
    TaskPool pool("test", kTasks);
    for (int i = 0; i < kTasks; ++i) {
      pool.Run([&] {
        all_started.arrive_and_wait();
        ++finished;
      });
    }
  }
  EXPECT_EQ(finished, kTasks);
}

TEST(TaskPoolTest, AStuckPoolDropsTheTasksOfOwnersThatAreGoneAndRunsTheOthers) {
  std::latch stuck(1);
  const auto held = std::make_shared<int>(), owner = std::make_shared<int>();
  int finished = 0;
  {
    TaskPool pool("test", 1);
    pool.Run([&] { stuck.wait(); });
    pool.Run([&] { ++finished; });
    pool.Run([&] { ++finished; }, owner);
    for (size_t i = 0; i < 10 * TaskPool::kMaxQueuedTasks; ++i) {
      pool.Run([held] {}, std::make_shared<int>());
    }
    EXPECT_LE(static_cast<size_t>(held.use_count()), 2 * TaskPool::kMaxQueuedTasks);
    stuck.count_down();
  }
  EXPECT_EQ(finished, 2);
}

TEST(TaskPoolTest, AFullPoolRunsFurtherTasksInOrderOnTheThreadsThatItHas) {
  std::vector<int> order;
  std::set<std::thread::id> threads;
  {
    TaskPool pool("test", 1);
    for (int i = 0; i < 5; ++i) {
      pool.Run([&, i] {
        order.push_back(i);
        threads.insert(std::this_thread::get_id());
      });
    }
  }
  EXPECT_EQ(order, std::vector<int>({0, 1, 2, 3, 4}));
  EXPECT_EQ(threads.size(), 1u);
}

TEST(TaskPoolTest, PostIsRefusedWhenNoThreadCanStart) {
  TaskPool pool("test", 0);
  EXPECT_FALSE(pool.Post([] { ADD_FAILURE(); }));
  EXPECT_FALSE(pool.IsFull());
}

TEST(TaskPoolTest, IsFullOnlyWhileATaskWaitsForAThread) {
  std::atomic<bool> released = false;
  TaskPool pool("test", 2);
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(pool.IsFull());
    pool.Run([&released] { released.wait(false); });
  }
  EXPECT_TRUE(pool.IsFull());
  released = true;
  released.notify_all();
}

TEST(TaskPoolTest, StacksTakeLittleOfAnAddressLimit) {
  const uint64_t allowed = server::MemoryLimit() / 4 / (8 << 20) + 1;
  rlimit before = {};
  ASSERT_EQ(::getrlimit(RLIMIT_DATA, &before), 0);
  // This counts as a limit, but nothing reaches it.
  const rlimit limited = {std::min<rlim_t>(before.rlim_max, rlim_t{1} << 60), before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_DATA, &limited), 0);
  std::promise<void> may_end;
  {
    TaskPool pool("test", SIZE_MAX);
    const std::shared_future<void> end = may_end.get_future().share();
    for (uint64_t i = 0; i < allowed + 50; ++i) pool.Run([end] { end.wait(); });
    const std::filesystem::directory_iterator threads("/proc/self/task");
    EXPECT_LT(static_cast<uint64_t>(std::distance(threads, {})), allowed + 25);
    may_end.set_value();
  }
  ASSERT_EQ(::setrlimit(RLIMIT_DATA, &before), 0);
}

}  // namespace
}  // namespace metastore
