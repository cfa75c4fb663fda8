#include "base/task_pool.h"

#include <gtest/gtest.h>

#include <atomic>
#include <latch>
#include <set>
#include <thread>
#include <vector>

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

}  // namespace
}  // namespace metastore
