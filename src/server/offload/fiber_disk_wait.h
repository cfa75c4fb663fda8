// FiberDiskWait: pauses a fiber while a disk reader does the read that it would wait for. Owning
// loop only.
#pragma once

#include <functional>
#include <utility>

#include "engine/reads/disk_wait.h"
#include "server/offload/disk_task.h"

namespace metastore::server {

class FiberDiskWait final : public engine::DiskWait {
 public:
  FiberDiskWait(DiskThreads threads, std::function<void()> pause)
      : threads_(std::move(threads)), pause_(std::move(pause)) {}

  // The read uses the fiber's stack, so the fiber must be neither resumed nor destroyed.
  bool waiting() const { return task_.running(); }
  // Blocks while waiting() is true.
  void Finish() const { task_.Finish(); }

 private:
  void Await(const std::function<void()>& read) override {
    task_.Start(threads_, [&read] { read(); });
    pause_();
  }

  const DiskThreads threads_;
  const std::function<void()> pause_;
  DiskTask task_;
};

}  // namespace metastore::server
