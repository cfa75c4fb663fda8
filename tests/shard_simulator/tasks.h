// Tasks: sequential code that waits in simulated time. Each task runs on a fiber.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <utility>

#include "base/fiber.h"

namespace metastore::sharding {

class Tasks {
 public:
  explicit Tasks(const int64_t* now_ms) : now_ms_(now_ms) {}
  ~Tasks() { Stop(); }

  void Spawn(std::function<void()> function) {
    tasks_.push_back({std::make_unique<Fiber>(&stacks_, std::move(function))});
  }

  // From within a task. False after `ms`, or when the tasks are stopped.
  bool Wait(int64_t ms, std::function<bool()> condition = nullptr) {
    if (stopped_) return false;
    Task* const task = running_;
    task->condition = std::move(condition);
    task->deadline_ms = *now_ms_ + ms;
    task->fiber->Pause();
    return !stopped_ && task->condition && task->condition();
  }

  // Resumes each task whose wait is over. False if there was none.
  bool Run() {
    bool ran = false;
    for (auto task = tasks_.begin(); task != tasks_.end();) {
      if (stopped_ || task->deadline_ms <= *now_ms_ || (task->condition && task->condition())) {
        running_ = &*task;
        task->fiber->Resume();
        ran = true;
      }
      task = task->fiber->done() ? tasks_.erase(task) : std::next(task);
    }
    return ran;
  }

  // Fails all waits, so that the tasks return.
  void Stop() {
    stopped_ = true;
    while (!tasks_.empty()) Run();
  }
  bool stopped() const { return stopped_; }
  bool empty() const { return tasks_.empty(); }

 private:
  struct Task {
    std::unique_ptr<Fiber> fiber;
    std::function<bool()> condition = nullptr;
    int64_t deadline_ms = 0;
  };

  const int64_t* const now_ms_;
  FiberStacks stacks_;
  std::list<Task> tasks_;
  Task* running_ = nullptr;
  bool stopped_ = false;
};

}  // namespace metastore::sharding
