// ReadTurn: makes concurrent reads wait for memory before they take it.
//
// Hundreds of reads can be in progress on disk threads and fibers. They run freely while all of
// them fit in the reserve for reads (base/memory_budget.h). Beyond it, only the read that has the
// process's one turn may take more, and that read never waits, so reads cannot deadlock. It keeps
// the turn until this object is destroyed, which is after its client has been given the reply.
//
// One thread at a time, except for Cancel.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <utility>

#include "base/running.h"

namespace metastore {

class ReadTurn {
 public:
  // A hung read or an endless script loses the turn after this time, but keeps its memory.
  static constexpr std::chrono::seconds kMaxHeld{1};

  // Called if the read needs the turn while another has it. It returns false to stop the read, and
  // may call Await. A fiber may pause only with `may_pause`.
  using OnBusy = std::function<bool(bool may_pause)>;
  explicit ReadTurn(OnBusy on_busy) : on_busy_(std::move(on_busy)) {}
  ~ReadTurn();

  // Applies the object to this thread's reads until the scope ends.
  using Scope = RunningScope<&Running::turn>;
  static ReadTurn* current() { return this_run.turn; }

  // Whether the read may exceed the reserve.
  bool Admit(bool may_pause);
  // Blocks until the read has the turn. False: it was cancelled.
  bool Await();
  void Cancel() { is_cancelled_ = true; }
  bool is_taken() const { return is_taken_; }
  bool is_refused() const { return is_refused_; }

  // Counts the finished read's reply against the reserve. Call it once.
  void Keep(uint64_t bytes) { all_kept_bytes_ += kept_bytes_ = bytes; }
  static uint64_t KeptBytes() { return all_kept_bytes_; }

 private:
  bool Take(bool waits);

  static constinit inline std::atomic<uint64_t> all_kept_bytes_ = 0;

  const OnBusy on_busy_;
  uint64_t kept_bytes_ = 0;
  bool is_taken_ = false;
  bool is_refused_ = false;
  std::atomic<bool> is_cancelled_ = false;
};

}  // namespace metastore
