// FiberDiskWait: pauses a fiber while a disk reader does the read that it would wait for. Owning
// loop only.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "engine/reads/disk_wait.h"
#include "server/offload/disk_readers.h"
#include "server/offload/loop_bell.h"

namespace metastore::server {

class FiberDiskWait final : public engine::DiskWait {
 public:
  struct Threads {
    DiskReaders* readers;
    std::shared_ptr<LoopBell> bell;
  };

  FiberDiskWait(Threads threads, std::function<void()> pause)
      : threads_(std::move(threads)), pause_(std::move(pause)) {}

  // The read uses the fiber's stack, so the fiber must be neither resumed nor destroyed.
  bool waiting() const { return waiting_->load(); }
  // Blocks while waiting() is true.
  void Finish() const { waiting_->wait(true); }

 private:
  void Await(const std::function<void()>& read) override {
    waiting_->store(true);
    threads_.readers->Run([&read, waiting = waiting_, bell = threads_.bell] {
      read();
      waiting->store(false);
      waiting->notify_one();
      bell->Ring();
    });
    pause_();
  }

  const Threads threads_;
  const std::function<void()> pause_;
  // Shared with the reader, which still uses it after this object may be gone.
  const std::shared_ptr<std::atomic<bool>> waiting_ = std::make_shared<std::atomic<bool>>(false);
};

}  // namespace metastore::server
