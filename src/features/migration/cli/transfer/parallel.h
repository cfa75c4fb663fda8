// Runs one task for each shard at the same time.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>

#include "base/status.h"

namespace metastore::migration {

// A task should return soon after `has_failed` is set; its result is then ignored.
using ShardTask = std::function<Status(size_t index, const std::atomic<bool>& has_failed)>;

// Task 0 runs on the calling thread. Returns the earliest failure, when all tasks have ended.
Status RunInParallel(size_t count, const ShardTask& task);

}  // namespace metastore::migration
