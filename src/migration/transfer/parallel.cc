#include "migration/transfer/parallel.h"

#include <thread>
#include <utility>
#include <vector>

namespace metastore::transfer {

Status RunInParallel(size_t count, const ShardTask& task) {
  std::atomic<bool> has_failed = false;
  Status failure;  // written by the thread that sets has_failed
  const auto run = [&](size_t index) {
    Status status = task(index, has_failed);
    if (!status.ok() && !has_failed.exchange(true)) failure = std::move(status);
  };
  std::vector<std::thread> threads;
  for (size_t index = 1; index < count; ++index) threads.emplace_back(run, index);
  run(0);
  for (std::thread& thread : threads) thread.join();
  return failure;
}

}  // namespace metastore::transfer
