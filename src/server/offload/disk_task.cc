#include "server/offload/disk_task.h"

#include <utility>

#include "base/check.h"
#include "replica/replica.h"
#include "server/offload/disk_readers.h"

namespace metastore::server {

void DiskTask::Start(const DiskThreads& threads, std::function<void()> work) {
  CHECK(!running());
  running_ = std::make_shared<std::atomic<bool>>(true);
  threads.readers->Run(
      [work = std::move(work), wanted = std::weak_ptr(running_), bell = threads.bell] {
        const std::shared_ptr<std::atomic<bool>> running = wanted.lock();
        if (running == nullptr) return;
        work();
        running->store(false);
        running->notify_one();
        bell->Ring();
      });
}

void CacheLoader::Start(const DiskThreads& threads, Load load) {
  ++cold_starts_;
  task_.Start(threads,
              [replica = threads.replica, load = std::move(load)] { load(*replica->NewView()); });
}

}  // namespace metastore::server
