// DiskWait: what a thread does instead of waiting for the disk when it reads the state.
//
// A thread without a DiskWait blocks. A thread that has one first attempts each read from memory
// alone, which includes the kernel's page cache. If the attempt fails, the DiskWait decides.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "base/running.h"
#include "base/unwind.h"
#include "engine/reads/trail.h"

namespace metastore::engine {

class DiskWait {
 public:
  // Sets this thread's DiskWait until it is destroyed. Null lets reads block.
  using Scope = RunningScope<&Running::disk_wait>;
  static DiskWait* current() { return this_run.disk_wait; }

  // Must either run `read`, which blocks, on any one thread before it returns, or throw. No lock is
  // held and no RocksDB call is in progress.
  virtual void Await(const std::function<void()>& read) = 0;

 protected:
  ~DiskWait() = default;
};

// While it exists, a read of this thread that would wait fails instead. RocksDB may ignore such a
// failure, so every result must be discarded if refused() is true.
class ReadAttempt {
 public:
  ReadAttempt() : outer_(std::exchange(current_, this)) {}
  ~ReadAttempt() { current_ = outer_; }
  ReadAttempt(const ReadAttempt&) = delete;
  ReadAttempt& operator=(const ReadAttempt&) = delete;

  static ReadAttempt* current() { return current_; }
  void Refuse() { refused_ = true; }
  bool refused() const { return refused_; }

 private:
  static constinit inline thread_local ReadAttempt* current_ = nullptr;
  ReadAttempt* const outer_;
  bool refused_ = false;
};

// The file reads that have taken longer than a copy from memory can.
struct SlowReads {
  uint64_t count = 0;
  int64_t ns = 0;

  static SlowReads& OfThread() {
    static constinit thread_local SlowReads reads{0, 0};
    return reads;
  }
};

// Hears of a thread's slow reads after each call into RocksDB. It may wait, but not throw.
class SlowReadListener {
 public:
  // Sets this thread's listener until it is destroyed.
  using Scope = RunningScope<&Running::slow_reads>;
  static void TellSince(SlowReads before) {
    const SlowReads now = SlowReads::OfThread();
    if (now.count == before.count || this_run.slow_reads == nullptr) return;
    this_run.slow_reads->OnSlowRead({now.count - before.count, now.ns - before.ns});
  }
  // Null unless the reads of this thread are to be marked.
  static Trail* trail() {
    return this_run.slow_reads == nullptr ? nullptr : this_run.slow_reads->trail_.get();
  }

 protected:
  ~SlowReadListener() = default;

  std::shared_ptr<Trail> trail_;  // shared with dry runs, which may outlast the work

 private:
  virtual void OnSlowRead(SlowReads reads) = 0;
};

// Runs `read`, a call into RocksDB, under this thread's DiskWait. `repeat` replaces a refused read.
template <class Read, class Repeat>
void ReadFiles(const Read& read, const Repeat& repeat) {
  DiskWait* const wait = DiskWait::current();
  const SlowReads before = SlowReads::OfThread();
  if (wait == nullptr) {
    read();
  } else {
    {
      const ReadAttempt attempt;
      read();
      if (!attempt.refused()) return;
    }
    wait->Await(repeat);
  }
  SlowReadListener::TellSince(before);
}
template <class Read>
void ReadFiles(const Read& read) {
  ReadFiles(read, read);
}

// For work that has no effects and can start again elsewhere. In force during its lifetime.
class NoDiskWait final : private DiskWait {
 public:
  NoDiskWait() : scope_(this) {}

  // Stays true even if a script has caught the exception.
  bool missed() const { return missed_; }

 private:
  void Await(const std::function<void()>& /*read*/) override {
    missed_ = true;
    throw unwind::WouldWait();
  }

  const Scope scope_;
  bool missed_ = false;
};

// For tests: unless `read_ns` is 0, the kernel seems to cache only what a scan reads ahead, and
// each other file read of the process counts as one of that duration.
void PretendSlowDisk(int64_t read_ns);
bool IsSlowDiskPretended();

}  // namespace metastore::engine
