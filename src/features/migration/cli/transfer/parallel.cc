#include "features/migration/cli/transfer/parallel.h"

#include <utility>

#include "base/task_pool.h"

namespace metastore::migration {

Status RunInParallel(size_t count, const ShardTask& task) {
  std::atomic<bool> has_failed = false;
  Status failure;  // written by the thread that sets has_failed
  const auto run = [&](size_t index) {
    Status status = task(index, has_failed);
    if (!status.ok() && !has_failed.exchange(true)) failure = std::move(status);
  };
  {
    TaskPool pool("shard", count);
    for (size_t index = 1; index < count; ++index) pool.Run([&run, index] { run(index); });
    run(0);
  }
  return failure;
}

}  // namespace metastore::migration
