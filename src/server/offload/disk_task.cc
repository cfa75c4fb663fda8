#include "server/offload/disk_task.h"

#include <utility>

#include "base/check.h"
#include "replica/replica.h"
#include "server/node/disk_readers.h"

namespace metastore::server {

void DiskTask::Start(const DiskThreads& threads, std::function<void()> work, Pool pool) {
  CHECK(!running());
  running_ = std::make_shared<std::atomic<bool>>(true);
  auto task = [work = std::move(work), wanted = std::weak_ptr(running_), bell = threads.bell] {
    const std::shared_ptr<std::atomic<bool>> running = wanted.lock();
    if (running == nullptr) return;
    work();
    running->store(false);
    running->notify_one();
    bell->Ring();
  };
  if (pool == Pool::kScripts) return threads.readers->scripts().Run(std::move(task), running_);
  threads.readers->Run(std::move(task), running_, pool == Pool::kLargeReads);
}

void DiskTask::Load(const DiskThreads& threads, std::function<void(const engine::View&)> load) {
  ++cold_starts_;
  Start(threads,
        [replica = threads.replica, load = std::move(load)] { load(*replica->NewView()); });
}

}  // namespace metastore::server
